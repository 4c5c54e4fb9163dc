# @package network
# Selected by network.size=small. The widths are in muzero/config/networks.py.
size: small
