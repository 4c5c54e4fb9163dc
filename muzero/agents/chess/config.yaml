# muzero-train env=open_spiel env.game=chess search.dynamics=rules data.paths=stockfish.pgn.zst data.offline=true runtime.cores=1 runtime.minutes=75 seed=3 targets.bootstrap=target_network targets.td_steps=6 targets.td_lambda=1 network.num_channels=32 network.num_blocks=6 learner.batch_size=256 replay.save_with_checkpoint=false evaluation.games=0 evaluation.elo=false
seed: 3
env:
  kind: open_spiel
  name: chess
  num_stacked_frames: 1
  max_episode_steps: null
  staggered: false
  seats: false
  interface: '{"spec": {"observation_shape": [21, 8, 8], "observation_dtype": "float32",
    "observation_scale": 1.0, "num_actions": 4674, "action_choices": [], "action_coordinates":
    0, "action_factors": [], "chance_channels": [], "num_players": 2, "turn_order":
    "alternating", "return_bounds": [-1.0, 1.0]}, "board_game": {"board": {"height":
    8, "width": 8, "entries": {"shape": [2, 20, 64], "dtype": "<i8", "data": "eNrt1rENwCAMAEEYmZKxGI2aAiTYIGlAPpqrvrHlKCmdl0mSJEmSJEmSJEmSJEmS5DPWMff72vep1+uf7X9+P8xfr3f/er3e/ev1evev1+vdv16vv7dv7j90X+zf/u3f/s3P/7/5uX/zi7V/83P/7j9svwCfqqR0"},
    "levels": {"shape": [2, 20, 0], "dtype": "<f8", "data": "eNoDAAAAAAE="}, "is_binary":
    {"shape": [20], "dtype": "|b1", "data": "eNpjZEQCDEAIBAAA2gAT"}, "handover": {"shape":
    [1280], "dtype": "<i8", "data": "eNrt1qENACAMBVEYGcdajMYEVHQDHPTVoM7czyXMltcv333y8Hj8g7z+8Xj984fH658/PF7//OHx+ucPj/+WX/ovzQ/729/+9ufP/58//fNXa3/+9K//snwAPayYfw=="},
    "squares": {"shape": [2, 4674, 1], "dtype": "<i8", "data": "eNrt2jEKwCAUBUGPFe9/KbuksLNYCOnCzBFkecXHa8B36968BDpCR+gIdISO0BH/Mz0B9ggdoSPQETpCR+gIgvsR9ggdoSPQETpCR+gIivsR9ggdoSPQETpCR+gIivsR9ggdoSPQETpCR+gIivsR9ggdoSPQETpCR+gIivsR9ggdoSPQETpCR+gIivsR9ggdoSPQETpCR+gIytQV9gkdoSPQETpCR+gIXvAfCXuEjtAR6AgdoSN0BMX9CHuEjtAR6AgdoSN0BMX9CHuEjtAR6AgdoSN0BMX9CHuEjtAR6AgdoSN0BMX9CHuEjtAR6AgdoSN0BMX9CHuEjtAR6AgdoSN0BMX9CHuEjtAR6AgdoSN0BOW8Hz0FtIVX"},
    "options": {"shape": [2, 4674], "dtype": "<i8", "data": "eNrt1LENADAIBDHYf58o25GCEahQTOP+dSKiL8mBt/rsQR1RR9QRqSPqiDqijkgdUUfUEXVE6og6oo6oI1JH1BF1RB3piDqijqgjUkfUEXVEHZE6oo6oI+qI1BF1RB1RR6SOqCPqiDrSEXVEHVFHpI6oI+qIOiJ1RB1RR9QRqSPqiDqijkgdUUfUEXWkI+qIOqKOSB1RR9zg0RX9J+qIOiJ1RB1RR9QRqSPqiDqijkgdUUfUEXVkD+qIOqKOSB1RR9QRdUTqiDqijqgjUkfUEXVEHZE6oo6oI+rIHtQRdUQdkTqijqgj6ojUEXVEHVFHpI6oI+qIOiJ1RB1RR9SRPagj6og6InVEHVFH1BGpI+qIOuJnPvET9P8="},
    "has_chance": false, "soft_ends": true, "counts_passes": false, "pays_only_at_end":
    false, "counter_steps": {"shape": [20], "dtype": "<f8", "data": "eNpjYKAneGAPoT+A6IQfbi322NV9gKsDAMuVBw4="},
    "pieces": null, "conditions": null, "pools_numbers": false, "destinations": {"shape":
    [2, 4674], "dtype": "<i8", "data": "eNrNndl3E8cSxscJuTkKSyJhA2K3WYzNaryAbbD9p8tmiZIbiNjFlsgLILMKkeRatonvQ9QP+c6pU11Lz6FfdFQMM5quX3dXfd3uvpD9U37I/l1aW/+Unu7378GO12tLuN+a8HNO+bwOvJf0U1o+dp/XEX5OZl9maXd/367u99Wtf5d9cH0T6nsv2PcZf0/goZUTP+hXKT8F5fNWhfxMGd8v3OdbZ37WwV97uvZF4Ogo/L8G1PcRsB818iPlaM6pPlaVHBWVz1uM5Gfa6f1COwnc/8e5Hwr+2gs8hHIK/l8d6nsQ7KeM/MRyNOfcrhaVHJWVz3vM8HPF+f1WgaPw+Y3xvq8jOboA/68G9X0e7BeM/HAcefODfpVy1K983h2Cn6uJ3m+R4Ch8blPedymSo8vw/6pQ35fAftnID8VRKn7Qr1KOhpTP+wn4mUn8fo8ZjsLn18L7PonkCP1XgfqeBfuckR/kKDU/6FcpRyPK5813nzeb0/vdieQofH4Ved+7BEeDzr9/TZm/X87yLfNKjr7UPJxqJ7EcFSJ1jZ+7950AXs9DfP89kx/vYq635hdS/maVnH+Vk26EeU5s3q/t97x1vYzQeT51v++E+HsL+ikqP94D9r1OOkcrMT9Yz1KOCsb+uZ2T/hj8XXLO90P8cwDqsQ/i71COMPnxYbAfMfIj1Y9mndqVlKOikdt2TvpjAziy5vuh3imOqDh7kMmPT4J90MhPLEezzu1KylHZyG07J/2xTnCkzfdbSo7OM/nxOSK+0vLDceSd39SVHPUbuW3npD/WGI6k+X5TydElJj+eAPslIz8UR6ny45qSoyEjt+2c9MdqJEex+X5DydEskx/PROohHaV+lFpfqSo5GjFy285Jf6wIOeLyfZz/ukfoRyed36OjzN8vZfmUipKjSSO3eetjPyv1I6odhPmv/3a/j4MueQ70jV2E7hHqcydzvVVfkfIX277X4D2kHFnLp8h8TTt+NoEbq66HOhTqPH90v+/ofn8D49oeuN9rqP8+sO8x/t51pX40o6wXKUcFp/65nVh/bABHJWW+j3HGPtB5MD7q7X5fBo4Ow32XoP4Pgf2wkR+pfjRjbK9SjrS60Rrw0U6sP9YJjqT5fgv8UWZ0SCrOxnjpCdT/CbCfNPITy5E1Pm0oOSobx4VYjqz6Y43hKDbfbzpxdA7uexfq/ywRX2n54Tjyym/qSo76jf0fx5GX/liN5IjL9xtOHE0QcX+o13GwTxj5oTjyzo9rSo6GjP0fxZG3/lgRckTl+3UnjtB/C1D/V8E+Y+QHOUqlr1SVHI0Y+z/kKJX+iHqfVD/C9oYchfmv+4R+dML5PdaV+ftE4vqtKDmaNPZ/nZz1sQx0Ho6fIqN34fzXL93vY6BLngV9Yyehe4R63cFcb9VXpPxx7XuNWK8Wy5FX+YOJs63zd8iHVdfD9WWo8/zZ/b69+/0tjGt9cL834IdesPcZf++GUj+KHR9aSo4Kzv1zO5H+WCc4KgnzfdS7cNxaIuKj3d3vK8DRIbjvMvjhINgPGfmR6kfS+KKp5Kho5KcjzPut83cUR9L5/Y9OcTbGS0/BD8fBfsLITyxHV439vpQjrW60RnDSTqQ/ViM5ip3fX3Xi6Czc9x744QwRX2n54Tiy5jd1JUfaeKUl5MiqP1aEHHHz+4tOHI0TcX947hjYx438UBx55cc1JUfW+VKOIy/9EfN9qX6E5bETR+i/a+CHK2C/auQHOfLWV6pKjqzzpRRH3vpjRuh9HEdU/HeH4CjMfz0g4vDjzu+xoczfxxPVa0XJkXW+FDlKrY9h+YXRj6j4D9e54vzXre73UdAlz4C+sYPQPUL9bmeut+orUv6uCHWjWI68y58EX2UjrxQnVl0P15ehzvNX9/t33e/vYFzrhfu9BX/sBnuv8fduKvUjbnxoKTkqJOqf2876Y43hqCTM91Hvwv2Nlon4KDznBXB0EO67Av44APaDRn6k+lFsfNFUclR04mc9Ml/TxvPVSI6kf7/fdoqzMV56Bv44BvbjRn5iOZLGpw0lR2UjPx1h3q+N5ytCjmL/fv+1E0dn4L73wR+nifhKyw/HkTa/qSs50o4za4zO2E60/+O8Uj+iypITR2NE3B/qeRTsY0Z+KI6s+XFNyZF2nGkJObLqj1S+z3HEjdtPnDhC/10Hf0yD/YqRH+TIS1+pKjnSjjPNSI689ceM0PtKwnw/gzwfOQrzXw8J/eiY83tsKvP3MeffUVFypB1nGgxH41m+5RYx3nHjNq5zxfmv293vF0GXPA36xnZC9wj1/B1zvVVfkfI3LdSNOI5Slb+AK21eyOX74dOq6+H6MtR5/ge/4z2Ma7vhfu/ALyWw7zb+3s9K/WhaqRtRHBUS8bNJxEfavLAayVFJmO+j3oX7G60Q8VFoDy+BowNw3xfgl/1gP2DkR6ofcfFFU8lR0ZmfDSbO1uaFFSFHBWF/+8kpzsZ46Tn4ZQDsx4z8xHIUG582lByVnfhZj8zXhozPmVfqR1x548TRabjvA/DLMBFfafnhOJLmN3UlR/1Gv3aEef+IE7cLkfpRbH+77MTRKBH3h/q+CPZRIz8UR9r8uKbkSNs/cPojxZH3vrfXGP0otr996sQR+u8G+GUK7NNGfpAjq75SVXJk3R82liNv/TEj9L6SMN/PIM9HjsL81yNCPxpwfo/Pyvx91On5FSVH1v1hOY7GsnzLbeifYvtbXOeK81+/wrgcdMlh0De+I3QPzI+p6636ipS/KaFuRHGUuqDekirfD59WXQ/Xl3E6zwcY10rw7+/BP0Wwl4y/92+lfjSl1I2Qo0Jifj7DuFY09rOxHJWU7QTXg/VG6jyvgKP98O8vwT9lsO838iPVj6aMuhFyVEzEzyYRH1n1hXmlfiTth6g4G3WeLdiHNBSMl34D//SDfcDITyxHXHzaUHJUduZng4mz+52esxCpH0nbyVuGo9PEeI0cDcN1D8E/Q0R8peWH4yg2v6krOfLy63pkvjbkzO01Rj+StpMVhqNRIi5Cji4ScT/mx7eJ66X8UBxJ8+OakiOrXzvCvH8kS1OuE/qRtJ08YziaJuIi5Aj9dxP8Mwn2KSM/yJFWX6kqOdL6NVZ/RI5Sn7t1A/IfaTu5T3BEzX/97jxea/lZi+zXvHQj5Ejr15aQo9Es3/Krsv/Dda7c/NcjGK8pfUNqt+orUv5GIrmhOPrSizTfD59WXQ/Xl8XqPB8IfUNql5YtpX40qdSNepzqWdo/W7mdV+pHWr0L9zeK1XleEfqG1C7lR6ofTRp1ox5jPUv90XHW/Rciedpv7IeoOJvTeah4SWqX8hPL0aSTbtRjrGep/thx0v1j8/3wqZ03fcdwxOk8jwh9Q2qX8sNxxMXBdSVH3vPTG0ycnYrb6wRPw8r7vWA44vIhKr6X2qX8UBzF5lE1JUfDTn5cj8zXBrK05QbwpM1/nzMccbrMj4T/pHYpP8iRNA+vKjmy6gwdYd4/nOVTbhp1uAcERwNZvmXLmL+n1o1wPV5q/bHjpI/lVXCd60NjO6DOgcc8+3vm+sz4fCmPc8b+Rcqjdv3SRyWPk18of7hf0irMk+xj8uy9YN9n/D1rSj1pzvjcj0qOtDrsqpAf63rccJ9vnfmh9ktaBI6OMnn2EbAfNfIj5WjOqT5WlRxpddjFSH689gP4CHH4f5z7IW7d/ykmzx4E+ykjP7EczTm3q0UlR1od9jHDj/d+pKuEPvCN8b6vIzm6wOTZ58F+wcgPx5E3P+hXKUfaee47BD+pzkNaZHTLbcr7LkVydJnJsy+B/bKRH4qjVPygX6Ucadcv/QT8pD6P/XHkfIp0P8knkRzNMXn2LNjnjPwgR6n5Qb9KOdLqFWHedTan97sjnOeNnVe+S3A06Pz715T5e97n3c8rOfpS83CqnUjXn3C6Bu6XhOe14flbVH68i7neml9I+ZtVcv6VkB/r3721hXm/9e99f3DmEnUe3C/pNYxre5n8eA/Y9zrpHK3E/GA9SzkqGPvndk76YxPWG3jl+9Tf+/dB/B3KESY/Pgz2I0Z+pPrRrFO7knJUNHLbzkl/bBB/7/+NsR1I940YZPLjk2AfNPITy9Gsc7uSclQ2ctvOSX+sM/uOblO2AylH55n8+BwRX2n54Tjyzm/qSo6s58m2c9IfawxH0ny/qeToEpMfT4D9kpEfiqNU+XFNyZH1PNl2TvpjNZKj2Hy/oeRolsmPZyL1kI5SP0qtr1SVHFnPk23npD9WhBxx+T7Of90j9KOTzu/RUebveZ13X1FyZD1PNm997GelfkS1gzD/hfsl4XltuJ4EdY9QnzuZ6636ipS/2PaN+yVJObKWT5H5mvV808CDVddDHQp1Htwv6Q2Ma3vgfq+h/vvAvsf4e9eV+tGMsl6kHBWc+ud2Yv2xQfy9vzTfxzhjH+g8GB+F/ZKWgaPDcN8lqP9DYD9s5EeqH80Y26uUI61utMbsO+qtP9aZfUe3Cdubdd9RjJeeQP2fAPtJIz+xHFnj04aSo7JxXIjlyKo/1hiOYvP9phNH5+C+d6H+zxLxlZYfjiOv/Kau5Kjf2P9xHHnpj9VIjrh8v+HE0QQR94d6HQf7hJEfiiPv/Lim5GjI2P9RHHnrjxUhR1S+X3fiCP23APV/FewzRn6Qo1T6SlXJ0Yix/0OOUumPqPdJ9SNsb8hRmP+6T+hHJ5zfY12Zv6c+776i5GjS2P91ctbHMtB5OH6KjN6F81+4XxKe14brSVD3CPW6g7neqq9I+ePaN7XPdixHXuUPJs62zt8hH1ZdD9eXoc6D+yW9hXGtD+73BvzQC/Y+4+/dUOpHseNDS8lRwbl/bifSH+vMvqPS+f0OMW4tEfFR2C9pBTg6BPddBj8cBPshIz9S/UgaXzSVHFn3C+sI837r/B23n/bXwn7IGmdjvPQU/HAc7CeM/MRydNXY70s50upGa8y+o976YzWSo9j5/VUnjs7Cfe+BH84Q8ZWWH44ja35TV3KkjVdaQo6s+mNFyBE3v7/oxNE4EfeH546BfdzID8WRV35cU3JknS/lOPI+j31eqR9heezEEfrvGvjhCtivGvlBjrz1laqSI+t8KcWRt/6YEXofxxEV/90hOArzXw+IOPy483tsKPP3VOfdV5QcWedLkaPU+hiWXxj9iIr/cJ0rzn/hfkl4XhuuJ0HdI9TvduZ6q74i5e+KUDeK5ci7/EnwVTbySnFi1fVwfRnqPHge3zsY13rhfm/BH7vB3mv8vZtK/YgbH1pKjgqJ+ue2s/5YYzgqCfN91Ltwf6NlIj4Kz3kBHB2E+66APw6A/aCRH6l+FBtfNJUceZ3Pth6Zr2nj+WokR9K/3287xdkYLz0DfxwD+3EjP7EcSePThpIj6/lsHWHeb90nM5aj2L/ff+3E0Rm4733wx2kivtLyw3GkzW/qSo604wy3H2k70f6P80r9iCpLThyNEXF/qOdRsI8Z+aE4subHNSVH2nGmJeTI+zz2hUj9iBu3nzhxhP67Dv6YBvsVIz/IkZe+UlVypB1nmpEceeuPGaH3lYT5fgZ5PnIU5r8eEvrRMef32FTm797n3VeUHGnHmQbD0XiWb7lFjHfcuI3rXHH+C88FxfPacD0J6h54/hR1vVVfkfI3LdSNOI5Slb+AK21eyOX74dOq6+H6MtR58Dy+9zCu7Yb7vQO/lMC+2/h7Pyv1o2mlbkRxVEjEzyYRH2nzwmokRyVhvo96F+5vtELER6E9vASODsB9X4Bf9oP9gJEfqX7ExRdNJUdFZ342mDhbmxdWhBwVhP3tJ6c4G+Ol5+CXAbAfM/ITy1FsfNpQclR24mc9Ml+znts9r9SPuPLGiSM83/YB+GWYiK+0/HAcSfObupIj6/nPHWHe73Ue+0KkfhTb3y47cTRKxP14/tQt4nopPxRH2vy4puRI2z/EnofUdtYfqXyf4ii2v33qxBH67wb4ZQrs00Z+kCOrvlJVcmTdHzaWI2/9MSP0vpIw388gz0eOwvzXI0I/8j6v7bMyf/c6776i5Mi6PyzH0ViWb7kN/VNsf4vrXHH+C88FxfPacD0J6h6YH1PXW/UVKX9TQt2I4ih1Qb0lVb4fPq26Hq4v43SeDzCu4TnP78E/RbBbz4X+W6kfTSl1I+SokJifzzCuFY39bCxHJWU7wfVgvZE6zyvgCM95fgn+KYN9v5EfqX40ZdSNkKNiIn42ifjIqi/MK/UjaT9Exdmo82zBPqShYLz0G/inH+wDRn5iOeLi04aSo7IzPxtMnN3v9JyFSP1I2k7eMhydJsZr5AjPt30I/hki4istPxxHsflNXcmRl1/XI/O1IWdurzH6kbSdrDAcjRJxEXJ0kYj7MT++TVwv5YfiSJof15QcWf3aEeb9I1macp3Qj6Tt5BnD0TQRFyFH6L+b4J9JsE8Z+UGOtPpKVcmR1q/S89jbifTHjND7Ssp2cp/giJr/+t15vNbysxbZr3npRsiR1q8tIUejWb7lV2X/h+tcufmvRzBeU/qG1G7VV6T8jURyQ3H0pRdpvh8+rboeri+L1Xk+EPqG1C4tW0r9aFKpG/U41bO0f7ZyO6/Uj7R6F+5vFKvzvCL0Daldyo9UP5o06kY9xnqW+qPjrPsvRPK039gPUXE2p/NQ8ZLULuUnlqNJJ92ox1jPUv2x46T7x+b74VM7b/qO4YjTeR4R+obULuWH44iLg+tKjrznpzeYODsVt9cJnoaV93vBcMTlQ1R8L7VL+aE4is2jakqOhp38uB6Zrw1kacsN4Emb/z5nOOJ0mR8J/0ntUn6QI2keXlVyZNUZOsK8fzjLp9w06nAPCI4GsnzLljF/T60b4Xq81Ppjx0kfy6vgOteHxnbwf9tjN1k="}}},
    "task": {"layout": "board", "has_chance": false, "surprise_rate": 0.0, "num_frames":
    1, "has_path_rewards": false, "has_illegal_actions": true, "terminates": true,
    "always_terminates": true, "longest_episode": 128, "largest_reward": 1.0, "mean_reward":
    0.0009765625, "largest_return": 1.0, "idle_reward": null, "game_length": 376.3333333333333,
    "branching_factor": 23.447741364038972}, "fallbacks": ["no symmetries, because
    fewer than 5 random games ended within 400 moves; a rule that ends long games
    in a draw would allow the test"], "settings": {"env.num_stacked_frames": 1, "env.encoding":
    "tensor", "env.frame_shape": null, "network.value_support_max": 1.0, "network.value_support_size":
    3, "network.reward_support_max": 1.0, "network.reward_support_size": 3, "network.support_transform":
    false}}'
  game: chess
  parameters: {}
  turn_order: auto
  frame_shape: null
  encoding: tensor
  ownership: false
  afterstates: false
