name: Gate

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The gate installs Debian's packages and runs pods, whose overlays cannot lie on the container's own.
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
      - run: .ci/run
