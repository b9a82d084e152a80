# What gate.yml can't check in its Linux container: real Windows and macOS, and the executable of `deno compile`.
name: Platforms
on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: platforms-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  quick:
    strategy:
      fail-fast: false
      matrix:
        machine: [windows-2025, macos-15]
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      # As in a fresh clone, this installs the packages first.
      - run: npm test -- --only "quick tests"
        shell: bash
      - run: npx vitest run --project=heavy

  # Each step has one command, because PowerShell would ignore the failure of all but the last.
  smoke:
    strategy:
      fail-fast: false
      matrix:
        machine: [windows-2025, macos-15, ubuntu-24.04]
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm ci
      - run: npm start -- -version
        if: runner.os != 'Windows'
      - run: npm start -- -version
        if: runner.os == 'Windows'
        shell: cmd
      - run: npm.cmd start -- -version
        if: runner.os == 'Windows'
        shell: powershell
      - name: Start the package
        run: node scripts/check/smoke.ts --runtime node
        env:
          QUOLITE_NODE_PROGRAM: ${{ github.workspace }}/dist/npm/quolite.js
      - run: npm run compile
      - run: node scripts/check/smoke.ts
      - run: npm run compile:deno
      - run: node scripts/check/smoke.ts --binary dist/quolite-deno${{ runner.os == 'Windows' && '.exe' || '' }}

  cross-compile:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: for target in windows-x64 darwin-arm64 darwin-x64; do npm run compile -- --target "$target"; done
      - uses: actions/upload-artifact@v4
        with:
          name: cross-compiled
          path: dist/quolite-*
          retention-days: 1

  cross-compiled:
    needs: cross-compile
    strategy:
      fail-fast: false
      matrix:
        include:
          - { machine: windows-2025, file: quolite-windows-x64.exe }
          - { machine: macos-15, file: quolite-darwin-arm64 }
          - { machine: macos-15-intel, file: quolite-darwin-x64 }
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm ci
      - uses: actions/download-artifact@v5
        with:
          name: cross-compiled
          path: dist
      # Artifacts lose their modes.
      - run: chmod +x dist/${{ matrix.file }}
        if: runner.os != 'Windows'
      - run: node scripts/check/smoke.ts --binary dist/${{ matrix.file }}
