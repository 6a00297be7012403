kind: ConfigMap
metadata: {name: 'NAME', team: "TEAM"}
plain: this is
  folded over
  three lines
single: 'it''s
  folded too

  with a break'
double: "line one\
  \ and \u00e9 \"quoted\"
  two"
octal: 0644
truth: [yes, No, on, OFF, y, n, ~]
numbers: [1_000, 0x1F, 0b11, 1e3, .5, 12:30:45, 0o17, 08]
dates: [2024-01-01, 2001-12-14t21:59:43.10-05:00]
text: !!str 1.NUMBER
typed: !!int "3"
null1:
null2: ~
"quoted key": a
'single key': b
on: push
1: number key
1.5: float key
url: http://example.com:80/#fragment
