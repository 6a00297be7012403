name: Test

on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:
    inputs:
      commands:
        description: A JSON list of arguments for cargo xtask, in place of lint and test
        type: string

permissions:
  contents: read

concurrency:
  group: test-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

env:
  CARGO_INCREMENTAL: "0"

jobs:
  test:
    # A branch of this repository is tested by its push.
    if: github.event.pull_request.head.repo.full_name != github.repository
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        command: ${{ fromJSON(inputs.commands || '["lint", "test"]') }}
    env:
      # Tests the pinned versions, which the cache keeps.
      TOOLS_FROM_SOURCE: "1"
    # As root on Debian, xtask installs the packages that the tests need.
    container:
      image: docker.io/library/rust:1.100.1-bookworm
      # The capabilities let the tests create a network namespace for sops and Argo CD. A kubelet needs them all.
      options: --init --shm-size=1g ${{ matrix.command == 'test --suite node' && '--privileged' || '--cap-add=SYS_ADMIN --cap-add=NET_ADMIN' }}
      volumes:
        - /usr/local/lib/android:/unused/android
        - /usr/share/dotnet:/unused/dotnet
    steps:
      # A run without caches can need more than the 14 GB that a runner guarantees.
      - name: Free disk space
        if: runner.environment == 'github-hosted'
        run: find /unused -mindepth 2 -delete && df -h .
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
          # Those suites build an earlier commit.
          fetch-depth: ${{ (matrix.command == 'test --suite rolling-update' || matrix.command == 'test --suite upgrade-of-edits') && '0' || '1' }}
      - run: .github/install-micromamba.sh
        if: matrix.command == 'test --suite node' || matrix.command == 'test --suite sops'
      - name: Let root use the runner's checkout
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@4a3601121dd01d1626a1e23e37211e3254c1c06c # v6.4.0
        id: go
        with:
          go-version: "1.27"
          cache: false
      - name: Name the version of the tools
        id: version
        run: echo "key=$KEY" >>"$GITHUB_OUTPUT"
        env:
          KEY: ${{ steps.go.outputs.go-version }}-${{ hashFiles('tests/controlplane/**', 'tests/oracle/**', 'tools/toolchain/**') }}
      # The weekly suites have one cache between them. A push prefers it too, which keeps GitHub from dropping it as unused.
      - uses: actions/cache/restore@668228422ae6a00e4ad889ee87cd7109ec5666a7 # v5.0.4
        id: tools
        with:
          path: ~/.cache/gitops-reverser/controlplane
          key: tools-${{ matrix.command == 'lint' && 'lint' || 'suites' }}-${{ steps.version.outputs.key }}
          restore-keys: |
            tools-test-${{ steps.version.outputs.key }}
            tools-test-
      - uses: actions/cache@668228422ae6a00e4ad889ee87cd7109ec5666a7 # v5.0.4
        with:
          path: |
            /usr/local/cargo/registry
            target
          key: rust-${{ matrix.command == 'lint' && 'lint' || 'test' }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'rust-toolchain.toml', '.cargo/config.toml') }}
          restore-keys: rust-${{ matrix.command == 'lint' && 'lint' || 'test' }}-
      - run: cargo xtask ${{ matrix.command }}
      - run: cargo xtask test --suite limits --suite recorded
        if: matrix.command == 'test'
      # Of the suites, team has Flux, Argo CD and Gitea.
      - name: Keep the tools after a failure too
        if: ${{ !cancelled() && steps.tools.outputs.cache-hit != 'true' && contains(fromJSON('["lint", "test --suite team"]'), matrix.command) }}
        uses: actions/cache/save@668228422ae6a00e4ad889ee87cd7109ec5666a7 # v5.0.4
        with:
          path: ~/.cache/gitops-reverser/controlplane
          key: ${{ steps.tools.outputs.cache-primary-key }}
      - name: Keep the tools of the default tests until that suite has run
        if: ${{ !cancelled() && matrix.command == 'test' && !endsWith(steps.tools.outputs.cache-matched-key, steps.version.outputs.key) }}
        uses: actions/cache/save@668228422ae6a00e4ad889ee87cd7109ec5666a7 # v5.0.4
        with:
          path: ~/.cache/gitops-reverser/controlplane
          key: tools-test-${{ steps.version.outputs.key }}
      - name: Cache only the dependencies
        run: cargo clean --workspace && cargo clean --doc

  macos:
    if: ${{ !inputs.commands && github.event.pull_request.head.repo.full_name != github.repository }}
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/cache@668228422ae6a00e4ad889ee87cd7109ec5666a7 # v5.0.4
        with:
          path: |
            ~/.cargo/registry
            target
          key: rust-macos-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'rust-toolchain.toml', '.cargo/config.toml') }}
      - run: cargo check --locked --package gitops-reverser --package xtask
