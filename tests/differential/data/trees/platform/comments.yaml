

# A head comment, then a blank line.

# Another.
kind: Thing	# a tab before this
metadata:
# at column zero, inside
  name: NAME
      # oddly indented
  labels:

    # alone in its paragraph

    team: TEAM
    #commented: out
    n: "NUMBER"
  # behind the labels
spec:   
  list:
  # before the first
  - a   
  # before b
  - b # on b

  # before c
  - c
  # behind the list
  empty:
    # only a comment
  map:
    # above
    k: v # on
    # below
# foot

# really the end
