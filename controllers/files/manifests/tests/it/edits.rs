//! Examples of YAML edits: the original text, the desired value and the expected text.

#![allow(clippy::unwrap_used, reason = "helpers of a test fail the test")]

/// Edits the first document to have the value `wanted`.
fn edit(before: &str, wanted: &str) -> String {
    let wanted = yaml::values(wanted).unwrap().remove(0);
    yaml::edit(before, &[(0, &wanted)]).unwrap()
}

#[test]
fn items_that_move_take_their_comments_along() {
    let before = "\
containers:
  # the proxy goes first
  - name: proxy # envoy
    image: envoy:1

  # ours
  - name: app
    image: app:1 # pinned
";
    let wanted = "containers: [{name: app, image: app:2}, {name: log, image: log:1}, {name: proxy, image: envoy:1}]";
    assert_eq!(
        edit(before, wanted),
        "\
containers:

  # ours
  - name: app
    image: app:2 # pinned
  - name: log
    image: log:1
  # the proxy goes first
  - name: proxy # envoy
    image: envoy:1
"
    );
}

#[test]
fn comments_above_a_removed_item_survive_a_reorder() {
    let before = "\
ports:
  # first
  - name: a
  - name: b
  # about the third
  - name: c # goes with it
  - name: d
";
    assert_eq!(
        edit(before, "ports: [{name: d}, {name: b}]"),
        "\
ports:
  # first
  - name: d
  - name: b
  # about the third
"
    );
}

#[test]
fn a_renamed_item_keeps_its_comments() {
    let before =
        "c:\n- name: a # the one\n  image: x:1 # pinned\n  tty: true\n- name: b\n  image: y\n";
    assert_eq!(
        edit(
            before,
            "c: [{name: z1, image: 'x:1', tty: true}, {name: b, image: y1}]"
        ),
        "c:\n- name: z1 # the one\n  image: x:1 # pinned\n  tty: true\n- name: b\n  image: y1\n"
    );
}

#[test]
fn full_line_comments_survive_the_removal_of_their_key() {
    let before = "data:\n  # about a\n  a: 1 # gone with it\n  # about b\n  b: 2\n";
    assert_eq!(
        edit(before, "data: {b: 3}"),
        "data:\n  # about a\n  # about b\n  b: 3\n"
    );
    assert_eq!(edit(before, "data: {}"), "data:\n  # about a\n  {}\n");
}

#[test]
fn blocks_stay_blocks_and_folded_text_is_left_alone() {
    let before = "data:\n  a: >-\n    folded\n    text\n  b: |+ # keep\n    x\n\n  c: z\n";
    assert_eq!(
        edit(before, "data: {a: folded text, b: \"x\\n\\n\", c: q}"),
        before.replace("c: z", "c: q")
    );
    assert_eq!(
        edit(before, "data: {a: folded text, b: \"y\\nw\\n\", c: z}"),
        before.replace("|+ # keep\n    x\n\n", "| # keep\n    y\n    w\n")
    );
}

#[test]
fn new_lines_use_the_indentation_of_the_document() {
    let before = "metadata:\n    name: x\n    labels:\n        app: x\nspec:\n    list:\n    - a\n";
    assert_eq!(
        edit(
            before,
            "metadata: {name: x, namespace: ns, labels: {app: x, tier: w}, annotations: {k: v}}\nspec: {list: [a, b], more: [{k: [c]}]}\ndata: {z: 1}"
        ),
        "metadata:\n    name: x\n    namespace: ns\n    labels:\n        app: x\n        tier: w\n    annotations:\n        k: v\ndata:\n    z: 1\nspec:\n    list:\n    - a\n    - b\n    more:\n    - k:\n      - c\n"
    );
}

#[test]
fn new_lists_use_the_indentation_of_existing_lists() {
    let before = "metadata: {name: x}\nrules:\n    - verbs:\n          - get\n";
    assert_eq!(
        edit(
            before,
            "metadata: {name: x}\nrules: [{verbs: [get]}, {verbs: [list]}]"
        ),
        "metadata: {name: x}\nrules:\n    - verbs:\n          - get\n    - verbs:\n          - list\n"
    );
}

