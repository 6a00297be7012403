a hard-coded field beside one with a value:
  edit: {web/spec/revisionHistoryLimit: 7, web/spec/replicas: 3}
  changes: {apps/values.yaml: ["+replicaCount: 3"]}
  refused: [helm-no-value, templates/deployment.yaml, revisionHistoryLimit]

a schema violation:
  edit: {web/spec/replicas: 11}
  refused: [helm-render-failed]

a new template expression:
  edit: {web/spec/template/metadata/annotations: {note: "{{ .Values.password }}"}}
  refused: [helm-unsupported-edit]

a missing program:
  more_flags: --helm-program ./missing
  edit: &scale {web/spec/replicas: 3}
  refused: [helm-render-failed, ./missing]

a dependency that plan would have to download:
  later_files:
    charts/web/Chart.yaml: |
      {apiVersion: v2, name: web, version: 1.0.0, dependencies: [{name: db, version: 1.0.0, repository: "SERVER"}]}
  edit: *scale
  refused: [helm-chart-unavailable, helm dependency build]

a template that fails:
  later_files: {charts/web/templates/broken.yaml: '{{ fail "out of order" }}'}
  edit: *scale
  refused: [helm-render-failed]
  says: [out of order]

a link out of the chart:
  links: {charts/web/linked.yaml: ../../apps/values.yaml}
  edit: *scale
  refused: [helm-chart-unavailable, linked.yaml]
