# Rust, Helm and the tools of the tests are pinned in several files at once, and are updated by hand.
version: 2
updates:
  - package-ecosystem: cargo
    directory: /
    schedule:
      interval: weekly
    # A broken or malicious release is usually withdrawn within days.
    cooldown:
      default-days: 7
    groups:
      # These share types, so one of them cannot be updated alone.
      kubernetes:
        patterns: [kube, "kube-*", k8s-openapi]
      gitoxide:
        patterns: [gix, "gix-*"]
      others:
        update-types: [minor, patch]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    cooldown:
      default-days: 7
    groups:
      actions:
        patterns: ["*"]
