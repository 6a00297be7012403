one of two workloads:
  files: &two {apps/values.yaml: "worker: true\n"}
  edit: &one {web/CONTAINER/image: "example.com/web:v2"}
  refused: [helm-side-effects, worker, image.tag]

both workloads:
  files: *two
  edit: {web/CONTAINER/image: "example.com/web:v2", worker/CONTAINER/image: "example.com/web:v2"}
  values: [image]

side effects are allowed:
  files: *two
  more_flags: --helm-side-effects
  edit: *one
  changes: {apps/values.yaml: ["+image:", "+tag: v2"]}
  says: ['"worker"']
