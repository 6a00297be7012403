# Every field of a CommitRequest. The time at which it may be deleted is set by the creator here.
apiVersion: configbutler.ai/v1alpha3
kind: CommitRequest
metadata:
  name: vineyard-save
  namespace: orchard
  annotations:
    configbutler.ai/delete-after: "2031-05-04T10:00:00Z"
spec:
  gitTargetRef:
    name: vineyard
    namespace: orchard
  message: |
    Train the vines along the south wall

    They get more sun there.
  window:
    attach: Next
    attachTimeout: 20s
    idleTimeout: 1s
    maxDuration: 10s
  whenNothingToCommit: CommitEmpty
  catchUp: AfterPush
  whenReleaseFailed: Retry
