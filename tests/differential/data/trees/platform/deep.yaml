a:
 b:
  c:
   d:
   - e:
     - f:
       - g: NAME
         h:
          i: NUMBER
       -    j: odd
            k: columns
     - l
    # strange place
   m: TEAM
 n: |
  one column
o:
        p: eight
        q:
        - r
