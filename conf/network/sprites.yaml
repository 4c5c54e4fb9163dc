# For a screen of flat colours, which env.sprites reads as objects. See docs/atari.md.
defaults:
  - /schema/network/sprites@_here_
  - _self_

encoder: auto
transition: changes
