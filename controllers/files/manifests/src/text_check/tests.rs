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
        assert!(field.overlaps_text(&checked));
        assert!(
            !FieldPath::of_keys(&["metadata", "labels", "another-long-name"])
                .overlaps_text(&checked)
        );
    }
}

fn has_password(text: &str) -> bool {
    passwords::is_added(&Value::Null, &yaml::values(text).unwrap()[0])
}

#[test]
fn credentials_are_recognized_by_key_or_form() {
    for text in [
        "env: [{name: SMTP_PASSWORD, value: q7Lm2-Vx9}]",
        "JWT_SECRET: supersecret",
        "PASSWORD: '!summer_2024'",
        "PASSWORD: $ecretPass",
        r#"file: 'password= "two words"'"#,
        "AWS_SECRET_ACCESS_KEY: /k9Qw+Zr1/abc",
        "apiKey: '12345678'",
        "url: redis://:hunter@cache",
        "url: https://api.example/v1?token=abc123",
        "args: [--password, hunter]",
        "args: [--api-token=hunter]",
        "dsn: Server=db;Pwd=hunter;",
        r#"file: "[db]\npassword = hunter\n""#,
        r#"file: '{"db": {"user": "a", "password": "hunter"}}'"#,
        r#"pem: "-----BEGIN RSA PRIVATE KEY-----\nabc""#,
    ] {
        assert!(has_password(text), "{text}");
    }
}

#[test]
fn references_paths_flags_and_durations_are_not_credentials() {
    for text in [
        "env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: db, key: password}}}]",
        "secretName: web-tls",
        "TOKEN_EXPIRES_IN: '604800'",
        "TOKENIZER: bert",
        "password: '{MQTT_PASSWORD}'",
        "existingSecret: db",
        "example.com/auth-secret: basic-auth",
        "PASSWORD: $(OTHER)",
        "PASSWORD: ''",
        "url: redis://:${PASSWORD}@cache",
        "TOKEN: /var/run/token",
        "TOKEN_URL: https://login.example/token",
        "USE_TOKEN: 'true'",
        "TOKEN_REFRESH: 1h30m",
        "MAX_TOKENS: '4096'",
        "args: [--password-stdin, --verbose]",
        "encryptedData: {password: AgBy3i4O}",
    ] {
        assert!(!has_password(text), "{text}");
    }
}

#[test]
fn only_a_readable_password_may_be_replaced() {
    for (old, is_added) in [("hunter", false), ("${PASSWORD}", true), ("", true)] {
        assert_eq!(
            passwords::is_added(&json!({"password": old}), &json!({"password": "walnut"})),
            is_added
        );
    }
}

#[test]
fn a_readable_password_excuses_no_second_one_in_its_file() {
    let [one, two] = ["", "b:\n  password: walnut\n"]
        .map(|more| json!({"file": format!("a:\n  password: demo\n{more}")}));
    assert!(passwords::is_added(&one, &two));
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
