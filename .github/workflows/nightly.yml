name: Nightly

on:
  schedule: [{cron: "17 1 * * *"}]
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]
    # GitHub's runners have only cgroup v2. To run the other files too, set this variable to the label of a runner with cgroup v1.
    runs-on: ${{ vars.CGROUP_V1_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 240
    # The tests install Debian 12's packages, and create network namespaces and mounts as root.
    container:
      image: node:26-bookworm
      options: --privileged --init
    env:
      BELAY_WITHOUT_CGROUP_V1: ${{ !vars.CGROUP_V1_RUNNER && '1' || '' }}
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade tests build the earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/run --part ${{ matrix.part }}/${{ strategy.job-total }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs-${{ matrix.part }}
          path: artifacts/test-logs
          if-no-files-found: ignore
