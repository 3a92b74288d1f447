name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      stages: ${{ steps.query.outputs.stages }}
    steps:
      - uses: actions/checkout@v7
      - id: query
        name: List the gate for a change, the release check for a tag, and every stage and a soak otherwise
        env:
          OCCASION: ${{ github.ref_type == 'tag' && 'release' || (github.event_name == 'pull_request' || github.event_name == 'push') && 'change' || 'night' }}
        run: |
          stages=$(node .ci/query.js --jobs "$OCCASION")
          echo "stages=$stages" >>"$GITHUB_OUTPUT"

  stage:
    name: ${{ matrix.name }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.list.outputs.stages) }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.minutes }}
    # The tests are written for Debian 12's peers. Ubuntu has other versions, and restricts user namespaces.
    container:
      image: node:26-bookworm
      # /tmp is a volume because the engines' storage and direct I/O need a file system that is not an overlay. Memory
      # limits need the runner's control groups, since one that holds the job's processes cannot delegate a controller.
      options: >-
        --init --shm-size 1g --volume /tmp ${{ matrix.root && '--privileged --volume /dev:/dev' || '' }}
        ${{ matrix.docker && '--cgroupns host' || '' }}
    steps:
      - uses: actions/checkout@v7
        with:
          # Tests build earlier releases, and read the manual of the last one.
          fetch-depth: 0
      - name: Let git read the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        id: languages
        with:
          init-shell: none
          environment-name: languages
          create-args: python=3.15 pip go-nocgo=1.27 openjdk=25 maven=3.10
      - run: echo "${{ steps.languages.outputs.environment-path }}/bin" >>"$GITHUB_PATH"
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cache/odradek-tests
            ~/.cache/pip
            ~/.npm
            ~/go/pkg/mod
            /root/.m2
          key: ${{ matrix.name }}-${{ hashFiles('package-lock.json', 'test/suites.js', 'test/releases.ts', 'src/run/packaging/downloads/pins.ts') }}
      - run: ${{ matrix.command }}
      - if: failure() || cancelled()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ matrix.name }}
          path: .cache/logs
          include-hidden-files: true

  laptop:
    name: ${{ matrix.system }}
    strategy:
      fail-fast: false
      matrix:
        system: [macos-latest, windows-latest]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - name: Install and build
        run: npm ci --no-audit --no-fund
      - run: node test/platforms/smoke.mjs
