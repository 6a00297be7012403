name: Scheduled

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  suites:
    uses: ./.github/workflows/test.yaml
    with:
      commands: >-
        [
        "test --suite gitea", "test --suite helm", "test --suite pull-requests", "test --suite flux",
        "test --suite argocd", "test --suite team", "test --suite company", "test --suite simulation", "test --suite replicas",
        "test --suite upgrade", "test --suite admission", "test --suite attribution", "test --suite kills",
        "test --suite journal", "test --suite wire", "test --suite contention", "test --suite branches",
        "test --suite sources", "test --suite soak", "test --suite differential", "test --suite properties",
        "test --suite planner", "test --suite kustomize", "test --suite corpus", "test --suite fuzz",
        "test --suite keep-live", "test --suite licences", "test --suite node", "test --suite sops",
        "test --suite rolling-update", "test --suite upgrade-of-edits",
        "test --new-seeds --suite simulation --suite properties --suite planner --suite kustomize --suite fuzz"
        ]

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - run: cargo install cargo-deny --locked --version 0.19.0
      - run: cargo deny check advisories
