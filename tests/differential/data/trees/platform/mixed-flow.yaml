kind: Settings
metadata: {name: NAME, labels: {
    team: TEAM,   # ours
    n: "NUMBER",
  }}
matrix:
  - [1, 2, 3]
  - [ 4,
      5,  # five
      6 ]
  - {a: [x, {b: c}], d: "e"}
  - - - deep
    - flat
hosts: [
  one.example.com,
  two.example.com,
]
set: {alone, other: }
