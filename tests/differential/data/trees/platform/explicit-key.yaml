kind: Odd
metadata: {name: NAME}
data:
  ? explicit
  : value
  other: TEAM