#[test]
fn quotes_are_kept_and_ambiguous_strings_are_quoted() {
    let before = "a: 'x'\nb: \"x\"\nc: x\nd: x\ne: x\nf: x\n";
    assert_eq!(
        edit(
            before,
            "{a: y1, b: z, c: 'on', d: '0777', e: '12:30', f: '2024-01-01'}"
        ),
        "a: 'y1'\nb: \"z\"\nc: \"on\"\nd: \"0777\"\ne: \"12:30\"\nf: \"2024-01-01\"\n"
    );
}

#[test]
fn blank_lines_stay() {
    let before = "\n\na: 1\n\n\nb:\n\n  c: 1\n\n  d:\n  - x\n\n  - y\n\ne: 1\n\n";
    assert_eq!(
        edit(before, "{a: 2, b: {c: 2, d: [x, z]}, e: 2}"),
        "\n\na: 2\n\n\nb:\n\n  c: 2\n\n  d:\n  - x\n\n  - z\n\ne: 2\n\n"
    );
}

#[test]
fn a_new_key_is_inserted_in_order_if_keys_are_sorted() {
    let sorted = "labels:\n  a: 1\n  # of c\n  c: 1\n";
    assert_eq!(
        edit(sorted, "labels: {a: 1, b: 1, c: 1, d: 1}"),
        "labels:\n  a: 1\n  b: 1\n  # of c\n  c: 1\n  d: 1\n"
    );
    let unsorted = "labels:\n  c: 1\n  a: 1\n";
    assert_eq!(
        edit(unsorted, "labels: {a: 1, b: 1, c: 1}"),
        "labels:\n  c: 1\n  a: 1\n  b: 1\n"
    );
}

#[test]
fn equal_values_keep_their_spelling() {
    let odd = "mode:   0644\n'a':    yes\nt: ~\nn: 1_000\nl: [ a ,b ]\ntext: \"x\\\n  y\"\n";
    assert_eq!(
        edit(
            odd,
            "{mode: 420, a: true, t: null, n: 1000, l: [a, b], text: xy}"
        ),
        odd
    );
}

#[test]
fn long_text_directives_and_tags_stay() {
    let long = "word ".repeat(60);
    let before = format!("%YAML 1.1\n---\na: {long}end\nb: !!str 1\nc: x\n");
    assert_eq!(
        edit(&before, &format!("{{a: {long}end, b: '1', c: {long}}}")),
        before.replace("c: x", &format!("c: {}", long.trim_end()))
    );
}

#[test]
fn a_block_scalar_at_eof_without_a_newline_keeps_its_value() {
    assert_eq!(
        edit("a: 1\nb: |\n  x", "{a: 1, b: x, c: 2}"),
        "a: 1\nb: |-\n  x\nc: 2\n"
    );
    assert_eq!(edit("b: |\n  x\nc: 2", "{b: \"x\\n\"}"), "b: |\n  x\n");
    assert_eq!(edit("a: 1\nb: |\n  x", "{a: 2, b: x}"), "a: 2\nb: |\n  x");
}

#[test]
fn a_comment_between_a_dash_and_its_item_stays() {
    assert_eq!(
        edit(
            "l:\n  -\n    # about it\n    a: 1\n    b: 2\n  - c: 3\n",
            "l: [{x: 1, w: {z: 2}}, {c: 3}]"
        ),
        "l:\n  -\n    # about it\n    w:\n      z: 2\n    x: 1\n  - c: 3\n"
    );
}

#[test]
fn a_document_that_is_a_list_is_edited_as_well() {
    let before = "# patches\n- op: add # first\n  path: /a\n- op: remove\n  path: /b\n";
    assert_eq!(
        edit(before, "[{op: remove, path: /c}]"),
        "# patches\n- op: remove\n  path: /c\n"
    );
    assert_eq!(edit(before, "[]"), "# patches\n[]\n");
}

