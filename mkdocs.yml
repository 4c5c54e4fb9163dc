# The manual as a site: `make docs`. Pages stay flat in docs/, and `nav` organizes them.
site_name: muzero-trainer
site_description: A trainer for MuZero-style agents
strict: true
use_directory_urls: false # so that site/index.html works without a server

theme:
  name: material
  font: false # system fonts: the site loads nothing from the network
  icon:
    logo: material/file-tree
  features:
    - navigation.tabs
    - navigation.footer
    - content.code.copy
    - search.highlight
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
extra_css: [site.css]

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

hooks: [scripts/manual/mkdocs_hooks.py]

plugins:
  - search:
      separator: '[\s\-.,:=/()\[\]]+' # finds `batch_size` in `learner.batch_size=256`
  - mkdocstrings:
      handlers:
        python:
          paths: [.]
          options:
            extensions: [scripts/manual/mkdocs_hooks.py:DoctestExamples]
            # Types are in the signatures, and one `Args` entry may describe several arguments.
            docstring_options: { warn_missing_types: false, warn_unknown_params: false }
            docstring_section_style: list
            filters: public
            heading_level: 2
            members_order: source
            merge_init_into_class: true
            separate_signature: true
            show_root_heading: true
            show_signature_annotations: true
            show_source: false

markdown_extensions:
  - admonition
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      toc_depth: 3
      # The same anchors as on GitHub
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } }

# scripts/manual/mkdocs_hooks.py adds the pages under repository/ from outside docs/.
nav:
  - Home:
      - Contents: README.md
      - Overview and installation: repository/readme.md
      - Changelog: repository/changelog.md
  - User guide:
      - Getting started:
          - Tutorial: tutorial.md
          - Training on your own problem: own_problem.md
          - Environments: environments.md
      - One player:
          - The default algorithm: action_values.md
          - Puzzles and grids: grids.md
          - Planning in puzzles: puzzles.md
          - Routing and scheduling: tables.md
          - Sample efficiency: sample_efficiency.md
          - Screens of sprites: sprites.md
          - Atari: atari.md
      - Games:
          - Board games: board_games.md
          - Chess: chess.md
          - Simulators and games of chance: simulators.md
          - Card games and more players: seats.md
      - Improving an agent:
          - Tuning and troubleshooting: tuning.md
          - Recorded data: recorded_data.md
          - Custom networks, losses and callbacks: extending.md
      - Using an agent:
          - Using Python: python.md
          - Evaluation: evaluation.md
          - Playing against an agent: play.md
          - Export and sharing: export.md
      - More hardware:
          - Training on a GPU: gpu.md
          - Distributed training: systems.md
          - Long runs and clusters: scaling.md
  - Results:
      - Results: results.md
      - Evidence for each technique: methods.md
  - Reference:
      - Commands: commands.md
      - Settings: configuration.md
      - Models and compatibility: models.md
      - Metrics: metrics.md
      - Run directory and checkpoints: run_directory.md
      - Formats: formats.md
      - Python API: api.md
      - The search library: search.md
      - Search API: api_search.md
      - Component API: api_components.md
      - Glossary: glossary.md
  - Internals:
      - Algorithms: algorithms.md
      - Frozen models: frozen_models.md
      - Architecture: architecture.md
      - The Ray runtime: fleet.md
      - Inference: inference.md
      - Speed: speed.md
      - Contributing: repository/contributing.md