network:
  kind: resnet
  encoder: auto
  transition: changes
  size: null
  value_support_max: null
  value_support_size: null
  reward_support_max: null
  reward_support_size: null
  support_transform: null
  projection_size: 0
  projection_norm: batch
  entropy_bonus: 0.0
  turn_head: null
  num_chance_codes: 0
  num_channels: 32
  num_blocks: 6
  num_dynamics_blocks: null
  downsample: 1
  stem: residual
  layers: muzero
  head_channels: 8
  head_hidden_size: 80
  spatial_policy: false
  global_pooling: true
  pooled_legality: true
  plane_sums: true
  move_head: true
  pooled_transition: true
  transition_size: 0
  scan_size: 0
  region_planes: 0
  value_prefix_size: 0
  value_prefix_steps: 5
  norm: batch
search:
  kind: gumbel
  num_simulations: 12
  dynamics: rules
  num_chance_samples: 8
  max_depth: null
  chance_value: expected
  normalization: siblings
  value_min: -1.0
  value_max: 1.0
  min_value_range: 0.01
  pb_c_init: 1.25
  pb_c_base: 19652.0
  first_play_urgency: minimum
  root_dirichlet_alpha: 0.3
  root_exploration_fraction: 0.25
  forced_playouts: 0.0
  max_num_considered_actions: null
  gumbel_scale: 1.0
  value_scale: 0.1
  maxvisit_init: 50.0
  use_mixed_value: true
  root_value: policy
  num_sampled_actions: null
  wide_sample_share: 0.25
  evaluates_mode: false
  revisit_cost: 0.0
  idle_reward: null
  num_threads: 1
  pipelined: false
  bfloat16: null
  backend: auto
  device: auto
  cuda_graph: true
