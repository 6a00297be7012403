%YAML 1.1
---
# first
a: NAME
b:
- NUMBER
...
# between
--- # a remark at the separator
a: TEAM
c: {}
...
---
--- 
d: last
