name: Prepare the runner
description: Installs what the tests need, so that none of them is skipped.

runs:
  using: composite
  steps:
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    # .ci/run installs these only as root.
    - name: Install the game engines, and SWIG for Box2D
      shell: bash
      run: sudo apt-get update && sudo apt-get install -y --no-install-recommends gnugo grhino gnubg stockfish swig
    # The audit of Ray's connections runs in a network namespace.
    - name: Allow unprivileged user namespaces
      shell: bash
      run: |
        sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
        unshare --net --map-root-user ip link set lo up
