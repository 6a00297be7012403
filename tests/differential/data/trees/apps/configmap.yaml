apiVersion: v1
kind: ConfigMap
metadata:
  name: NAME
  namespace: TEAM
data:
  # Numbers and switches are text here.
  PORT: "8080"
  DEBUG: "no"
  TIMEOUT: '30'
  GREETING: Hello, TEAM
  RATE: "1e3"
  application.yaml: |
    server:
      port: 8080   # same as PORT
      hosts: [a, b]

    features:
      - search
      - NAME
  logback.xml: |-
    <configuration>
      <root level="INFO"/>
    </configuration>
  notes: >
    This text is folded
    over two lines

    and has a second paragraph
  motd: >-
    Welcome to
    NAME
