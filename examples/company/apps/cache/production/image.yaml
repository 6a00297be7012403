# The pipeline sets this tag.
image:
  tag: "1.1"
