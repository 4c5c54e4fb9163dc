name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1" # Mondays, for the slow tests
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  quick:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.12" # the newest that the extra dmcontrol supports
      # .ci/run installs these only as root, and their tests are skipped without them.
      - name: Install the game engines
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends gnugo grhino gnubg
      # Without this, the tests that audit Ray's connections in a network namespace are skipped.
      - name: Allow unprivileged user namespaces
        run: |
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
          unshare --net --map-root-user ip link set lo up
      - run: .ci/run

  slow:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.12"
      - name: Install the game engines
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends gnugo grhino gnubg
      # Without this, the tests that audit Ray's connections in a network namespace are skipped.
      - name: Allow unprivileged user namespaces
        run: |
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
          unshare --net --map-root-user ip link set lo up
      - run: make test-slow
