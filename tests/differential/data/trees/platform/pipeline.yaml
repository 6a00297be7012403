name: build
on:
  push:
    branches: [ main, 'release/**' ]
  pull_request:
env:
  REGISTRY: ghcr.io
  IMAGE: TEAM/NAME
jobs:
  test:
    runs-on: ubuntu-latest
    strategy:
      matrix:
        go: [ '1.20', 1.21, 1.22 ]
        include:
          - go: '1.NUMBER'
            experimental: true
    steps:
      - uses: actions/checkout@v4
      - name: Test
        run: |
          go test ./... \
            -race
      - name: Publish
        if: ${{ github.ref == 'refs/heads/main' && !cancelled() }}
        run: docker push "${REGISTRY}/${IMAGE}:${{ github.sha }}"
        env: { TOKEN: "${{ secrets.TOKEN }}" }
