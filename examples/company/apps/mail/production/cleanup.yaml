apiVersion: batch/v1
kind: CronJob
metadata:
  name: cleanup
spec:
  schedule: 0 3 1 1 *
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: cleanup
              image: example.com/cleanup:1.0
