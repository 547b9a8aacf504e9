name: Nightly

on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    strategy:
      fail-fast: false
      matrix:
        task: [lint, ci --long]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # The tests install Debian's packages and run pods, whose overlays cannot lie on the container's own.
    container:
      image: rust:bookworm
      options: --privileged --init --cgroupns=host --volume /tmp --volume /lib/modules:/lib/modules:ro
    steps:
      - uses: actions/checkout@v5
        with:
          # The linters compare with the last release.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/tools
      # The runner's kernel has AppArmor, so the runtime's tests load profiles.
      - run: |
          apt-get update
          apt-get install --yes apparmor kmod
          mount -t securityfs securityfs /sys/kernel/security
      - run: cargo xtask ${{ matrix.task }}
