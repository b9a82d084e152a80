# The full tier: every test in every variant, with fresh seeds (docs/contributing/testing.md). A release waits for it.
name: Full tier
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:
    inputs:
      without:
        description: Steps to leave out, separated by commas
        type: string

permissions:
  contents: read

jobs:
  shard:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    runs-on: ubuntu-24.04
    # Root installs the tests' tools, and makes their namespaces and small disks.
    container:
      image: node:26-bookworm
      options: --privileged --init
    # On two cores, a single step can take 50 minutes, and a shard has about 14 steps.
    timeout-minutes: 330
    steps:
      - uses: actions/checkout@v5
        with:
          # Tests build earlier releases from the history.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # Some published clients and test servers are written in Go.
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - run: .ci/run full --shard ${{ matrix.shard }}/4 ${WITHOUT:+--without "$WITHOUT"}
        shell: bash
        env:
          WITHOUT: ${{ inputs.without }}
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with:
          name: reports-${{ matrix.shard }}
          path: reports
