# Untried: this file has never run on GitHub.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  # The long groups run every Sunday, and on request.
  schedule:
    - cron: '17 3 * * 0'
  workflow_dispatch:
  # release.yml runs the checks for a tag.
  workflow_call:

permissions:
  contents: read

jobs:
  groups:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        env:
          KIND: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && 'long' || 'checks' }}
        run: echo "names=$(.ci/run --list "$KIND" | jq --raw-input --null-input --compact-output '[inputs]')" >> "$GITHUB_OUTPUT"

  check:
    needs: groups
    name: ${{ matrix.group }}
    strategy:
      fail-fast: false
      matrix:
        group: ${{ fromJSON(needs.groups.outputs.names) }}
    runs-on: ubuntu-24.04
    # Debian, whose packages .ci/run installs. The faults need root, network namespaces and mounts.
    container:
      image: node:26-bookworm
      options: --privileged --init
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v5
        with:
          # The checks build programs from the released commits.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/run ${{ matrix.group }}