#[test]
fn framing_and_line_endings_stay() {
    assert_eq!(
        edit("---\r\nl:\r\n- a # x\r\n...\r\n", "l: [a, b]"),
        "---\r\nl:\r\n- a # x\r\n- b\r\n...\r\n"
    );
    assert_eq!(
        edit("\u{feff}a: |\n  x", "a: \"x\\ny\""),
        "\u{feff}a: |-\n  x\n  y"
    );
}

#[test]
fn new_list_items_follow_the_flow_style_of_their_neighbours() {
    let before = "env:\n  - {name: A, value: \"1\"}   # first\nargs: []\n";
    assert_eq!(
        edit(
            before,
            r#"{"env":[{"name":"A","value":"1"},{"name":"B","value":"x"}],"args":[]}"#
        ),
        "env:\n  - {name: A, value: \"1\"}   # first\n  - {name: B, value: x}\nargs: []\n"
    );
    // JSON keeps its quotes, and a multi-line string becomes a block scalar.
    let before = "- {\"a\": \"x\"}\n";
    assert_eq!(
        edit(before, r#"[{"a":"x"},{"a":"y"}]"#),
        "- {\"a\": \"x\"}\n- {\"a\": \"y\"}\n"
    );
    assert_eq!(
        edit(before, r#"[{"a":"x"},{"a":"y\nz\n"}]"#),
        "- {\"a\": \"x\"}\n- a: |\n    y\n    z\n"
    );
    let mixed = "- {a: x}\n- a: v\n";
    assert_eq!(
        edit(mixed, r#"[{"a":"x"},{"a":"v"},{"a":"z"}]"#),
        "- {a: x}\n- a: v\n- a: z\n"
    );
}

#[test]
fn flow_collections_stay_in_flow_style() {
    let before = "a: { \"k\": 1, \"l\": [1, 2] } # why\n";
    assert_eq!(
        edit(before, "a: {k: 2, l: [1, 2, 3], m: on1}"),
        "a: { \"k\": 2, \"l\": [1, 2, 3], \"m\": \"on1\" } # why\n"
    );
    let spread = "a: {\n  b: 1,\n  c: 2,\n}\n";
    assert_eq!(
        edit(spread, "a: {b: 1, c: 2, d: 3}"),
        "a: {\n  b: 1,\n  c: 2,\n  d: 3,\n}\n"
    );
    assert_eq!(edit(spread, "a: {b: 1}"), "a: {\n  b: 1,\n}\n");
    assert_eq!(
        edit(
            "v:\n- name: x\n  emptyDir: {}\n",
            "v: [{name: x, emptyDir: {medium: Memory}}]"
        ),
        "v:\n- name: x\n  emptyDir:\n    medium: Memory\n"
    );
}

#[test]
fn anchors_are_not_expanded_by_an_edit_elsewhere() {
    let before = "x: &a {k: v}\ny:\n  <<: *a\n  z: 1\nw: *a\n";
    assert_eq!(
        edit(before, "x: {k: v}\ny: {k: v, z: 2}\nw: {k: v}"),
        before.replace("z: 1", "z: 2")
    );
    assert_eq!(
        edit(before, "x: {k: v2}\ny: {k: v, z: 1}\nw: {k: v2}"),
        "x: &a {k: v2}\ny:\n  <<: *a\n  z: 1\n  k: v\nw: *a\n"
    );
}

#[test]
fn a_merge_key_that_no_longer_applies_is_expanded() {
    let before = "x: &a {k: v, l: w}\ny:\n  <<: *a\n  k: z # own\nw: 1\n";
    assert_eq!(
        edit(before, "{w: 1, y: {k: z, l: w}}"),
        "y:\n  k: z\n  l: w\nw: 1\n"
    );
    assert_eq!(
        edit(before, "{x: {k: v, l: w}, w: 1, y: {l: w}}"),
        "x: &a {k: v, l: w}\ny:\n  l: w\nw: 1\n"
    );
}

#[test]
fn what_cannot_be_edited_safely_is_refused_with_its_line() {
    let cases = [
        ("a: 1\nb: 2\na: 3\n", 3),
        ("a: 1\nb: !custom x\n", 2),
        ("a: !!binary aGk=\n", 1),
        ("? a\n: 1\n", 1),
        ("a: 1\nb: *nowhere\n", 2),
        ("b: &b {x: 1}\na: {x: 9, <<: *b}\n", 2),
        ("a: .inf\n", 1),
    ];
    let wanted = yaml::values("z: 1").unwrap().remove(0);
    for (before, expected) in cases {
        let error = yaml::edit(before, &[(0, &wanted)]).unwrap_err();
        assert!(
            matches!(error, yaml::EditError::NotEditable { line, .. } if line == expected),
            "{before:?}: {error}"
        );
    }
    for unreadable in [
        "a: [\n",
        "a:\n\tb: 1\n",
        "%YAML 1.2\n---\na: 1\n",
        "a: \"\\/\"\n",
        "a: |\n  ",
        "[!,",
    ] {
        assert!(
            yaml::edit(unreadable, &[(0, &wanted)]).is_err(),
            "{unreadable:?}"
        );
    }
}

#[test]
fn multiline_flow_entries_are_added_and_removed_with_their_comments() {
    let map = "data: {\n  a: x,   # about a\n  b: z   # about b\n}\n";
    assert_eq!(
        edit(map, "data: {a: x}"),
        "data: {\n  a: x   # about a\n}\n"
    );
    assert_eq!(
        edit(map, "data: {b: z}"),
        "data: {\n  b: z   # about b\n}\n"
    );
    assert_eq!(
        edit(map, "data: {a: x, b: z, c: y2}"),
        "data: {\n  a: x,   # about a\n  b: z,   # about b\n  c: y2\n}\n"
    );
    assert_eq!(
        edit(map, "data: {a: x, c: y2}"),
        "data: {\n  a: x,   # about a\n  c: y2\n}\n"
    );
    let closed = map.replace("b: z ", "b: z, ");
    assert_eq!(
        edit(&closed, "data: {a: x}"),
        "data: {\n  a: x,   # about a\n}\n"
    );
    assert_eq!(
        edit(&closed, "data: {a: x, b: z, c: y2, d: y3}"),
        "data: {\n  a: x,   # about a\n  b: z,   # about b\n  c: y2,\n  d: y3,\n}\n"
    );
    let list = "l: [ serve,     # what\n     \"--fast\",   # how\n     last   # end\n   ]\n";
    assert_eq!(
        edit(list, "l: [serve, --fast]"),
        "l: [ serve,     # what\n     \"--fast\"   # how\n   ]\n"
    );
    assert_eq!(
        edit(list, "l: [serve, last]"),
        "l: [ serve,     # what\n     last   # end\n   ]\n"
    );
    assert_eq!(
        edit(list, "l: [serve, --fast, mid, last]"),
        "l: [ serve,     # what\n     \"--fast\",   # how\n     mid,\n     last   # end\n   ]\n"
    );
    let commas_first = "l: [\n    a\n  , b\n  , c\n]\n";
    assert_eq!(edit(commas_first, "l: [b, c]"), "l: [\n    b\n  , c\n]\n");
    assert_eq!(edit(commas_first, "l: [a, b]"), "l: [\n    a\n  , b\n]\n");
}

#[test]
fn a_new_key_of_json_in_lines_is_indented_as_its_neighbours_are() {
    assert_eq!(
        edit("{\n\t\"a\": 1,\n\t\"b\": 2\n}\n", "{a: 1, b: 2, c: 3}"),
        "{\n\t\"a\": 1,\n\t\"b\": 2,\n\t\"c\": 3\n}\n"
    );
}

#[test]
fn a_new_key_follows_the_list_items_that_are_commented_out() {
    let text = "resources:\n- a.yaml\n# - b.yaml\n";
    assert_eq!(
        edit(text, "{resources: [a.yaml], tier: web}"),
        format!("{text}tier: web\n")
    );
}
