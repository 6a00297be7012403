name: Image

on:
  push:
    branches: ["**"]
  pull_request:

permissions:
  contents: read

concurrency:
  group: image-${{ github.ref }}
  cancel-in-progress: true

jobs:
  build:
    # A branch of this repository is built by its push.
    if: github.event.pull_request.head.repo.full_name != github.repository
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - run: docker build --build-arg PROFILE=cli --tag localhost/candidate .
      - name: Start the operator, which must name the commit
        run: docker run --rm --read-only --cap-drop ALL --network none localhost/candidate --version | grep -F "$GITHUB_SHA"
