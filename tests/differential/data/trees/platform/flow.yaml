{
  "apiVersion": "v1",
  "kind": "ConfigMap",
  "metadata": {"name": "NAME", "labels": {"team": "TEAM", "n": "NUMBER"}},
  "data": {
    "a": "b",
    "list": "[1, 2]",
    "long": "one\ntwo\n"
  },
  "items": [
    {"name": "x", "value": 1},
    {"name": "y", "value": 2.50}
  ],
  "empty": {}, "none": []
}
