name: Release

on:
  push:
    tags: ["v*"]
  # A manual run builds everything and publishes nothing.
  workflow_dispatch:

permissions:
  contents: read

env:
  # What `--version` names. In a job's container, Git may refuse to read the runner's checkout.
  GITOPS_REVERSER_COMMIT: ${{ github.sha }}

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
            container: docker.io/library/rust:1.100.1-bookworm
          - platform: linux-arm64
            runner: ubuntu-24.04-arm
            container: docker.io/library/rust:1.100.1-bookworm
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
      - run: |
          docker build --build-arg GITOPS_REVERSER_COMMIT --tag localhost/candidate \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" \
            --label "org.opencontainers.image.version=${GITHUB_REF_NAME#v}" .
      - name: Start the operator and Helm, as restricted as in a Pod
        run: |
          start() { docker run --rm --read-only --cap-drop ALL --network none "$@"; }
          start localhost/candidate --version | grep -F "$GITHUB_SHA"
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

  sbom:
    needs: image
    strategy:
      matrix:
        include:
          # The binaries do not list their crates, so a scan of an image finds only Helm's modules.
          - name: crates
            source: file:Cargo.lock
          - name: image-linux-amd64
            source: oci-archive:linux-amd64.oci.tar
          - name: image-linux-arm64
            source: oci-archive:linux-arm64.oci.tar
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: image-*
          merge-multiple: true
      - uses: anchore/sbom-action/download-syft@e22c389904149dbc22b58101806040fa8d37a610 # v0.24.0
        id: syft
        with:
          syft-version: v1.44.0
      - run: '"$SYFT" scan "$SOURCE" --output "spdx-json=sbom-$NAME.spdx.json"'
        env:
          SYFT: ${{ steps.syft.outputs.cmd }}
          SOURCE: ${{ matrix.source }}
          NAME: ${{ matrix.name }}
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          if-no-files-found: error
          name: dist-sbom-${{ matrix.name }}
          path: sbom-${{ matrix.name }}.spdx.json

  chart-and-checksums:
    needs: [check, binary, sbom]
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
          go-version: "1.27"
          cache: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: dist-*
          merge-multiple: true
          path: target/dist
      - run: cargo xtask release chart "$REPOSITORY" --url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - run: cargo xtask release krew "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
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
    outputs:
      digest: ${{ steps.pushed.outputs.digest }}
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
      - id: pushed
        run: echo "digest=$(sudo cat target/image-digest)" >>"$GITHUB_OUTPUT"

  push-chart:
    needs: [check, push-image]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      packages: write
    outputs:
      digest: ${{ steps.pushed.outputs.digest }}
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
      - id: pushed
        shell: bash
        run: |
          helm push gitops-reverser-*.tgz "oci://${REPOSITORY%/*}/charts" 2>&1 | tee pushed.log
          digest=$(grep --only-matching --max-count=1 'sha256:[0-9a-f]*' pushed.log)
          echo "digest=$digest" >>"$GITHUB_OUTPUT"

  provenance:
    needs: [check, push-image, push-chart]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      attestations: write
      id-token: write
      packages: write
    env:
      REPOSITORY: ${{ needs.check.outputs.repository }}
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
      - run: docker login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$TOKEN"
        env:
          TOKEN: ${{ github.token }}
      - uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-checksums: SHA256SUMS
      - uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-name: ${{ needs.check.outputs.repository }}
          subject-digest: ${{ needs.push-image.outputs.digest }}
          push-to-registry: true
      - uses: sigstore/cosign-installer@faadad0cce49287aee09b3a48701e75088a2c6ad # v4.0.0
        with:
          # Older versions of Flux do not read the signatures of Cosign 3.
          cosign-release: v2.6.1
      - run: cosign sign --yes "$REPOSITORY@$IMAGE_DIGEST" "${REPOSITORY%/*}/charts/gitops-reverser@$CHART_DIGEST"
        env:
          IMAGE_DIGEST: ${{ needs.push-image.outputs.digest }}
          CHART_DIGEST: ${{ needs.push-chart.outputs.digest }}

  draft-release:
    needs: provenance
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