graph:
  depth_weight: 0.6
  leaf_cost: 0.02
  min_trust: 0.7
  moves_per_budget: 256
  exploring_moves_per_budget: 64
  searches_per_budget: 8
  enough_rewards: 16
  distance_discount: 0.9
selfplay:
  num_games: 256
  num_simulations: null
  max_depth: null
  progressive_simulations: []
  progressive_steps: []
  full_search_fraction: 1.0
  fast_simulations: null
  reuse_subtree: false
  temperatures:
  - 1.0
  temperature_steps: []
  temperature_drop_move: null
  opening_fraction: 0.9
  max_opening_moves: 128
  fork_fraction: 0.0
  max_fork_moves: 0
  exploration: 0.0
  epsilon: 0.0
  held_action_rate: 0.0
  graph_simulations: 0
  familiar_count: null
  segment_length: 200
  weights_interval: 4
replay:
  capacity: 1446374
  min_window: null
  max_policy_actions: 128
  min_size: 2000
  samples_per_insert: 1.5
  max_env_steps: null
  error_buffer: null
  prioritized: false
  priority_exponent: 1.0
  importance_exponent: 1.0
  final_importance_exponent: null
  use_symmetries: true
  max_times_sampled: null
  max_behaviour_age: null
  initial_priority: error
  save_with_checkpoint: false
