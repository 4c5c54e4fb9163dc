# @package network
# Selected by network.size=large. The widths are in muzero/config/networks.py.
size: large
