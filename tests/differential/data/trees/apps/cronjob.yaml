apiVersion: batch/v1
kind: CronJob
metadata:
  name: NAME-report
  namespace: TEAM
spec:
  schedule: "*/NUMBER * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: report
            image: registry.example.com/shop/report@sha256:0123456789abcdef
            command: ["/bin/sh", "-c"]
            args:
            - >-
              report --from "$(date -d yesterday +%F)"
              --to s3://reports/NAME
            env:
            - {name: TEAM, value: "TEAM"}
            - {name: LIMIT, value: "1_000"}
