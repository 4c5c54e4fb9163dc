# The parts of a run, one option each. A later line wins over an earlier one; an environment also picks the
# options of other groups that suit it, an experiment is a complete recipe, the command line wins over all.
defaults:
  - schema
  - _self_
  - selfplay: default
  - league: "off"
  - search: gumbel
  - replay: uniform
  - learner: default
  - targets: td
  - reanalyze: "off"
  - runtime: local
  - evaluation: episodes
  - logger: default
  - network: mlp
  - env: tictactoe
  - data_efficient: "off"
  - experiment: null
  - debug: null
  - override hydra/help: muzero
  - override hydra/job_logging: rich

hydra:
  output_subdir: null # the run folder holds config.yaml, ours
  job: { name: train }
  run:
    dir: ${first:${resume},runs/${folder_name:env.name}/${now:%Y-%m-%d_%H-%M-%S}}
  sweep:
    dir: runs/sweeps/${now:%Y-%m-%d_%H-%M-%S}
    subdir: ${hydra.job.num}
