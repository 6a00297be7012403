lookups, random values, the time and hooks:
  later_files:
    charts/web/templates/changing.yaml: |
      {{- if or .Release.IsUpgrade (lookup "v1" "Secret" "shop" "login") }}{{ fail "needs the old password" }}{{ end }}
      apiVersion: v1
      kind: Secret
      metadata: {name: login}
      stringData: {given: {{ .Values.password }}, random: {{ randAlpha 20 }}, second: "{{ now | unixEpoch }}"}
      ---
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: migrate, annotations: {helm.sh/hook: pre-upgrade}}
      data: {replicas: "{{ .Values.replicaCount }}"}
  edit: &scale {web/spec/replicas: 3}
  changes: &scaled {apps/values.yaml: ["+replicaCount: 3"]}

a side effect on a Secret shows no value:
  later_files:
    charts/web/templates/secret.yaml: |
      apiVersion: v1
      kind: Secret
      metadata: {name: login}
      stringData: {url: "{{ .Values.password }}@{{ .Values.ingress.hostname }}"}
  edit: {public/spec/rules/0/host: shop.example.com}
  refused: [helm-side-effects, login]

capabilities:
  more_flags: --kube-version 1.31.2 --api-versions example.com/v1/Widget
  later_files:
    charts/web/templates/check.yaml: |
      {{- if ne .Capabilities.KubeVersion.Minor "31" }}{{ fail "wrong version" }}{{ end }}
      {{- if not (.Capabilities.APIVersions.Has "example.com/v1/Widget") }}{{ fail "no widgets" }}{{ end }}
  edit: *scale
  changes: *scaled

a remote reference in a schema:
  later_files: {charts/web/values.schema.json: '{"$ref": "SERVER/schema.json"}'}
  edit: *scale
  changes: *scaled
  says: [schema validation is skipped]

a remote meta-schema in a subchart:
  later_files: {charts/store/values.schema.json: '{"$schema": "SERVER/schema.json"}'}
  edit: *scale
  changes: *scaled
  says: [schema validation is skipped]

a template in a value is not replaced with its result:
  files:
    charts/web/templates/login.yaml: |
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: login}
      data: {banner: {{ tpl .Values.banner . | quote }}}
    apps/values.yaml: |
      site: web
      banner: "{{ .Values.site }}-a"
  edit: {login/data/banner: web-b}
  refused: [helm-unsupported-edit]

a rendered null limit is zero, and no removal:
  files:
    charts/web/templates/quota.yaml: |
      apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: quota}
      spec:
        resources:
          limits:
            storage: {{ .Values.storage }}
            other: 1Gi
    apps/values.yaml: |
      storage: 2Gi
  edit: {quota/spec/resources/limits/storage: null}
  refused: [helm-no-value]
