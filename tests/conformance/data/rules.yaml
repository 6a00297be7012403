# Every validation rule of the ten kinds: what it accepts, what it refuses, and its error message.
#
# A case takes the object of a kind below, puts a value at each place in `at`, and gives it to the API server:
# once with `accepted` and once with `refused`. `says` is the whole refusal, in any order; PLACE in it is
# the path of the place. With `before` the object exists already and has that value, without it the object is new.
# `object` names another object than that of the kind.
#
# Values: ABSENT takes the field out, UNCHANGED leaves the object as it is; {text: a, times: 3} is aaa,
# {list: a%, times: 2} is [a0, a1], {map: a%, times: 2} is {a0: a, a1: a} and {repeat: V, times: 2} is [V, V].

objects:
  GitProvider:
    url: https://git.example.org/a/b.git
    allowedGitBranches:
      - consumerNamespaces: {from: Same}
        branchPatterns: [main]
    secretRef: {name: credential}
    knownHostsRef: {name: hosts}
    commit:
      committer: {name: Somebody, email: somebody@example.org}
      signing: {secretRef: {name: signing}}
    pullRequests: {secretRef: {name: token}, labels: [a]}
  GitBranch:
    gitProviderRef: {name: provider, namespace: elsewhere}
    branch: main
    allowedGitTargets:
      - consumerNamespaces: {from: Same}
  KubeProvider:
    secretRef: {name: kubeconfig}
    allowedGitTargets:
      - consumerNamespaces: {from: Same}
        sourceNamespaces: [a]
    allowedApplierClaims:
      - consumerNamespaces: {from: Same}
        applierNamespaces: [a]
    client: {qps: 1, burst: 1}
    attribution: {auditRoute: a}
  GitTargetWithAppliers:
    gitBranchRef: {name: branch}
    kubeProviderRef: {name: cluster}
    path: apps
    capture: Edits
    appliers: {roots: [a/a], kubeProviderRef: {name: hub}, cluster: [a], watch: {namespaces: [a]}, sharedWith: [a], separateBranches: [a], promotedBranches: [b], generatedFiles: [{path: a, source: b}]}
    commit: {emailDomain: example.com}
    clusterName: a
  GitTargetWithCleanup:
    gitBranchRef: {name: branch}
    kubeProviderRef: {name: cluster}
    path: apps
    capture: Edits
    overrides: {cleanup: Auto}
  GitTargetWithKeepLive:
    gitBranchRef: {name: branch}
    kubeProviderRef: {name: cluster}
    path: apps
    capture: Edits
    keepLive: {timeout: 2m}
  GitTarget:
    gitBranchRef: {name: branch, namespace: elsewhere}
    kubeProviderRef: {name: cluster, namespace: elsewhere}
    path: apps
    commit:
      window: {idleTimeout: 1s, maxDuration: 1m}
    allowedCommitRequests:
      - consumerNamespaces: {from: Same}
      - sourceNamespaces: [a]
    placement:
      byType: {v1/configmaps: a.yaml}
    prune: {mode: Never}
    helm:
      values: Edit
      secretRef: {name: charts}
      releases: [{name: a, namespace: a, chart: a, repository: "oci://a", version: "1", valuesFiles: [a]}]
    applierClaimRef: {kind: FluxClaim, name: claim}
    onRefusal: Ignore
    encryption:
      provider: sops
      secretRef: {name: keys}
      age:
        recipients:
          publicKeys: [age1]
  WatchRule:
    gitTargetRef: {name: target}
    rules:
      - resources: [configmaps]
        apiGroups: [""]
        apiVersions: [v1]
        sourceNamespace: a
        objectSelector:
          matchLabels: {a: b}
          matchExpressions: [{key: a, operator: In, values: [b]}]
  ClusterWatchRule:
    gitTargetRef: {name: target, namespace: elsewhere}
    rules:
      - resources: [nodes]
        apiGroups: [""]
        apiVersions: [v1]
        objectSelector:
          matchLabels: {a: b}
          matchExpressions: [{key: a, operator: In, values: [b]}]
  GitReceiver:
    type: github
    secretRef: {name: token}
  CommitRequest:
    gitTargetRef: {name: target, namespace: elsewhere}
    message: Save it
    window: {attach: Next, attachTimeout: 1s, idleTimeout: 1s, maxDuration: 1s}
  FluxClaim:
    kubeProviderRef: {name: cluster, namespace: elsewhere}
    kustomizationRef: {name: apps, namespace: elsewhere}
    catchUpAfter: 1m
  ArgoCDClaim:
    kubeProviderRef: {name: cluster, namespace: elsewhere}
    applicationRef: {name: apps, namespace: elsewhere}
    catchUpAfter: 1m



