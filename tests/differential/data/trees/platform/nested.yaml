- name: NAME
  tasks:
  - name: one
    when: [a, b]
    with:
    - - x
      - y
    - - z
  - name: two
    shell: |
      echo TEAM
      echo NUMBER
- name: other
  vars: {n: NUMBER}
