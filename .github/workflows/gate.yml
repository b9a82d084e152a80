# The same checks for every commit (docs/contributing/testing.md).
name: Gate
on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    runs-on: ubuntu-24.04
    # Root installs the tests' tools, and makes their namespaces and small disks.
    container:
      image: node:26-bookworm
      options: --privileged --init
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          # Tests build earlier releases from the history.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run --shard ${{ matrix.shard }}/4
