kind: ConfigMap
metadata:
  name: NAME
data:
  keep: |+
    text

    more


  strip: |-
      six columns
        deeper
      back
  indicated: |2
      starts with spaces
    then not
  folded: >
    one
    two

      verbatim
      lines

    three
  folded-keep: >+
    end

  header: | # with a remark
    body
  tabs: "a\tb"
  list:
  - |
    in a list
  - >-
    folded in
    a list
  -
    name: below the dash
    value: |-
        NUMBER
last: TEAM
