name: Release

on:
  push:
    tags: ["v*"]
  # A manual run builds everything and publishes nothing.
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    outputs:
      repository: ${{ steps.image.outputs.repository }}
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - if: github.ref_type == 'tag'
        run: cargo xtask release check "$GITHUB_REF_NAME"
      - name: Name the image, in lower case
        id: image
        run: echo "repository=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_OUTPUT"

  test:
    needs: check
    uses: ./.github/workflows/test.yaml

  binary:
    needs: check
    strategy:
      matrix:
        # Debian 12 has an older glibc than the runners, so its binaries start on more systems.
        include:
          - platform: linux-amd64
            runner: ubuntu-24.04
            container: docker.io/library/rust:1.95.0-bookworm
          - platform: linux-arm64
            runner: ubuntu-24.04-arm
            container: docker.io/library/rust:1.95.0-bookworm
          - platform: macos-amd64
            runner: macos-15-intel
          - platform: macos-arm64
            runner: macos-15
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - run: cargo xtask release binary
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          if-no-files-found: error
          name: dist-${{ matrix.platform }}
          path: target/dist

  image:
    needs: check
    strategy:
      matrix:
        include:
          - platform: linux-amd64
            runner: ubuntu-24.04
          - platform: linux-arm64
            runner: ubuntu-24.04-arm
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - run: docker build --tag localhost/candidate .
      - name: Start the operator and Helm, as restricted as in a Pod
        run: |
          start() { docker run --rm --read-only --cap-drop ALL --network none "$@"; }
          start localhost/candidate --version
          start --volume "$PWD/charts:/charts:ro" --entrypoint /helm localhost/candidate \
            template /charts/gitops-reverser --kube-version 1.36.0 >/dev/null
      - name: Export that image
        run: |
          docker save --output candidate.tar localhost/candidate
          image=$(sudo buildah pull --quiet docker-archive:candidate.tar)
          sudo buildah push "$image" oci-archive:${{ matrix.platform }}.oci.tar
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          if-no-files-found: error
          name: image-${{ matrix.platform }}
          path: ${{ matrix.platform }}.oci.tar

  chart-and-checksums:
    needs: [check, binary]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    env:
      REPOSITORY: ${{ needs.check.outputs.repository }}
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/setup-go@4a3601121dd01d1626a1e23e37211e3254c1c06c # v6.4.0
        with:
          go-version: "1.26"
          cache: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: dist-*
          merge-multiple: true
          path: target/dist
      - run: cargo xtask release chart "$REPOSITORY"
      - run: cargo xtask release checksums
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          if-no-files-found: error
          name: release
          path: target/dist

  push-image:
    if: github.event_name == 'push'
    needs: [check, test, image, chart-and-checksums]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
      packages: write
    env:
      REPOSITORY: ${{ needs.check.outputs.repository }}
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: image-*
          merge-multiple: true
      - run: cargo build --locked --package xtask
      - run: sudo buildah login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$TOKEN"
        env:
          TOKEN: ${{ github.token }}
      - run: sudo target/debug/xtask release push-image "$REPOSITORY" linux-amd64.oci.tar linux-arm64.oci.tar

  push-chart:
    needs: [check, push-image]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      packages: write
    env:
      REPOSITORY: ${{ needs.check.outputs.repository }}
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
      - run: helm registry login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$TOKEN"
        env:
          TOKEN: ${{ github.token }}
      # Without `charts`, the chart would take the image's name and tag.
      - run: helm push gitops-reverser-*.tgz "oci://${REPOSITORY%/*}/charts"

  draft-release:
    needs: push-chart
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --verify-tag --generate-notes ./*
        env:
          GH_TOKEN: ${{ github.token }}
