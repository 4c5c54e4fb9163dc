# A network class of your own: network=custom network.target=my_nets:Transformer network.kwargs.depth=4
# See docs/extending.md.
defaults:
  - /schema/network/custom@_here_
  - _self_