targets:
  discount: 1.0
  td_steps: 6
  td_lambda: 1.0
  td_lambda_warmup: 0
  bootstrap: target_network
  correction: none
  td_step_age: null
  search_value_age: null
  search_value_start: 0
  imitation_weight: 0.0
learner:
  num_steps: 56498
  batch_size: 256
  num_unroll_steps: 1
  unroll_fraction: 0.125
  optimizer: muon
  learning_rate: 0.012
  schedule: cosine
  warmup_steps: 0
  final_learning_rate_fraction: 0.0
  decay_steps: 100000
  decay_rate: 0.1
  weight_decay: 0.06
  max_gradient_norm: 5.0
  value_loss: cross_entropy
  value_loss_weight: 1.0
  reward_loss_weight: 1.0
  policy_loss_weight: 1.0
  root_loss_weight: 1.0
  consistency_loss_weight: 0.0
  latent_loss_weight: 0.0
  legal_loss_weight: 146.0625
  decay_transition: true
  ownership_loss_weight: 1.5
  next_observations: false
  action_gradient_weight: 0.0
  end_priority: 0.0
  imagination_weight: 1.0
  imagination_interval: 1
  reweights_imagination: false
  clipped_double_q: true
  greedy_returns: false
  huber_threshold: null
  novelty_bonus: 1.0
  policy_temperature: 0.15
  contrastive_loss_weight: 0.0
  max_shift: 0
  intensity_noise: 0.0
  turn_loss_weight: 1.0
  afterstate_value_loss_weight: 0.25
  chance_loss_weight: 1.0
  commitment_loss_weight: 0.25
  target_network_interval: 100
  average_decay: 0.9
  bfloat16: false
  backend: auto
  compile: false
  cuda_graph: null
  frames_on_device: null
  replicas: 1
  sync: allreduce
  max_gradient_lag: 16
  max_nonfinite_steps: 5
