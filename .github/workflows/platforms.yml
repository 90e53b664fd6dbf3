# Untried: this file has never run on GitHub, and its commands never on macOS or Windows.
name: Platforms

on:
  push:
    branches: [main]
    tags: ['v*']
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  platform:
    name: ${{ matrix.check }} on ${{ matrix.os }}
    strategy:
      fail-fast: false
      matrix:
        os: [macos-15, windows-2025]
        check: [quick-suite, readme-example]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    defaults:
      run:
        # PowerShell would drop the `--` of `npm run`.
        shell: bash
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm ci
      - if: matrix.check == 'quick-suite'
        run: npm test
      - if: matrix.check == 'readme-example'
        run: npm run suite -- hosts this-node
