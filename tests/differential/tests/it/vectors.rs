//! YAML edit vectors with exact expected output.
#![allow(clippy::unwrap_used, reason = "a test reports a failure by panicking")]

use differential::vectors;

#[test]
fn every_vector_gives_its_exact_bytes() {
    let vectors = vectors::parse(vectors::ALL).unwrap();
    assert_eq!(vectors.len(), 64);
    for vector in vectors {
        assert_eq!(vector.run().unwrap(), vector.after, "{}", vector.name);
    }
}

#[test]
fn a_vector_with_a_missing_path_is_an_error() {
    let text =
        r#"[{"name": "x", "before": "a: 1\n", "op": "delete", "path": ["b"], "after": null}]"#;
    assert!(vectors::parse(text).unwrap()[0].run().is_err());
    assert!(vectors::parse("[{}]").is_err());
}