cases:

  # Grants: which namespaces.
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
    accepted: {from: Same}
    refused: null
    says:
      - "PLACE: Required value"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Same}
    refused: {}
    says:
      - "PLACE.from: Required value"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: All}
    refused: {from: "*"}
    says:
      - "PLACE.from: Unsupported value: \"*\": supported values: \"Same\", \"Names\", \"Selector\", \"All\""
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Names, names: [a]}
    refused: {from: Names}
    says:
      - "PLACE.names: Invalid value: from: Names needs names"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Same}
    refused: {from: Same, names: [a]}
    says:
      - "PLACE.names: Invalid value: names is only allowed with from: Names"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Selector, selector: {matchLabels: {a: b}}}
    refused: {from: Selector}
    says:
      - "PLACE.selector: Invalid value: from: Selector needs a selector"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: All}
    refused: {from: All, selector: {matchLabels: {a: b}}}
    says:
      - "PLACE.selector: Invalid value: selector is only allowed with from: Selector"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Selector, selector: {matchExpressions: [{key: a, operator: Exists}]}}
    refused: {from: Selector, selector: {}}
    says:
      - "PLACE.selector: Invalid value: an empty selector would admit every namespace: write from: All for that"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Selector, selector: {matchLabels: {a: b}}}
    refused: {from: Selector, selector: {matchLabels: {}, matchExpressions: []}}
    says:
      - "PLACE.selector: Invalid value: an empty selector would admit every namespace: write from: All for that"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Names, names: [a]}
    refused: {from: Names, names: []}
    says:
      - "PLACE.names: Invalid value: 0: PLACE.names in body should have at least 1 items"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Names, names: {list: "a%", times: 64}}
    refused: {from: Names, names: {list: "a%", times: 65}}
    says:
      - "PLACE.names: Too many: 65: must have at most 64 items"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Names, names: [team-a]}
    refused: {from: Names, names: ["*"]}
    says:
      - "PLACE.names[0]: Invalid value: \"*\": names must contain exact names: write from: All to admit every namespace"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Names, names: [team-a]}
    refused: {from: Names, names: ["{consumer.namespace}"]}
    says:
      - "PLACE.names[0]: Invalid value: \"{consumer.namespace}\": names must contain exact names: a variable would admit every consumer; write from: All for that, or from: Same for this object's own namespace"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Names, names: [team-a]}
    refused: {from: Names, names: [Team_A]}
    says:
      - "PLACE.names[0]: Invalid value: \"Team_A\": not a namespace name: lower-case letters, digits and inner dashes"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Names, names: [a]}
    refused: {from: Names, names: [""]}
    says:
      - "PLACE.names[0]: Invalid value: \"\": not a namespace name: lower-case letters, digits and inner dashes"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Names, names: [{text: a, times: 63}]}
    refused: {from: Names, names: [{text: a, times: 64}]}
    says:
      - "PLACE.names[0]: Too long: may not be more than 63 bytes"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Selector, selector: {matchExpressions: [{key: a, operator: Exists}]}}
    refused: {from: Selector, selector: {matchExpressions: [{operator: Exists}]}}
    says:
      - "PLACE.selector.matchExpressions[0].key: Required value"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Selector, selector: {matchExpressions: [{key: a, operator: Exists}]}}
    refused: {from: Selector, selector: {matchExpressions: [{key: a}]}}
    says:
      - "PLACE.selector.matchExpressions[0].operator: Required value"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Selector, selector: {matchExpressions: [{key: a, operator: In, values: {list: "v%", times: 256}}]}}
    refused: {from: Selector, selector: {matchExpressions: [{key: a, operator: In, values: {list: "v%", times: 257}}]}}
    says:
      - "PLACE.selector.matchExpressions[0].values: Too many: 257: must have at most 256 items"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Selector, selector: {matchExpressions: {repeat: {key: a, operator: Exists}, times: 64}}}
    refused: {from: Selector, selector: {matchExpressions: {repeat: {key: a, operator: Exists}, times: 65}}}
    says:
      - "PLACE.selector.matchExpressions: Too many: 65: must have at most 64 items"
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
      - GitTarget spec.allowedCommitRequests[0].consumerNamespaces
    accepted: {from: Selector, selector: {matchLabels: {map: "k%", times: 64}}}
    refused: {from: Selector, selector: {matchLabels: {map: "k%", times: 65}}}
    says:
      - "PLACE.selector.matchLabels: Too many: 65: must have at most 64 items"

  # Grants: what they give.
  - at:
      - GitProvider spec.allowedGitBranches[0].consumerNamespaces
      - GitBranch spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedGitTargets[0].consumerNamespaces
      - KubeProvider spec.allowedApplierClaims[0].consumerNamespaces
    accepted: {from: Same}
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitProvider spec.allowedGitBranches
    accepted: {repeat: {consumerNamespaces: {from: Same}, branchPatterns: [main]}, times: 64}
    refused: {repeat: {consumerNamespaces: {from: Same}, branchPatterns: [main]}, times: 65}
    says:
      - "PLACE: Too many: 65: must have at most 64 items"
  - at:
      - GitBranch spec.allowedGitTargets
    accepted: {repeat: {consumerNamespaces: {from: Same}}, times: 64}
    refused: {repeat: {consumerNamespaces: {from: Same}}, times: 65}
    says:
      - "PLACE: Too many: 65: must have at most 64 items"
  - at:
      - KubeProvider spec.allowedGitTargets
    accepted: {repeat: {consumerNamespaces: {from: Same}, sourceNamespaces: [a]}, times: 64}
    refused: {repeat: {consumerNamespaces: {from: Same}, sourceNamespaces: [a]}, times: 65}
    says:
      - "PLACE: Too many: 65: must have at most 64 items"
  - at:
      - KubeProvider spec.allowedApplierClaims
    accepted: {repeat: {consumerNamespaces: {from: Same}, applierNamespaces: [a]}, times: 64}
    refused: {repeat: {consumerNamespaces: {from: Same}, applierNamespaces: [a]}, times: 65}
    says:
      - "PLACE: Too many: 65: must have at most 64 items"
  - at:
      - GitTarget spec.allowedCommitRequests
    accepted: {repeat: {consumerNamespaces: {from: Same}}, times: 64}
    refused: {repeat: {consumerNamespaces: {from: Same}}, times: 65}
    says:
      - "PLACE: Too many: 65: must have at most 64 items"
  - at:
      - GitProvider spec.allowedGitBranches[0].branchPatterns
    accepted: [main, "*"]
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitProvider spec.allowedGitBranches[0].branchPatterns
    accepted: ["feature/*"]
    refused: []
    says:
      - "PLACE: Invalid value: 0: PLACE in body should have at least 1 items"
  - at:
      - GitProvider spec.allowedGitBranches[0].branchPatterns
    accepted: {list: "a%", times: 256}
    refused: {list: "a%", times: 257}
    says:
      - "PLACE: Too many: 257: must have at most 256 items"
  - at:
      - GitProvider spec.allowedGitBranches[0].branchPatterns
    accepted: [a]
    refused: [""]
    says:
      - "PLACE[0]: Invalid value: \"\": an empty pattern matches no branch"
  - at:
      - GitProvider spec.allowedGitBranches[0].branchPatterns
    accepted: [{text: a, times: 255}]
    refused: [{text: a, times: 256}]
    says:
      - "PLACE[0]: Too long: may not be more than 255 bytes"
  - at:
      - GitProvider spec.allowedGitBranches[0].branchPatterns
    accepted: ["teams/{consumer.namespace}/*"]
    refused: ["teams/{namespace}/*"]
    says:
      - "PLACE[0]: Invalid value: \"teams/{namespace}/*\": branch pattern teams/{namespace}/* references unknown variable {namespace}; the variables are {consumer.namespace} and {consumer.name}"
  - at:
      - GitProvider spec.allowedGitBranches[0].branchPatterns
    accepted: ["{consumer.namespace}/{consumer.name}"]
    refused: ["teams/{consumer.namespace"]
    says:
      - "PLACE[0]: Invalid value: \"teams/{consumer.namespace\": branch pattern teams/{consumer.namespace references unknown variable {consumer.namespace; the variables are {consumer.namespace} and {consumer.name}"
  - at:
      - GitProvider spec.allowedGitBranches[0].branchPatterns
    accepted: ["teams/{consumer.namespace}"]
    refused: ["a/}/{consumer.namespace}"]
    says:
      - "PLACE[0]: Invalid value: \"a/}/{consumer.namespace}\": a closing brace without a variable"
  - at:
      - GitProvider spec.allowedGitBranches[0].branchPatterns
    accepted: ["teams/{consumer.namespace}/*"]
    refused: ["teams/{consumer.namespace}*"]
    says:
      - "PLACE[0]: Invalid value: \"teams/{consumer.namespace}*\": a variable must be a whole path segment: at the start or after a slash, and at the end or before one"
  - at:
      - GitProvider spec.allowedGitBranches[0].branchPatterns
    accepted: ["{consumer.namespace}/{consumer.name}"]
    refused: ["{consumer.namespace}-{consumer.name}"]
    says:
      - "PLACE[0]: Invalid value: \"{consumer.namespace}-{consumer.name}\": a variable must be a whole path segment: at the start or after a slash, and at the end or before one"
  - at:
      - GitProvider spec.allowedGitBranches[0].branchPatterns
    accepted: ["env/{consumer.namespace}/{consumer.name}"]
    refused: ["env/{consumer.name}"]
    says:
      - "PLACE[0]: Invalid value: \"env/{consumer.name}\": {consumer.name} needs {consumer.namespace} in the same pattern: a name alone is not unique across namespaces"
  - at:
      - GitProvider spec.allowedGitBranches[0].branchPatterns
    accepted: ["a*"]
    refused: ["a?"]
    says:
      - "PLACE[0]: Invalid value: \"a?\": * is the only wildcard: no ?, no character classes, no escapes"
  - at:
      - GitProvider spec.allowedGitBranches[0].branchPatterns
    accepted: ["a*"]
    refused: ["a[bc]"]
    says:
      - "PLACE[0]: Invalid value: \"a[bc]\": * is the only wildcard: no ?, no character classes, no escapes"
  - at:
      - GitProvider spec.allowedGitBranches[0].branchPatterns
    accepted: ["a*"]
    refused: ["a\\*"]
    says:
      - "PLACE[0]: Invalid value: \"a\\\\*\": * is the only wildcard: no ?, no character classes, no escapes"
  - at:
      - KubeProvider spec.allowedGitTargets[0]
    accepted: {consumerNamespaces: {from: Same}, clusterResources: [nodes]}
    refused: {consumerNamespaces: {from: Same}}
    says:
      - "PLACE: Invalid value: a grant needs sourceNamespaces, clusterResources or both: this one would grant nothing"
  - at:
      - KubeProvider spec.allowedGitTargets[0].sourceNamespaces
      - KubeProvider spec.allowedApplierClaims[0].applierNamespaces
    accepted: [a]
    refused: []
    says:
      - "PLACE: Invalid value: 0: PLACE in body should have at least 1 items"
  - at:
      - KubeProvider spec.allowedGitTargets[0].clusterResources
    accepted: [nodes]
    refused: []
    says:
      - "PLACE: Invalid value: 0: PLACE in body should have at least 1 items"
  - at:
      - GitTarget spec.allowedCommitRequests[1].sourceNamespaces
    accepted: [a]
    refused: []
    says:
      - "PLACE: Invalid value: 0: PLACE in body should have at least 1 items"
  - at:
      - KubeProvider spec.allowedApplierClaims[0].applierNamespaces
    accepted: [a]
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - KubeProvider spec.allowedGitTargets[0].sourceNamespaces
      - KubeProvider spec.allowedApplierClaims[0].applierNamespaces
      - GitTarget spec.allowedCommitRequests[1].sourceNamespaces
    accepted: {list: "a%", times: 256}
    refused: {list: "a%", times: 257}
    says:
      - "PLACE: Too many: 257: must have at most 256 items"
  - at:
      - KubeProvider spec.allowedGitTargets[0].clusterResources
    accepted: {list: "a%", times: 256}
    refused: {list: "a%", times: 257}
    says:
      - "PLACE: Too many: 257: must have at most 256 items"
  - at:
      - KubeProvider spec.allowedGitTargets[0].sourceNamespaces
      - KubeProvider spec.allowedApplierClaims[0].applierNamespaces
      - GitTarget spec.allowedCommitRequests[1].sourceNamespaces
    accepted: [a]
    refused: [""]
    says:
      - "PLACE[0]: Invalid value: \"\": not a namespace name: lower-case letters, digits and inner dashes, or * alone"
  - at:
      - KubeProvider spec.allowedGitTargets[0].clusterResources
    accepted: [a]
    refused: [""]
    says:
      - "PLACE[0]: Invalid value: \"\": write resource.group, a bare resource of the core group, or * alone"
  - at:
      - KubeProvider spec.allowedGitTargets[0].sourceNamespaces
      - KubeProvider spec.allowedApplierClaims[0].applierNamespaces
      - GitTarget spec.allowedCommitRequests[1].sourceNamespaces
    accepted: [{text: a, times: 63}]
    refused: [{text: a, times: 64}]
    says:
      - "PLACE[0]: Too long: may not be more than 63 bytes"
  - at:
      - KubeProvider spec.allowedGitTargets[0].clusterResources
    accepted: [{text: a, times: 317}]
    refused: [{text: a, times: 318}]
    says:
      - "PLACE[0]: Too long: may not be more than 317 bytes"
  - at:
      - KubeProvider spec.allowedGitTargets[0].sourceNamespaces
      - KubeProvider spec.allowedApplierClaims[0].applierNamespaces
    accepted: ["{consumer.namespace}"]
    refused: ["{consumer.name}"]
    says:
      - "PLACE[0]: Invalid value: \"{consumer.name}\": the only variable here is {consumer.namespace}, and it must be the whole value"
  - at:
      - KubeProvider spec.allowedGitTargets[0].sourceNamespaces
      - KubeProvider spec.allowedApplierClaims[0].applierNamespaces
    accepted: ["{consumer.namespace}"]
    refused: ["a-{consumer.namespace}"]
    says:
      - "PLACE[0]: Invalid value: \"a-{consumer.namespace}\": the only variable here is {consumer.namespace}, and it must be the whole value"
  - at:
      - KubeProvider spec.allowedGitTargets[0].sourceNamespaces
      - KubeProvider spec.allowedApplierClaims[0].applierNamespaces
      - GitTarget spec.allowedCommitRequests[1].sourceNamespaces
    accepted: ["*"]
    refused: ["a*"]
    says:
      - "PLACE[0]: Invalid value: \"a*\": not a namespace name: lower-case letters, digits and inner dashes, or * alone"
  - at:
      - KubeProvider spec.allowedGitTargets[0].sourceNamespaces
      - KubeProvider spec.allowedApplierClaims[0].applierNamespaces
      - GitTarget spec.allowedCommitRequests[1].sourceNamespaces
    accepted: [team-a]
    refused: [Team]
    says:
      - "PLACE[0]: Invalid value: \"Team\": not a namespace name: lower-case letters, digits and inner dashes, or * alone"
  - at:
      - GitTarget spec.allowedCommitRequests[1].sourceNamespaces
    accepted: [team-a]
    refused: ["{consumer.namespace}"]
    says:
      - "PLACE[0]: Invalid value: \"{consumer.namespace}\": the namespace must be a literal name: variables are not replaced"
  - at:
      - KubeProvider spec.allowedGitTargets[0].clusterResources
    accepted: [clusterroles.rbac.authorization.k8s.io, nodes]
    refused: [apps/deployments]
    says:
      - "PLACE[0]: Invalid value: \"apps/deployments\": write resource.group, a bare resource of the core group, or * alone"
  - at:
      - KubeProvider spec.allowedGitTargets[0].clusterResources
    accepted: ["*"]
    refused: ["*.apps"]
    says:
      - "PLACE[0]: Invalid value: \"*.apps\": write resource.group, a bare resource of the core group, or * alone"
  - at:
      - GitTarget spec.allowedCommitRequests[1]
    accepted: {sourceNamespaces: ["*"]}
    refused: {}
    says:
      - "PLACE: Invalid value: set exactly one of consumerNamespaces and sourceNamespaces"
  - at:
      - GitTarget spec.allowedCommitRequests[1]
    accepted: {consumerNamespaces: {from: All}}
    refused: {consumerNamespaces: {from: All}, sourceNamespaces: ["*"]}
    says:
      - "PLACE: Invalid value: set exactly one of consumerNamespaces and sourceNamespaces"

  # References.
  - at:
      - GitProvider spec.secretRef.name
      - GitProvider spec.knownHostsRef.name
      - GitProvider spec.commit.signing.secretRef.name
      - GitProvider spec.pullRequests.secretRef.name
      - GitBranch spec.gitProviderRef.name
      - KubeProvider spec.secretRef.name
      - GitTarget spec.gitBranchRef.name
      - GitTarget spec.kubeProviderRef.name
      - GitTarget spec.encryption.secretRef.name
      - GitTarget spec.helm.secretRef.name
      - WatchRule spec.gitTargetRef.name
      - ClusterWatchRule spec.gitTargetRef.name
      - GitReceiver spec.secretRef.name
      - CommitRequest spec.gitTargetRef.name
      - FluxClaim spec.kubeProviderRef.name
      - FluxClaim spec.kustomizationRef.name
      - ArgoCDClaim spec.kubeProviderRef.name
      - ArgoCDClaim spec.applicationRef.name
      - GitTarget spec.applierClaimRef.name
    accepted: a
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitProvider spec.secretRef.name
      - GitProvider spec.knownHostsRef.name
      - GitProvider spec.commit.signing.secretRef.name
      - GitProvider spec.pullRequests.secretRef.name
      - GitBranch spec.gitProviderRef.name
      - KubeProvider spec.secretRef.name
      - GitTarget spec.gitBranchRef.name
      - GitTarget spec.kubeProviderRef.name
      - GitTarget spec.encryption.secretRef.name
      - GitTarget spec.helm.secretRef.name
      - WatchRule spec.gitTargetRef.name
      - ClusterWatchRule spec.gitTargetRef.name
      - GitReceiver spec.secretRef.name
      - CommitRequest spec.gitTargetRef.name
      - FluxClaim spec.kubeProviderRef.name
      - FluxClaim spec.kustomizationRef.name
      - ArgoCDClaim spec.kubeProviderRef.name
      - ArgoCDClaim spec.applicationRef.name
      - GitTarget spec.applierClaimRef.name
    accepted: a
    refused: ""
    says:
      - "PLACE: Invalid value: \"\": PLACE in body should be at least 1 chars long"
  - at:
      - GitProvider spec.secretRef.name
      - GitProvider spec.knownHostsRef.name
      - GitProvider spec.commit.signing.secretRef.name
      - GitProvider spec.pullRequests.secretRef.name
      - GitBranch spec.gitProviderRef.name
      - KubeProvider spec.secretRef.name
      - GitTarget spec.gitBranchRef.name
      - GitTarget spec.kubeProviderRef.name
      - GitTarget spec.encryption.secretRef.name
      - GitTarget spec.helm.secretRef.name
      - WatchRule spec.gitTargetRef.name
      - ClusterWatchRule spec.gitTargetRef.name
      - GitReceiver spec.secretRef.name
      - CommitRequest spec.gitTargetRef.name
      - FluxClaim spec.kubeProviderRef.name
      - FluxClaim spec.kustomizationRef.name
      - ArgoCDClaim spec.kubeProviderRef.name
      - ArgoCDClaim spec.applicationRef.name
      - GitTarget spec.applierClaimRef.name
    accepted: {text: a, times: 253}
    refused: {text: a, times: 254}
    says:
      - "PLACE: Too long: may not be more than 253 bytes"
  - at:
      - GitBranch spec.gitProviderRef.namespace
      - GitTarget spec.gitBranchRef.namespace
      - GitTarget spec.kubeProviderRef.namespace
      - ClusterWatchRule spec.gitTargetRef.namespace
      - CommitRequest spec.gitTargetRef.namespace
      - FluxClaim spec.kubeProviderRef.namespace
      - FluxClaim spec.kustomizationRef.namespace
      - ArgoCDClaim spec.kubeProviderRef.namespace
      - ArgoCDClaim spec.applicationRef.namespace
    accepted: a
    refused: ""
    says:
      - "PLACE: Invalid value: \"\": PLACE in body should be at least 1 chars long"
  - at:
      - GitBranch spec.gitProviderRef.namespace
      - GitTarget spec.gitBranchRef.namespace
      - GitTarget spec.kubeProviderRef.namespace
      - ClusterWatchRule spec.gitTargetRef.namespace
      - CommitRequest spec.gitTargetRef.namespace
      - FluxClaim spec.kubeProviderRef.namespace
      - FluxClaim spec.kustomizationRef.namespace
      - ArgoCDClaim spec.kubeProviderRef.namespace
      - ArgoCDClaim spec.applicationRef.namespace
    accepted: {text: a, times: 63}
    refused: {text: a, times: 64}
    says:
      - "PLACE: Too long: may not be more than 63 bytes"
  - at:
      - ClusterWatchRule spec.gitTargetRef.namespace
    accepted: a
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitProvider spec.secretRef.group
      - GitProvider spec.commit.signing.secretRef.group
      - GitProvider spec.pullRequests.secretRef.group
      - GitTarget spec.encryption.secretRef.group
      - GitTarget spec.helm.secretRef.group
    accepted: ""
    refused: apps
    says:
      - "PLACE: Unsupported value: \"apps\": supported values: \"\""
  - at:
      - GitProvider spec.secretRef.kind
      - GitProvider spec.commit.signing.secretRef.kind
      - GitProvider spec.pullRequests.secretRef.kind
      - GitTarget spec.encryption.secretRef.kind
      - GitTarget spec.helm.secretRef.kind
    accepted: Secret
    refused: ConfigMap
    says:
      - "PLACE: Unsupported value: \"ConfigMap\": supported values: \"Secret\""
  - at:
      - GitProvider spec.knownHostsRef.kind
    accepted: Secret
    refused: File
    says:
      - "PLACE: Unsupported value: \"File\": supported values: \"ConfigMap\", \"Secret\""
  - at:
      - GitTarget spec.applierClaimRef.kind
    accepted: ArgoCDClaim
    refused: Kustomization
    says:
      - "PLACE: Unsupported value: \"Kustomization\": supported values: \"FluxClaim\", \"ArgoCDClaim\""
  - at:
      - GitTarget spec.applierClaimRef.kind
    accepted: FluxClaim
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - KubeProvider spec.secretRef.key
    accepted: {text: a, times: 253}
    refused: {text: a, times: 254}
    says:
      - "PLACE: Too long: may not be more than 253 bytes"

  # Required fields.
  - at:
      - GitProvider spec.url
    accepted: "https://git.example.org/a/b.git"
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitBranch spec.gitProviderRef
    accepted: {name: provider, namespace: elsewhere}
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitBranch spec.branch
    accepted: main
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitTarget spec.gitBranchRef
    accepted: {name: branch, namespace: elsewhere}
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitTarget spec.kubeProviderRef
    accepted: {name: cluster, namespace: elsewhere}
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitTarget spec.path
    accepted: apps
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - WatchRule spec.gitTargetRef
    accepted: {name: target}
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - WatchRule spec.rules
    accepted: [{resources: [configmaps], apiGroups: [""], apiVersions: [v1], sourceNamespace: a, objectSelector: {matchLabels: {a: b}, matchExpressions: [{key: a, operator: In, values: [b]}]}}]
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - ClusterWatchRule spec.gitTargetRef
    accepted: {name: target, namespace: elsewhere}
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - ClusterWatchRule spec.rules
    accepted: [{resources: [nodes], apiGroups: [""], apiVersions: [v1], objectSelector: {matchLabels: {a: b}, matchExpressions: [{key: a, operator: In, values: [b]}]}}]
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitReceiver spec.type
    accepted: github
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitReceiver spec.secretRef
    accepted: {name: token}
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - CommitRequest spec.gitTargetRef
    accepted: {name: target, namespace: elsewhere}
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - FluxClaim spec.kubeProviderRef
    accepted: {name: cluster, namespace: elsewhere}
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - FluxClaim spec.kustomizationRef
    accepted: {name: apps, namespace: elsewhere}
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - ArgoCDClaim spec.kubeProviderRef
    accepted: {name: cluster, namespace: elsewhere}
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - ArgoCDClaim spec.applicationRef
    accepted: {name: apps, namespace: elsewhere}
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitProvider spec.commit.signing.secretRef
    accepted: {name: a}
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - WatchRule spec.rules[0].resources
      - ClusterWatchRule spec.rules[0].resources
    accepted: [a]
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitProvider spec
      - GitBranch spec
      - KubeProvider spec
      - GitTarget spec
      - WatchRule spec
      - ClusterWatchRule spec
      - GitReceiver spec
      - CommitRequest spec
      - FluxClaim spec
      - ArgoCDClaim spec
    accepted: UNCHANGED
    refused: ABSENT
    says:
      - "PLACE: Required value"

  # GitProvider.
  - at:
      - GitProvider spec.url
      - GitProvider spec.pullRequests.apiURL
      - GitProvider spec.pullRequests.labels[0]
      - GitBranch spec.pullRequest.reviewers[0]
    accepted: "git@git.example.org:a/b.git"
    refused: ""
    says:
      - "PLACE: Invalid value: \"\": PLACE in body should be at least 1 chars long"
  - at:
      - GitProvider spec.url
      - GitProvider spec.pullRequests.apiURL
    accepted: {text: a, times: 2048}
    refused: {text: a, times: 2049}
    says:
      - "PLACE: Too long: may not be more than 2048 bytes"
  - at:
      - GitProvider spec.url
    before: "https://git.example.org/a/b.git"
    accepted: "https://git.example.org/a/b.git"
    refused: "https://git.example.org/a/c.git"
    says:
      - "PLACE: Invalid value: \"https://git.example.org/a/c.git\": url is immutable: delete this object and create a new one"
  - at:
      - GitProvider spec.commit
    accepted: {committer: {name: A}}
    refused: {message: {liveTemplate: a}}
    says:
      - "PLACE.message: Invalid value: commit messages are configured per folder: use spec.commit.message of the GitTarget"
  - at:
      - GitProvider spec.commit.committer.name
    accepted: {text: a, times: 256}
    refused: {text: a, times: 257}
    says:
      - "PLACE: Too long: may not be more than 256 bytes"
  - at:
      - GitProvider spec.commit.committer.email
    accepted: {text: a, times: 256}
    refused: {text: a, times: 257}
    says:
      - "PLACE: Too long: may not be more than 256 bytes"
  - at:
      - GitProvider spec.pullRequests.host
    accepted: Gitea
    refused: Gerrit
    says:
      - "PLACE: Unsupported value: \"Gerrit\": supported values: \"GitHub\", \"GitLab\", \"Gitea\", \"AzureDevOps\", \"BitbucketCloud\""
  - at:
      - GitProvider spec.pullRequests.labels
      - GitBranch spec.pullRequest.reviewers
    accepted: {list: a%, times: 64}
    refused: {list: a%, times: 65}
    says:
      - "PLACE: Too many: 65: must have at most 64 items"
  - at:
      - GitProvider spec.pullRequests.labels[0]
      - GitBranch spec.pullRequest.reviewers[0]
    accepted: {text: a, times: 255}
    refused: {text: a, times: 256}
    says:
      - "PLACE: Too long: may not be more than 255 bytes"

  # GitBranch.
  - at:
      - GitBranch spec.gitProviderRef
    before: {name: a}
    accepted: {name: a}
    refused: {name: a, namespace: b}
    says:
      - "PLACE: Invalid value: gitProviderRef is immutable: delete this object and create a new one"
  - at:
      - GitBranch spec.branch
    before: main
    accepted: main
    refused: other
    says:
      - "PLACE: Invalid value: branch is immutable: delete this object and create a new one"
  - at:
      - GitBranch spec
    before: {gitProviderRef: {name: provider}, branch: main}
    accepted: {gitProviderRef: {name: provider}, branch: side, parentBranch: main, pullRequest: {}}
    refused: {gitProviderRef: {name: provider}, branch: side, pullRequest: {}}
    says:
      - "PLACE.branch: Invalid value: branch is immutable: delete this object and create a new one"
  - at:
      - GitBranch spec
    before: {gitProviderRef: {name: provider, namespace: elsewhere}, branch: main, allowedGitTargets: [{consumerNamespaces: {from: Same}}]}
    accepted: UNCHANGED
    refused: {gitProviderRef: {name: provider, namespace: elsewhere}, branch: main, parentBranch: main}
    says:
      - "PLACE.parentBranch: Invalid value: parentBranch is immutable, adding or removing it included: delete this object and create a new one"
  - at:
      - GitBranch spec.parentBranch
    before: main
    accepted: main
    refused: ABSENT
    says:
      - "PLACE: Invalid value: parentBranch is immutable, adding or removing it included: delete this object and create a new one"
  - at:
      - GitBranch spec.parentBranch
    before: main
    accepted: main
    refused: other
    says:
      - "PLACE: Invalid value: parentBranch is immutable, adding or removing it included: delete this object and create a new one"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: a
    refused: ""
    says:
      - "PLACE: Invalid value: \"\": PLACE in body should be at least 1 chars long"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: {text: a, times: 244}
    refused: {text: a, times: 245}
    says:
      - "PLACE: Too long: may not be more than 244 bytes"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: teams/a/live
    refused: teams//live
    says:
      - "PLACE: Invalid value: \"teams//live\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: a-b
    refused: "-a"
    says:
      - "PLACE: Invalid value: \"-a\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: a.b
    refused: a..b
    says:
      - "PLACE: Invalid value: \"a..b\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: v1.2
    refused: v1.
    says:
      - "PLACE: Invalid value: \"v1.\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: "@a"
    refused: "@"
    says:
      - "PLACE: Invalid value: \"@\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: heads/HEAD
    refused: HEAD
    says:
      - "PLACE: Invalid value: \"HEAD\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: "a@b"
    refused: "a@{b"
    says:
      - "PLACE: Invalid value: \"a@{b\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: a
    refused: "a b"
    says:
      - "PLACE: Invalid value: \"a b\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: a
    refused: "a~1"
    says:
      - "PLACE: Invalid value: \"a~1\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: a
    refused: "a:b"
    says:
      - "PLACE: Invalid value: \"a:b\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: a
    refused: "a*"
    says:
      - "PLACE: Invalid value: \"a*\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: a
    refused: "a\\b"
    says:
      - "PLACE: Invalid value: \"a\\\\b\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: a/b
    refused: "/a"
    says:
      - "PLACE: Invalid value: \"/a\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: a/b
    refused: a/
    says:
      - "PLACE: Invalid value: \"a/\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: a.b
    refused: a/.b
    says:
      - "PLACE: Invalid value: \"a/.b\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: a.locked
    refused: a.lock
    says:
      - "PLACE: Invalid value: \"a.lock\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec.branch
      - GitBranch spec.parentBranch
    accepted: a
    refused: "a\u007f"
    says:
      - "PLACE: Invalid value: \"a\\x7f\": not a name that Git accepts for a branch"
  - at:
      - GitBranch spec
    accepted: {gitProviderRef: {name: a}, branch: live, parentBranch: main, pullRequest: {}}
    refused: {gitProviderRef: {name: a}, branch: main, parentBranch: main, pullRequest: {}}
    says:
      - "PLACE.pullRequest: Invalid value: a pull request needs a branch other than parentBranch"
  - at:
      - GitBranch spec.pullRequest.title
    accepted: {text: a, times: 240}
    refused: {text: a, times: 241}
    says:
      - "PLACE: Too long: may not be more than 240 bytes"
  - at:
      - GitBranch spec.pullRequest.title
    accepted: "a b"
    refused: "a\nb"
    says:
      - "PLACE: Invalid value: \"a\\nb\": title must be one line of text"
  - at:
      - GitBranch spec.pullRequest.title
    accepted: a
    refused: " "
    says:
      - "PLACE: Invalid value: \" \": title must be one line of text"

  # KubeProvider.
  - at:
      - KubeProvider spec
    accepted: {inCluster: {}}
    refused: {}
    says:
      - "PLACE: Invalid value: set exactly one of secretRef and inCluster"
  - at:
      - KubeProvider spec
    accepted: {secretRef: {name: a}}
    refused: {secretRef: {name: a}, inCluster: {}}
    says:
      - "PLACE: Invalid value: set exactly one of secretRef and inCluster"
  - at:
      - KubeProvider spec
    before: {secretRef: {name: a}}
    accepted: {secretRef: {name: a}}
    refused: {inCluster: {}}
    says:
      - "PLACE.inCluster: Invalid value: inCluster is immutable, adding or removing it included: delete this object and create a new one"
      - "PLACE.secretRef: Invalid value: secretRef is immutable, adding or removing it included: delete this object and create a new one"
  - at:
      - KubeProvider spec.secretRef
    before: {name: a}
    accepted: {name: a}
    refused: {name: a, key: b}
    says:
      - "PLACE: Invalid value: secretRef is immutable, adding or removing it included: delete this object and create a new one"
  - at:
      - KubeProvider spec
    accepted: {inCluster: {}}
    refused: {inCluster: {}, client: {qps: 1}}
    says:
      - "PLACE.client: Invalid value: client cannot be set together with inCluster: the operator's own client is shared"
  - at:
      - KubeProvider spec
    accepted: {inCluster: {}, commitRequests: Ignore}
    refused: {inCluster: {}, commitRequests: Reconcile}
    says:
      - "PLACE.commitRequests: Invalid value: an inCluster provider takes only Ignore: the requests of the operator's own cluster are always served"
  - at:
      - KubeProvider spec.commitRequests
    accepted: ReconcileAndDeleteFinished
    refused: Delete
    says:
      - "PLACE: Unsupported value: \"Delete\": supported values: \"Ignore\", \"Reconcile\", \"ReconcileAndDeleteFinished\""
  - at:
      - KubeProvider spec.client.qps
      - KubeProvider spec.client.burst
    accepted: 1
    refused: 0
    says:
      - "PLACE: Invalid value: 0: PLACE in body should be greater than or equal to 1"
  - at:
      - KubeProvider spec.attribution.auditRoute
    accepted: platform.prod-eu-1
    refused: Platform
    says:
      - "PLACE: Invalid value: \"Platform\": an audit route is lower-case labels joined by dots, as in a DNS name"
  - at:
      - KubeProvider spec.attribution.auditRoute
    accepted: a.b
    refused: a..b
    says:
      - "PLACE: Invalid value: \"a..b\": an audit route is lower-case labels joined by dots, as in a DNS name"
  - at:
      - KubeProvider spec.attribution.auditRoute
    accepted: a
    refused: ""
    says:
      - "PLACE: Invalid value: \"\": an audit route is lower-case labels joined by dots, as in a DNS name"
  - at:
      - KubeProvider spec.attribution.auditRoute
    accepted: {text: a, times: 253}
    refused: {text: a, times: 254}
    says:
      - "PLACE: Too long: may not be more than 253 bytes"

  # GitTarget.
  - at:
      - GitTarget spec.gitBranchRef
    before: {name: a}
    accepted: {name: a}
    refused: {name: b}
    says:
      - "PLACE: Invalid value: gitBranchRef is immutable: delete this object and create a new one"
  - at:
      - GitTarget spec.kubeProviderRef
    before: {name: a}
    accepted: {name: a}
    refused: {name: b}
    says:
      - "PLACE: Invalid value: kubeProviderRef is immutable: delete this object and create a new one"
  - at:
      - GitTarget spec.path
    before: apps
    accepted: apps
    refused: other
    says:
      - "PLACE: Invalid value: \"other\": path is immutable: delete this object and create a new one"
  - at:
      - GitTarget spec.path
    accepted: "."
    refused: ""
    says:
      - "PLACE: Invalid value: \"\": PLACE in body should be at least 1 chars long"
  - at:
      - GitTarget spec.path
    accepted: {text: a, times: 4096}
    refused: {text: a, times: 4097}
    says:
      - "PLACE: Too long: may not be more than 4096 bytes"
  - at:
      - GitTarget spec.path
    accepted: a/b
    refused: "/a"
    says:
      - "PLACE: Invalid value: \"/a\": path is relative to the repository and must not start or end with a slash; . is its root"
  - at:
      - GitTarget spec.path
    accepted: a/b
    refused: a/
    says:
      - "PLACE: Invalid value: \"a/\": path is relative to the repository and must not start or end with a slash; . is its root"
  - at:
      - GitTarget spec.path
    accepted: a/b
    refused: a//b
    says:
      - "PLACE: Invalid value: \"a//b\": path must not have an empty, '.' or '..' segment; . alone is the root of the repository"
  - at:
      - GitTarget spec.path
    accepted: a..b
    refused: a/../b
    says:
      - "PLACE: Invalid value: \"a/../b\": path must not have an empty, '.' or '..' segment; . alone is the root of the repository"
  - at:
      - GitTarget spec.path
    accepted: ".hidden"
    refused: "./a"
    says:
      - "PLACE: Invalid value: \"./a\": path must not have an empty, '.' or '..' segment; . alone is the root of the repository"
  - at:
      - GitTarget spec.path
    accepted: a/b
    refused: "a\\b"
    says:
      - "PLACE: Invalid value: \"a\\\\b\": path must not contain a backslash or a control character"
  - at:
      - GitTarget spec.path
    accepted: "a b"
    refused: "a\tb"
    says:
      - "PLACE: Invalid value: \"a\\tb\": path must not contain a backslash or a control character"
  - at:
      - GitTarget spec
    accepted: UNCHANGED
    refused: {gitBranchRef: {name: branch, namespace: elsewhere}, kubeProviderRef: {name: cluster, namespace: elsewhere}, path: apps, commit: {window: {idleTimeout: "1s", maxDuration: "1m"}}, allowedCommitRequests: [{consumerNamespaces: {from: Same}}, {sourceNamespaces: [a]}], placement: {byType: {v1/configmaps: a.yaml}}, prune: {mode: Never}, applierClaimRef: {kind: FluxClaim, name: claim}, onRefusal: Ignore, encryption: {provider: sops, secretRef: {name: keys}, age: {recipients: {publicKeys: [age1]}}}, gitProviderRef: {name: a}}
    says:
      - "PLACE.gitProviderRef: Invalid value: gitProviderRef belongs to the GitBranch: name a GitBranch in spec.gitBranchRef"
  - at:
      - GitTarget spec
    accepted: UNCHANGED
    refused: {gitBranchRef: {name: branch, namespace: elsewhere}, kubeProviderRef: {name: cluster, namespace: elsewhere}, path: apps, commit: {window: {idleTimeout: "1s", maxDuration: "1m"}}, allowedCommitRequests: [{consumerNamespaces: {from: Same}}, {sourceNamespaces: [a]}], placement: {byType: {v1/configmaps: a.yaml}}, prune: {mode: Never}, applierClaimRef: {kind: FluxClaim, name: claim}, onRefusal: Ignore, encryption: {provider: sops, secretRef: {name: keys}, age: {recipients: {publicKeys: [age1]}}}, branch: main}
    says:
      - "PLACE.branch: Invalid value: branch belongs to the GitBranch: name a GitBranch in spec.gitBranchRef"
  - at:
      - GitTarget spec
    accepted: UNCHANGED
    refused: {gitBranchRef: {name: branch, namespace: elsewhere}, kubeProviderRef: {name: cluster, namespace: elsewhere}, path: apps, commit: {window: {idleTimeout: "1s", maxDuration: "1m"}}, allowedCommitRequests: [{consumerNamespaces: {from: Same}}, {sourceNamespaces: [a]}], placement: {byType: {v1/configmaps: a.yaml}}, prune: {mode: Never}, applierClaimRef: {kind: FluxClaim, name: claim}, onRefusal: Ignore, encryption: {provider: sops, secretRef: {name: keys}, age: {recipients: {publicKeys: [age1]}}}, parentBranch: main}
    says:
      - "PLACE.parentBranch: Invalid value: parentBranch belongs to the GitBranch: name a GitBranch in spec.gitBranchRef"
  - at:
      - GitTarget spec.commit.window
    accepted: {maxDuration: "3s"}
    refused: {idleTimeout: "2m"}
    says:
      - "PLACE.idleTimeout: Invalid value: idleTimeout may not exceed maxDuration"
  - at:
      - GitTarget spec.commit.window
    accepted: {idleTimeout: "5s", maxDuration: "5s"}
    refused: {idleTimeout: "6s", maxDuration: "5s"}
    says:
      - "PLACE.idleTimeout: Invalid value: idleTimeout may not exceed maxDuration"
  - at:
      - GitTarget spec.commit.window
    accepted: {idleTimeout: "0s"}
    refused: {idleTimeout: "25h", maxDuration: "25h"}
    says:
      - "PLACE.idleTimeout: Invalid value: \"25h\": must be at most 24h"
      - "PLACE.maxDuration: Invalid value: \"25h\": must be at most 24h"
  - at:
      - GitTarget spec.commit.window
    accepted: {idleTimeout: "24h", maxDuration: "24h"}
    refused: {maxDuration: "24h1ns"}
    says:
      - "PLACE.maxDuration: Invalid value: \"24h1ns\": must be at most 24h"
  - at:
      - GitTarget spec.commit.window.idleTimeout
    accepted: "750ms"
    refused: "30"
    says:
      - "PLACE: Invalid value: \"30\": PLACE in body should match '^([0-9]+(\\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'"
  - at:
      - GitTarget spec.commit.window.idleTimeout
    accepted: "0.5s"
    refused: ".5s"
    says:
      - "PLACE: Invalid value: \".5s\": PLACE in body should match '^([0-9]+(\\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'"
  - at:
      - GitTarget spec.commit.window.idleTimeout
    accepted: "10s"
    refused: "5 seconds"
    says:
      - "PLACE: Invalid value: \"5 seconds\": PLACE in body should match '^([0-9]+(\\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'"
  - at:
      - GitTarget spec.commit.window.idleTimeout
    accepted: "0.1m"
    refused: "-1s"
    says:
      - "PLACE: Invalid value: \"-1s\": PLACE in body should match '^([0-9]+(\\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'"
  - at:
      - GitTarget spec.commit.window.idleTimeout
    accepted: "500µs"
    refused: "1d"
    says:
      - "PLACE: Invalid value: \"1d\": PLACE in body should match '^([0-9]+(\\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'"
  - at:
      - GitTarget spec.commit.window.idleTimeout
    accepted: "500μs"
    refused: "1.s"
    says:
      - "PLACE: Invalid value: \"1.s\": PLACE in body should match '^([0-9]+(\\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'"
  - at:
      - GitTarget spec.commit.window.idleTimeout
    accepted: "1us1ns"
    refused: "+1s"
    says:
      - "PLACE: Invalid value: \"+1s\": PLACE in body should match '^([0-9]+(\\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'"
  - at:
      - GitTarget spec.commit.window.idleTimeout
    accepted: "0s"
    refused: {text: "1s", times: 33}
    says:
      - "PLACE: Too long: may not be more than 64 bytes"
  - at:
      - GitTarget spec.commit.window.maxDuration
      - FluxClaim spec.catchUpAfter
      - ArgoCDClaim spec.catchUpAfter
    accepted: "1m"
    refused: "1"
    says:
      - "PLACE: Invalid value: \"1\": PLACE in body should match '^([0-9]+(\\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'"
  - at:
      - GitTarget spec.commit.window.maxDuration
      - FluxClaim spec.catchUpAfter
      - ArgoCDClaim spec.catchUpAfter
    accepted: "1h"
    refused: {text: "1s", times: 33}
    says:
      - "PLACE: Too long: may not be more than 64 bytes"
  - at:
      - CommitRequest spec.window.attachTimeout
      - CommitRequest spec.window.idleTimeout
      - CommitRequest spec.window.maxDuration
    accepted: "1s"
    refused: "2"
    says:
      - "PLACE: Invalid value: \"2\": PLACE in body should match '^([0-9]+(\\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'"
  - at:
      - CommitRequest spec.window.attachTimeout
      - CommitRequest spec.window.idleTimeout
      - CommitRequest spec.window.maxDuration
    accepted: "1s"
    refused: {text: "1s", times: 33}
    says:
      - "PLACE: Too long: may not be more than 64 bytes"
  - at:
      - GitTarget spec.prune.mode
    accepted: Always
    refused: Sometimes
    says:
      - "PLACE: Unsupported value: \"Sometimes\": supported values: \"Never\", \"OnEvent\", \"Always\", \"Created\""
  - at:
      - GitTarget spec.kustomize.patches
    accepted: Author
    refused: Always
    says:
      - "PLACE: Unsupported value: \"Always\": supported values: \"ReadOnly\", \"Edit\", \"Author\""
  - at:
      - GitTarget spec.kustomize.sharedFiles
    accepted: Edit
    refused: Always
    says:
      - "PLACE: Unsupported value: \"Always\": supported values: \"Refuse\", \"Edit\""
  - at:
      - GitTarget spec.substitutions
    accepted: Keep
    refused: Always
    says:
      - "PLACE: Unsupported value: \"Always\": supported values: \"Refuse\", \"Keep\""
  - at:
      - GitTarget spec.appliedBy
    accepted: Flux
    refused: Helm
    says:
      - "PLACE: Unsupported value: \"Helm\": supported values: \"Auto\", \"Flux\", \"ArgoCD\", \"None\""
  - at:
      - GitTarget spec.appliedBy
    accepted: Auto
    refused: None
    says:
      - "PLACE: Invalid value: appliedBy contradicts applierClaimRef: a claim implies its kind, so use Auto"
  - at:
      - GitTarget spec.passwords
    accepted: Withhold
    refused: Hide
    says:
      - "PLACE: Unsupported value: \"Hide\": supported values: \"Write\", \"Withhold\""
  - at:
      - GitTarget spec.capture
    accepted: Edits
    refused: All
    says:
      - "PLACE: Unsupported value: \"All\": supported values: \"Everything\", \"Edits\""
  - at:
      - GitTarget spec.prune.limit
    accepted: 0
    refused: -1
    says:
      - "PLACE: Invalid value: -1: PLACE in body should be greater than or equal to 0"
  - at:
      - GitTarget spec.editors
    accepted: {list: "a%", times: 64}
    refused: {list: "a%", times: 65}
    says:
      - "PLACE: Too many: 65: must have at most 64 items"
  - at:
      - GitTarget spec.editors
    accepted: [{text: a, times: 253}]
    refused: ["", {text: a, times: 254}]
    says:
      - "PLACE[0]: Invalid value: \"\": PLACE[0] in body should be at least 1 chars long"
      - "PLACE[1]: Too long: may not be more than 253 bytes"
  - at:
      - GitTarget spec.exclude
    accepted: {repeat: {names: [a]}, times: 64}
    refused: {repeat: {names: [a]}, times: 65}
    says:
      - "PLACE: Too many: 65: must have at most 64 items"
  - at:
      - GitTarget spec.exclude
    accepted: [{apiGroups: [""]}]
    refused: [{}]
    says:
      - "PLACE[0]: Invalid value: set at least one of apiGroups, resources, names and fields"
  - at:
      - GitTarget spec.exclude
    accepted: [{apiGroups: [a], resources: [a], names: [a], fields: [/a]}]
    refused: [{apiGroups: [], resources: [], names: [], fields: []}]
    says:
      - "PLACE[0].apiGroups: Invalid value: 0: PLACE[0].apiGroups in body should have at least 1 items"
      - "PLACE[0].resources: Invalid value: 0: PLACE[0].resources in body should have at least 1 items"
      - "PLACE[0].names: Invalid value: 0: PLACE[0].names in body should have at least 1 items"
      - "PLACE[0].fields: Invalid value: 0: PLACE[0].fields in body should have at least 1 items"
  - at:
      - GitTarget spec.exclude
    accepted: [{apiGroups: {repeat: a, times: 32}, resources: {repeat: a, times: 32}, names: {repeat: a, times: 32}, fields: {repeat: /a, times: 32}}]
    refused: [{apiGroups: {repeat: a, times: 33}, resources: {repeat: a, times: 33}, names: {repeat: a, times: 33}, fields: {repeat: /a, times: 33}}]
    says:
      - "PLACE[0].apiGroups: Too many: 33: must have at most 32 items"
      - "PLACE[0].resources: Too many: 33: must have at most 32 items"
      - "PLACE[0].names: Too many: 33: must have at most 32 items"
      - "PLACE[0].fields: Too many: 33: must have at most 32 items"
  - at:
      - GitTarget spec.exclude
    accepted: [{apiGroups: [{text: a, times: 253}], resources: [{text: a, times: 253}], names: [{text: a, times: 253}], fields: [{text: /a, times: 256}]}]
    refused: [{apiGroups: [{text: a, times: 254}], resources: [{text: a, times: 254}], names: [{text: a, times: 254}], fields: [{text: /a, times: 257}]}]
    says:
      - "PLACE[0].apiGroups[0]: Too long: may not be more than 253 bytes"
      - "PLACE[0].resources[0]: Too long: may not be more than 253 bytes"
      - "PLACE[0].names[0]: Too long: may not be more than 253 bytes"
      - "PLACE[0].fields[0]: Too long: may not be more than 512 bytes"
  - at:
      - GitTarget spec.exclude
    accepted: [{apiGroups: ["*.io"], resources: ["*"], names: ["a:*"], fields: ["/a/0/b~1*"]}]
    refused: [{apiGroups: [apps/v1], resources: [Pod], names: ["^a"], fields: [a.b, /kind, /a/0]}]
    says:
      - "PLACE[0].apiGroups[0]: Invalid value: \"apps/v1\": use a lowercase group without a version, such as apps"
      - "PLACE[0].resources[0]: Invalid value: \"Pod\": use a lowercase plural without a group, such as deployments"
      - "PLACE[0].names[0]: Invalid value: \"^a\": use a name without a namespace, with * as the only wildcard"
      - "PLACE[0].fields[0]: Invalid value: \"a.b\": use a JSON pointer such as /spec/replicas, with ~1 for / and ~0 for ~ in a key"
      - "PLACE[0].fields[1]: Invalid value: \"/kind\": it identifies the object, so omit fields to exclude the object"
      - "PLACE[0].fields[2]: Invalid value: \"/a/0\": name the list or a field of the item; for a numeric key, append *"
  - at:
      - GitTarget spec.onRefusal
    accepted: Reapply
    refused: Retry
    says:
      - "PLACE: Unsupported value: \"Retry\": supported values: \"Ignore\", \"Reapply\""
  - at:
      - GitTarget spec
    accepted: {gitBranchRef: {name: branch, namespace: elsewhere}, kubeProviderRef: {name: cluster, namespace: elsewhere}, path: apps, commit: {window: {idleTimeout: "1s", maxDuration: "1m"}}, allowedCommitRequests: [{consumerNamespaces: {from: Same}}, {sourceNamespaces: [a]}], placement: {byType: {v1/configmaps: a.yaml}}, prune: {mode: Never}, onRefusal: Ignore, encryption: {provider: sops, secretRef: {name: keys}, age: {recipients: {publicKeys: [age1]}}}}
    refused: {gitBranchRef: {name: branch, namespace: elsewhere}, kubeProviderRef: {name: cluster, namespace: elsewhere}, path: apps, commit: {window: {idleTimeout: "1s", maxDuration: "1m"}}, allowedCommitRequests: [{consumerNamespaces: {from: Same}}, {sourceNamespaces: [a]}], placement: {byType: {v1/configmaps: a.yaml}}, prune: {mode: Never}, onRefusal: Reapply, encryption: {provider: sops, secretRef: {name: keys}, age: {recipients: {publicKeys: [age1]}}}}
    says:
      - "PLACE.onRefusal: Invalid value: onRefusal: Reapply needs applierClaimRef: without a claim nothing can be asked to reapply"
  - at:
      - GitTarget spec.placement.byType
    accepted: {map: "v1/k%", times: 256}
    refused: {map: "v1/k%", times: 257}
    says:
      - "PLACE: Too many: 257: must have at most 256 items"
  - at:
      - GitTarget spec.encryption.provider
    accepted: sops
    refused: vault
    says:
      - "PLACE: Unsupported value: \"vault\": supported values: \"sops\""
  - at:
      - GitTarget spec.encryption.age.recipients.publicKeys
    accepted: {list: "age1%", times: 64}
    refused: {list: "age1%", times: 65}
    says:
      - "PLACE: Too many: 65: must have at most 64 items"
  - at:
      - GitTarget spec.encryption.age.recipients.publicKeys
    accepted: [age1]
    refused: [""]
    says:
      - "PLACE[0]: Invalid value: \"\": PLACE[0] in body should be at least 1 chars long"
  - at:
      - GitTarget spec.encryption.age.recipients.publicKeys
    accepted: [{text: a, times: 4096}]
    refused: [{text: a, times: 4097}]
    says:
      - "PLACE[0]: Too long: may not be more than 4096 bytes"

  # WatchRule and ClusterWatchRule.
  - at:
      - WatchRule spec.rules
      - ClusterWatchRule spec.rules
    accepted: [{resources: [a]}]
    refused: []
    says:
      - "PLACE: Invalid value: 0: PLACE in body should have at least 1 items"
  - at:
      - WatchRule spec.rules
      - ClusterWatchRule spec.rules
    accepted: {repeat: {resources: [a]}, times: 64}
    refused: {repeat: {resources: [a]}, times: 65}
    says:
      - "PLACE: Too many: 65: must have at most 64 items"
  - at:
      - WatchRule spec.rules[0].resources
      - ClusterWatchRule spec.rules[0].resources
    accepted: ["*"]
    refused: []
    says:
      - "PLACE: Invalid value: 0: PLACE in body should have at least 1 items"
  - at:
      - WatchRule spec.rules[0].resources
      - ClusterWatchRule spec.rules[0].resources
    accepted: {list: "a%", times: 64}
    refused: {list: "a%", times: 65}
    says:
      - "PLACE: Too many: 65: must have at most 64 items"
  - at:
      - WatchRule spec.rules[0].resources
      - ClusterWatchRule spec.rules[0].resources
    accepted: [a]
    refused: [""]
    says:
      - "PLACE[0]: Invalid value: \"\": PLACE[0] in body should be at least 1 chars long"
  - at:
      - WatchRule spec.rules[0].resources
      - ClusterWatchRule spec.rules[0].resources
    accepted: [{text: a, times: 63}]
    refused: [{text: a, times: 64}]
    says:
      - "PLACE[0]: Too long: may not be more than 63 bytes"
  - at:
      - WatchRule spec.rules[0].resources
      - ClusterWatchRule spec.rules[0].resources
    accepted: [deployments]
    refused: [deployments/scale]
    says:
      - "PLACE[0]: Invalid value: \"deployments/scale\": subresources cannot be watched: name the resource itself"
  - at:
      - WatchRule spec.rules[0].apiGroups
      - ClusterWatchRule spec.rules[0].apiGroups
    accepted: {list: "a%", times: 64}
    refused: {list: "a%", times: 65}
    says:
      - "PLACE: Too many: 65: must have at most 64 items"
  - at:
      - WatchRule spec.rules[0].apiGroups
      - ClusterWatchRule spec.rules[0].apiGroups
    accepted: [{text: a, times: 253}]
    refused: [{text: a, times: 254}]
    says:
      - "PLACE[0]: Too long: may not be more than 253 bytes"
  - at:
      - WatchRule spec.rules[0].apiVersions
      - ClusterWatchRule spec.rules[0].apiVersions
    accepted: {list: "v%", times: 64}
    refused: {list: "v%", times: 65}
    says:
      - "PLACE: Too many: 65: must have at most 64 items"
  - at:
      - WatchRule spec.rules[0].apiVersions
      - ClusterWatchRule spec.rules[0].apiVersions
    accepted: [{text: a, times: 63}]
    refused: [{text: a, times: 64}]
    says:
      - "PLACE[0]: Too long: may not be more than 63 bytes"
  - at:
      - WatchRule spec.rules[0].sourceNamespace
    accepted: "*"
    refused: ""
    says:
      - "PLACE: Invalid value: \"\": not a namespace name: lower-case letters, digits and inner dashes, or * alone"
  - at:
      - WatchRule spec.rules[0].sourceNamespace
    accepted: {text: a, times: 63}
    refused: {text: a, times: 64}
    says:
      - "PLACE: Too long: may not be more than 63 bytes"
  - at:
      - WatchRule spec.rules[0].sourceNamespace
    accepted: team-a
    refused: "Team A"
    says:
      - "PLACE: Invalid value: \"Team A\": not a namespace name: lower-case letters, digits and inner dashes, or * alone"
  - at:
      - WatchRule spec.rules[0].objectSelector
      - ClusterWatchRule spec.rules[0].objectSelector
    accepted: {matchLabels: {map: "k%", times: 64}}
    refused: {matchLabels: {map: "k%", times: 65}}
    says:
      - "PLACE.matchLabels: Too many: 65: must have at most 64 items"
  - at:
      - WatchRule spec.rules[0].objectSelector
      - ClusterWatchRule spec.rules[0].objectSelector
    accepted: {matchExpressions: {repeat: {key: a, operator: Anything}, times: 64}}
    refused: {matchExpressions: {repeat: {key: a, operator: Anything}, times: 65}}
    says:
      - "PLACE.matchExpressions: Too many: 65: must have at most 64 items"
  - at:
      - WatchRule spec.rules[0].objectSelector
      - ClusterWatchRule spec.rules[0].objectSelector
    accepted: {matchExpressions: [{key: a, operator: In, values: {list: "v%", times: 256}}]}
    refused: {matchExpressions: [{key: a, operator: In, values: {list: "v%", times: 257}}]}
    says:
      - "PLACE.matchExpressions[0].values: Too many: 257: must have at most 256 items"
  - at:
      - WatchRule spec.rules[0].objectSelector
      - ClusterWatchRule spec.rules[0].objectSelector
    accepted: {}
    refused: {matchExpressions: [{operator: Exists}]}
    says:
      - "PLACE.matchExpressions[0].key: Required value"
  - at:
      - WatchRule spec.rules[0].objectSelector
      - ClusterWatchRule spec.rules[0].objectSelector
    accepted: {}
    refused: {matchExpressions: [{key: a}]}
    says:
      - "PLACE.matchExpressions[0].operator: Required value"

  # GitReceiver.
  - at:
      - GitReceiver spec.type
    accepted: generic-hmac
    refused: bitbucket
    says:
      - "PLACE: Unsupported value: \"bitbucket\": supported values: \"github\", \"gitlab\", \"gitea\", \"bitbucket-cloud\", \"bitbucket-data-center\", \"azure-devops\", \"generic-hmac\""

  # FluxClaim and ArgoCDClaim.
  - at:
      - FluxClaim spec.kubeProviderRef
    before: {name: a}
    accepted: {name: a}
    refused: {name: a, namespace: b}
    says:
      - "PLACE: Invalid value: kubeProviderRef is immutable: delete this object and create a new one"
  - at:
      - FluxClaim spec.kustomizationRef
    before: {name: a}
    accepted: {name: a}
    refused: {name: a, namespace: b}
    says:
      - "PLACE: Invalid value: kustomizationRef is immutable: delete this object and create a new one"
  - at:
      - ArgoCDClaim spec.kubeProviderRef
    before: {name: a}
    accepted: {name: a}
    refused: {name: a, namespace: b}
    says:
      - "PLACE: Invalid value: kubeProviderRef is immutable: delete this object and create a new one"
  - at:
      - ArgoCDClaim spec.applicationRef
    before: {name: a}
    accepted: {name: a}
    refused: {name: a, namespace: b}
    says:
      - "PLACE: Invalid value: applicationRef is immutable: delete this object and create a new one"
  - at:
      - FluxClaim spec.catchUpAfter
      - ArgoCDClaim spec.catchUpAfter
    accepted: "0m"
    refused: "9.9s"
    says:
      - "PLACE: Invalid value: \"9.9s\": must be 0s, or from 10s to 24h"
  - at:
      - FluxClaim spec.catchUpAfter
      - ArgoCDClaim spec.catchUpAfter
    accepted: "24h"
    refused: "24h0m1s"
    says:
      - "PLACE: Invalid value: \"24h0m1s\": must be 0s, or from 10s to 24h"

  # CommitRequest.
  - at:
      - CommitRequest spec
    before: {gitTargetRef: {name: target, namespace: elsewhere}, message: "Save it", window: {attach: Next, attachTimeout: "1s", idleTimeout: "1s", maxDuration: "1s"}}
    accepted: UNCHANGED
    refused: {gitTargetRef: {name: target, namespace: elsewhere}, message: "Save it", window: {attach: Next, attachTimeout: "1s", idleTimeout: "1s", maxDuration: "1s"}, catchUp: AfterPush}
    says:
      - "PLACE: Invalid value: spec is immutable: create a new CommitRequest for each save"
  - at:
      - CommitRequest spec.message
    accepted: "fix: a\n\nb {{.Author}}"
    refused: ""
    says:
      - "PLACE: Invalid value: \"\": PLACE in body should be at least 1 chars long"
      - "PLACE: Invalid value: \"\": message must contain more than whitespace"
  - at:
      - CommitRequest spec.message
    accepted: {text: "é", times: 1024}
    refused: {text: "é", times: 1025}
    says:
      - "PLACE: Too long: may not be more than 1024 bytes"
  - at:
      - CommitRequest spec.message
    accepted: " a "
    refused: "a\tb"
    says:
      - "PLACE: Invalid value: \"a\\tb\": message must not contain control characters except newline"
  - at:
      - CommitRequest spec.message
    accepted: a
    refused: "a\rb"
    says:
      - "PLACE: Invalid value: \"a\\rb\": message must not contain control characters except newline"
  - at:
      - CommitRequest spec.message
    accepted: a
    refused: "a\u007f"
    says:
      - "PLACE: Invalid value: \"a\\x7f\": message must not contain control characters except newline"
  - at:
      - CommitRequest spec.message
    accepted: "\u2003a"
    refused: "\u00a0\u2003\n "
    says:
      - "PLACE: Invalid value: \"\\u00a0\\u2003\\n \": message must contain more than whitespace"
  - at:
      - CommitRequest spec.window.attach
    accepted: CurrentOrNext
    refused: Last
    says:
      - "PLACE: Unsupported value: \"Last\": supported values: \"CurrentOrNext\", \"Next\""
  - at:
      - CommitRequest spec.window
    accepted: {attach: CurrentOrNext, attachTimeout: "0s"}
    refused: {attach: Next, attachTimeout: "0s"}
    says:
      - "PLACE.attachTimeout: Invalid value: attach: Next waits for a window that does not exist yet, so attachTimeout has to be positive"
  - at:
      - CommitRequest spec.window
    accepted: {idleTimeout: "1s", maxDuration: "10s"}
    refused: {idleTimeout: "3s"}
    says:
      - "PLACE.idleTimeout: Invalid value: idleTimeout may not exceed maxDuration"
  - at:
      - CommitRequest spec.window
    accepted: {attachTimeout: "5m"}
    refused: {attachTimeout: "5m1s"}
    says:
      - "PLACE.attachTimeout: Invalid value: \"5m1s\": must be at most 5m"
  - at:
      - CommitRequest spec.window
    accepted: {idleTimeout: "5m", maxDuration: "5m"}
    refused: {idleTimeout: "6m", maxDuration: "6m"}
    says:
      - "PLACE.idleTimeout: Invalid value: \"6m\": must be at most 5m"
      - "PLACE.maxDuration: Invalid value: \"6m\": must be at most 5m"
  - at:
      - CommitRequest spec.whenNothingToCommit
    accepted: CommitEmpty
    refused: Fail
    says:
      - "PLACE: Unsupported value: \"Fail\": supported values: \"Resolve\", \"CommitEmpty\""
  - at:
      - CommitRequest spec
    accepted: {gitTargetRef: {name: a}, whenNothingToCommit: Resolve}
    refused: {gitTargetRef: {name: a}, whenNothingToCommit: CommitEmpty}
    says:
      - "PLACE.whenNothingToCommit: Invalid value: whenNothingToCommit: CommitEmpty needs a message to record"
  - at:
      - CommitRequest spec.whenReleaseFailed
    accepted: Retry
    refused: Fail
    says:
      - "PLACE: Unsupported value: \"Fail\": supported values: \"Wait\", \"Retry\""
  - at:
      - CommitRequest spec.catchUp
    accepted: AfterPush
    refused: Now
    says:
      - "PLACE: Unsupported value: \"Now\": supported values: \"AsDefinedOnClaim\", \"AfterPush\""
  - at:
      - GitProvider spec.pullRequests
    accepted: {apiURL: "https://git.example.org/a@b"}
    refused: {apiURL: "https://me:token@git.example.org"}
    says:
      - "PLACE.apiURL: Invalid value: must not contain a user or password: use spec.pullRequests.secretRef"
  - at:
      - GitTarget spec.helm.values
    accepted: Edit
    refused: Always
    says:
      - "PLACE: Unsupported value: \"Always\": supported values: \"Ignore\", \"Edit\""
  - at:
      - GitTarget spec.helm.sideEffects
    accepted: Allow
    refused: Always
    says:
      - "PLACE: Unsupported value: \"Always\": supported values: \"Refuse\", \"SameNamespace\", \"Allow\""
  - at:
      - GitTarget spec.helm
    accepted: {}
    refused: {sideEffects: Allow}
    says:
      - "PLACE: Invalid value: sideEffects, secretRef and releases need values: Edit"
  - at:
      - GitTarget spec.helm.releases[0]
    accepted: {name: a, namespace: a, chart: a}
    refused: {name: a, namespace: a, chart: a, version: "1"}
    says:
      - "PLACE: Invalid value: set both repository and version, or neither for a chart in Git"
  - at:
      - GitTarget spec.helm.releases[0].name
      - GitTarget spec.helm.releases[0].namespace
      - GitTarget spec.helm.releases[0].chart
    accepted: a
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitTarget spec.helm.releases[0].chart
      - GitTarget spec.helm.releases[0].version
      - GitTarget spec.helm.releases[0].valuesFiles[0]
    accepted: a
    refused: ""
    says:
      - "PLACE: Invalid value: \"\": PLACE in body should be at least 1 chars long"
  - at:
      - GitTarget spec.helm.releases[0].name
    accepted: {text: a, times: 53}
    refused: {text: a, times: 54}
    says:
      - "PLACE: Too long: may not be more than 53 bytes"
  - at:
      - GitTarget spec.helm.releases[0].namespace
    accepted: {text: a, times: 63}
    refused: {text: a, times: 64}
    says:
      - "PLACE: Too long: may not be more than 63 bytes"
  - at:
      - GitTarget spec.helm.releases[0].chart
      - GitTarget spec.helm.releases[0].valuesFiles[0]
    accepted: {text: a, times: 4096}
    refused: {text: a, times: 4097}
    says:
      - "PLACE: Too long: may not be more than 4096 bytes"
  - at:
      - GitTarget spec.helm.releases[0].version
    accepted: {text: a, times: 128}
    refused: {text: a, times: 129}
    says:
      - "PLACE: Too long: may not be more than 128 bytes"
  - at:
      - GitTarget spec.helm.releases[0].repository
    accepted: {text: "oci://ab", times: 256}
    refused: {text: "oci://ab", times: 257}
    says:
      - "PLACE: Too long: may not be more than 2048 bytes"
  - at:
      - GitTarget spec.helm.releases[0].name
    accepted: "a.b"
    refused: "a/b"
    says:
      - "PLACE: Invalid value: \"a/b\": PLACE in body should match '^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$'"
  - at:
      - GitTarget spec.helm.releases[0].namespace
    accepted: "a-b"
    refused: "a.b"
    says:
      - "PLACE: Invalid value: \"a.b\": PLACE in body should match '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'"
  - at:
      - GitTarget spec.helm.releases[0].repository
    accepted: "https://a/b"
    refused: "https://me@a"
    says:
      - "PLACE: Invalid value: \"https://me@a\": PLACE in body should match '^(https?|oci)://[^@?#\\s]+$'"
  - at:
      - GitTarget spec.helm.releases[0].valuesFiles
    accepted: {list: a%, times: 32}
    refused: {list: a%, times: 33}
    says:
      - "PLACE: Too many: 33: must have at most 32 items"
  - at:
      - GitTarget spec.helm.releases
    accepted: {repeat: {name: a, namespace: a, chart: a}, times: 256}
    refused: {repeat: {name: a, namespace: a, chart: a}, times: 257}
    says:
      - "PLACE: Too many: 257: must have at most 256 items"
  - at:
      - GitTarget spec.capture
    object: GitTargetWithAppliers
    accepted: Edits
    refused: Everything
    says:
      - "spec.appliers: Invalid value: appliers needs capture: Edits"
  - at:
      - GitTarget spec.prune.mode
    object: GitTargetWithAppliers
    accepted: Never
    refused: Always
    says:
      - "spec.appliers: Invalid value: appliers excludes applierClaimRef, appliedBy, serializeNamespace and prune.mode: Always; give the application that needs one a target of its own"
  - at:
      - GitTarget spec.capture
    object: GitTargetWithKeepLive
    accepted: Edits
    refused: Everything
    says:
      - "spec.keepLive: Invalid value: keepLive needs capture: Edits"
  - at:
      - GitTarget spec.capture
    object: GitTargetWithCleanup
    accepted: Edits
    refused: Everything
    says:
      - "spec.overrides: Invalid value: overrides.cleanup: Auto needs capture: Edits"
  - at:
      - GitTarget spec.appliers.routes
    object: GitTargetWithAppliers
    accepted: Basic
    refused: Some
    says:
      - "PLACE: Unsupported value: \"Some\": supported values: \"Basic\", \"All\""
  - at:
      - GitTarget spec.overrides.cleanup
    object: GitTargetWithCleanup
    accepted: Never
    refused: Always
    says:
      - "PLACE: Unsupported value: \"Always\": supported values: \"Never\", \"Auto\""
  - at:
      - GitTarget spec.applierClaimRef
    object: GitTargetWithKeepLive
    accepted: ABSENT
    refused: {kind: FluxClaim, name: claim}
    says:
      - "spec.keepLive: Invalid value: keepLive excludes applierClaimRef, which holds the applier already, and appliedBy: None"
  - at:
      - GitTarget spec.keepLive.timeout
    object: GitTargetWithKeepLive
    accepted: "24h"
    refused: "24h1m"
    says:
      - "PLACE: Invalid value: \"24h1m\": must be at most 24h"
  - at:
      - GitTarget spec.keepLive.timeout
    object: GitTargetWithKeepLive
    accepted: "0s"
    refused: "1"
    says:
      - "PLACE: Invalid value: \"1\": PLACE in body should match '^([0-9]+(\\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'"
  - at:
      - GitTarget spec.keepLive.timeout
    object: GitTargetWithKeepLive
    accepted: "2m"
    refused: {text: "1s", times: 33}
    says:
      - "PLACE: Too long: may not be more than 64 bytes"
  - at:
      - GitTarget spec.appliers.cluster
    object: GitTargetWithAppliers
    accepted: UNCHANGED
    refused: ABSENT
    says:
      - "spec.appliers: Invalid value: kubeProviderRef needs cluster, which says how the appliers name the source cluster"
  - at:
      - GitTarget spec.appliers.roots
      - GitTarget spec.appliers.kubeProviderRef.name
    object: GitTargetWithAppliers
    accepted: UNCHANGED
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitTarget spec.clusterName
      - GitTarget spec.appliers.watch.namespaces[0]
    object: GitTargetWithAppliers
    accepted: {text: a, times: 63}
    refused: {text: a, times: 64}
    says:
      - "PLACE: Too long: may not be more than 63 bytes"
  - at:
      - GitTarget spec.clusterName
      - GitTarget spec.appliers.watch.namespaces[0]
    object: GitTargetWithAppliers
    accepted: a-b
    refused: A
    says:
      - "PLACE: Invalid value: \"A\": PLACE in body should match '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'"
  - at:
      - GitTarget spec.appliers.watch.namespaces
      - GitTarget spec.appliers.sharedWith
      - GitTarget spec.appliers.separateBranches
      - GitTarget spec.appliers.promotedBranches
    object: GitTargetWithAppliers
    accepted: {list: a%, times: 256}
    refused: {list: a%, times: 257}
    says:
      - "PLACE: Too many: 257: must have at most 256 items"
  - at:
      - GitTarget spec.appliers.roots
      - GitTarget spec.appliers.watch.namespaces
      - GitTarget spec.appliers.cluster
    object: GitTargetWithAppliers
    accepted: UNCHANGED
    refused: []
    says:
      - "PLACE: Invalid value: 0: PLACE in body should have at least 1 items"
  - at:
      - GitTarget spec.appliers.roots
    object: GitTargetWithAppliers
    accepted: {list: a/a%, times: 1000}
    refused: {list: a/a%, times: 1001}
    says:
      - "PLACE: Too many: 1001: must have at most 1000 items"
  - at:
      - GitTarget spec.appliers.cluster
    object: GitTargetWithAppliers
    accepted: {list: a%, times: 16}
    refused: {list: a%, times: 17}
    says:
      - "PLACE: Too many: 17: must have at most 16 items"
  - at:
      - GitTarget spec.appliers.roots[0]
    object: GitTargetWithAppliers
    accepted: "a/*"
    refused: a
    says:
      - "PLACE: Invalid value: \"a\": PLACE in body should match '^[-a-z0-9*]+/[-a-z0-9.*]+$'"
  - at:
      - GitTarget spec.appliers.roots[0]
    object: GitTargetWithAppliers
    accepted: UNCHANGED
    refused: {text: a, times: 318}
    says:
      - "PLACE: Too long: may not be more than 317 bytes"
  - at:
      - GitTarget spec.appliers.cluster[0]
      - GitTarget spec.appliers.sharedWith[0]
      - GitTarget spec.appliers.separateBranches[0]
      - GitTarget spec.appliers.promotedBranches[0]
      - GitTarget spec.appliers.kubeProviderRef.name
      - GitTarget spec.appliers.kubeProviderRef.namespace
    object: GitTargetWithAppliers
    accepted: a
    refused: ""
    says:
      - "PLACE: Invalid value: \"\": PLACE in body should be at least 1 chars long"
  - at:
      - GitTarget spec.appliers.separateBranches[0]
      - GitTarget spec.appliers.promotedBranches[0]
    object: GitTargetWithAppliers
    accepted: {text: a, times: 255}
    refused: {text: a, times: 256}
    says:
      - "PLACE: Too long: may not be more than 255 bytes"
  - at:
      - GitTarget spec.commit.emailDomain
    object: GitTargetWithAppliers
    accepted: example.com
    refused: a@example.com
    says:
      - "PLACE: Invalid value: \"a@example.com\": PLACE in body should match '^([a-z0-9-]+\\.)+[a-z]{2,}$'"
  - at:
      - GitTarget spec.commit.emailDomain
    object: GitTargetWithAppliers
    accepted: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa.com
    refused: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa.com
    says:
      - "PLACE: Too long: may not be more than 128 bytes"
  - at:
      - GitTarget spec.appliers.generatedFiles
    object: GitTargetWithAppliers
    accepted: {repeat: {path: a, source: b}, times: 1000}
    refused: {repeat: {path: a, source: b}, times: 1001}
    says:
      - "PLACE: Too many: 1001: must have at most 1000 items"
  - at:
      - GitTarget spec.appliers.generatedFiles[0].path
      - GitTarget spec.appliers.generatedFiles[0].source
    object: GitTargetWithAppliers
    accepted: UNCHANGED
    refused: ABSENT
    says:
      - "PLACE: Required value"
  - at:
      - GitTarget spec.appliers.generatedFiles[0].path
      - GitTarget spec.appliers.generatedFiles[0].source
    object: GitTargetWithAppliers
    accepted: .github/a.yaml
    refused: a/../b
    says:
      - "PLACE: Invalid value: \"a/../b\": PLACE in body should match '^(\\.?[^/.\\\\\\x00-\\x1f][^/\\\\\\x00-\\x1f]*/)*\\.?[^/.\\\\\\x00-\\x1f][^/\\\\\\x00-\\x1f]*$'"
  - at:
      - GitTarget spec.appliers.sharedWith[0]
      - GitTarget spec.appliers.generatedFiles[0].path
      - GitTarget spec.appliers.generatedFiles[0].source
    object: GitTargetWithAppliers
    accepted: {text: a, times: 1024}
    refused: {text: a, times: 1025}
    says:
      - "PLACE: Too long: may not be more than 1024 bytes"
  - at:
      - GitTarget spec.appliers.cluster[0]
    object: GitTargetWithAppliers
    accepted: {text: a, times: 2048}
    refused: {text: a, times: 2049}
    says:
      - "PLACE: Too long: may not be more than 2048 bytes"
  - at:
      - GitTarget spec.appliers.kubeProviderRef.name
    object: GitTargetWithAppliers
    accepted: {text: a, times: 253}
    refused: {text: a, times: 254}
    says:
      - "PLACE: Too long: may not be more than 253 bytes"
  - at:
      - GitTarget spec.appliers.kubeProviderRef.namespace
    object: GitTargetWithAppliers
    accepted: {text: a, times: 63}
    refused: {text: a, times: 64}
    says:
      - "PLACE: Too long: may not be more than 63 bytes"
