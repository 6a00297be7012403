use model::FieldPath;
use serde_json::json;

use super::*;

fn hiding(text: &str) -> TextCheck {
    let mut check = TextCheck::default();
    check.add_hidden(text);
    check
}

#[test]
fn a_hidden_text_is_found_in_keys_and_in_part() {
    let check = hiding("postgres://shop:walnutharbour@db/orders?key=k3y-of-shop");
    for (added, is_found) in [
        (json!({"url": "postgres://shop:walnutharbour@other"}), true),
        (json!({"a-k3y-of-shop": 1}), true),
        (json!({"image": "postgres:16"}), false),
    ] {
        assert_eq!(
            check.finding(&json!({}), &added).is_some(),
            is_found,
            "{added}"
        );
        assert_eq!(check.finding(&added, &added), None);
    }
}

#[test]
fn a_masked_path_still_matches_its_field() {
    for key in ["plain-secret", "with.a\"quote", "a=b,c]d\"e"] {
        let field = FieldPath::of_keys(&["metadata", "labels", key]);
        let [mut checked, mut unchecked] = [field.to_string(), field.to_string()];
        hiding(key).mask(&mut checked);
        mask_unchecked(&mut unchecked);

        assert!(
            !checked
                .replace(".metadata.labels", "")
                .contains(char::is_alphabetic),
            "{checked}"
        );
        assert_eq!(checked, unchecked);
        let name = model::FieldName::from(checked);
        assert!(name.overlaps(&field));
        assert!(!name.overlaps(&FieldPath::of_keys(&[
            "metadata",
            "labels",
            "another-long-name"
        ])));
    }
}

#[test]
fn a_withheld_password_is_found_in_other_fields() {
    let mut check = TextCheck {
        withholds_passwords: true,
        ..TextCheck::default()
    };
    let (before, env) = (
        json!({}),
        json!([{"name": "DB_PASSWORD", "value": "hunter2pass"}]),
    );
    check.add_withheld(&before, &env);
    for copy in ["u:hunter2pass@db", "u:$(DB_PASSWORD)@db"] {
        assert_eq!(
            check.finding(&before, &json!({"dsn": copy})),
            Some(Finding::Password)
        );
    }
}

#[test]
fn a_hidden_text_is_found_as_a_template_encodes_it() {
    let mut check = hiding("kettle!orchard");
    check.add_encodings();
    assert!(
        check.is_secret_in("pg://u:kettle%21orchard@db")
            && check.is_secret_in("a2V0dGxlIW9yY2hhcmQ=")
    );
}
