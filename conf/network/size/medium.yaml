# @package network
# Selected by network.size=medium. The widths are in muzero/config/networks.py.
size: medium