reanalyze:
  fresh_fraction: 0.0
  positions: stalest
  min_trust: null
  recent_fraction: 0.0
  horizon: 8
  imagined_per_sample: 4
  max_depth: null
  temperature: 0.02
  imagined_lambda: 0.8
  imagined_epsilon: 0.2
  imagined_revisit_cost: 2.0
  graph_simulations: 0
  max_target_age: 1000
  batch_size: 256
  num_simulations: null
  prior_weight: 1.0
  max_share: 0.8
  prefetch: 0
  max_lag: 100
data:
  paths:
  - stockfish.pgn.zst
  offline: true
  pretrain_steps: 0
  max_steps: null
  skip_invalid: false
  clip_actions: false
  notation: auto
  komi_tolerance: 0.0
runtime:
  kind: local
  device: auto
  cores: 1
  gpus: null
  learner_threads: 1
  overlap: true
  minutes: 75.0
  checkpoint_interval: 200
  checkpoint_time_fraction: 0.02
  checkpoints_kept: 3
  checkpoint_keep_interval: 0
  log_interval: 100
  memory_limit_gb: null
  replica_timeout_seconds: 15.0
gatekeeping:
  interval: 0
  games: 100
  threshold: 0.55
  num_simulations: null
  max_opening_moves: 4
league:
  folder: null
  role: main
  player: null
  matchmaking: squared
  num_opponents: 4
  exchange_interval: 100
  self_play_fraction: 0.35
  verification_fraction: 0.15
  min_copy_steps: 1000
  max_copy_steps: 2000
  copy_win_rate: 0.7
  decay: 0.99
  min_games: 8
evaluation:
  interval: 14125
  time_fraction: 0.25
  elo: true
  games: 100
  num_simulations: 64
  graph_simulations: 0
  play_leaves: null
  opponents:
  - random
  engine_timeout_seconds: 60.0
  max_opening_moves: 4
  min_distinct_games: null
  noise: 0.0
  stop_early: false
  exhaustive: false
  max_episode_steps: null
  env_kwargs: {}
logger:
  tensorboard: null
  wandb: false
  wandb_project: muzero
  wandb_mode: offline
  progress: auto
  progress_interval_seconds: 5.0
