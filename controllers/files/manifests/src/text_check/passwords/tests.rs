use serde_json::{Value, json};

fn has_password(text: &str) -> bool {
    super::is_added(&Value::Null, &yaml::values(text).unwrap()[0])
}

#[test]
fn credentials_are_recognized_by_key_or_form() {
    for text in [
        "env: [{name: SMTP_PASSWORD, value: q7Lm2-Vx9}]",
        "JWT_SECRET: supersecret",
        "PASSWORD_DB: walnut",
        "TOKEN_SERVICE: Maple-Tide42",
        "SECRET_KEY_BASE: walnut",
        "API_TOKEN_PROD: walnut",
        "DB_PASSWORD: WINTER_IS_COMING",
        "file: db.password=my_secret_pw",
        "file: 'password: super.secret'",
        "file: db.password=[Maple42",
        "file: export DB_PASSWORD=*Maple-Tide",
        r#"file: '{"password":12345678}'"#,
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
        "admin_password_secret: shop-admin",
        "API_TOKEN: INSERT_TOKEN_HERE",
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
fn an_entry_that_is_named_after_a_password_is_not_public() {
    let public = ["DB_HOST", "PASSWORD_DB"].map(|key| super::is_public_entry(key, "mango-orchard"));
    assert_eq!(public, [true, false]);
}

#[test]
fn only_a_readable_password_may_be_replaced() {
    for (old, is_added) in [("hunter", false), ("${PASSWORD}", true), ("", true)] {
        assert_eq!(
            super::is_added(&json!({"password": old}), &json!({"password": "walnut"})),
            is_added
        );
    }
}

#[test]
fn a_readable_password_excuses_no_second_one_in_its_file() {
    let [one, two] = ["", "b:\n  password: walnut\n"]
        .map(|more| json!({"file": format!("a:\n  password: demo\n{more}")}));
    assert!(super::is_added(&one, &two));
}

/// An invented key. Tests put the prefix of a vendor before it.
const GENERATED: &str = "q7Xw2LmZ9rTb4VnK8sHd3YpC";

#[test]
fn an_ambiguous_name_needs_a_value_that_looks_like_a_credential() {
    for (name, credential, harmless) in [
        ("DB_PASS", "Maple-Tide42", "false"),
        ("REDIS_AUTH", "Maple-Tide42", "oauth2-proxy"),
        ("GH_PAT", GENERATED, "release-*"),
        ("ENCRYPTION_KEY", "9f2c41d07be85a36", "tls.key"),
        ("key", GENERATED, "node-role.k8s.io/etcd"),
        ("VAULT_SECRET_ID", GENERATED, "prod/shop/database"),
        ("TOKEN_BUCKET_FILL", GENERATED, "greedy"),
    ] {
        assert!(super::is_in(name, credential), "{name}");
        assert!(!super::is_in(name, harmless), "{name}");
    }
    for name in [
        "TOKENIZER_MODEL",
        "PASSWORD_HASHER",
        "PUBLIC_KEY",
        "proxy_pass",
        "COMMIT",
    ] {
        assert!(!super::is_in(name, GENERATED), "{name}");
    }
}

#[test]
fn a_credential_is_cut_out_of_the_text_around_it() {
    for text in [
        "Authorization: Bearer %",
        "https://%@git.example/shop.git",
        "shop:%@tcp(db:3306)/orders",
        "jdbc:oracle:thin:shop/%@db:1521/orders",
        "cache:6380,password=%,ssl=True",
        "https://maps.example/v1?size=2&key=%",
        "https://hooks.slack.com/services/%",
        "port 6379\nrequirepass %\n",
        "machine git.example login shop password %",
        "redis-server --requirepass %",
        "curl -s -u shop:% https://api.example",
        "mysql -h db -p% orders",
        "CREATE USER shop IDENTIFIED BY '%';",
        "<server><password>%</password></server>",
        r#"<Resource user="shop" password="%"/>"#,
        r#"<property name="db.password" value="%"/>"#,
        "<name>fs.secret.key</name>\n<value>%</value>",
        "- name: DB_PASSWORD\n  value: %\n",
        "password: |\n  %\n",
    ] {
        let filled = text.replace('%', GENERATED);
        let found = Vec::from_iter(super::in_text(&filled).into_iter().map(|(_, it)| it));
        assert_eq!(found, [GENERATED], "{text}");
        assert!(!super::is_in("", &text.replace('%', "${VALUE}")), "{text}");
    }
}

#[test]
fn a_vendors_token_needs_no_name() {
    for prefix in ["ghp_", "glpat-", "sk_live_", "xoxb-", "sk-proj-", "hvs."] {
        assert!(
            super::is_in("UPSTREAM", &format!("{prefix}{GENERATED}")),
            "{prefix}"
        );
        assert!(
            !super::is_in("UPSTREAM", &format!("{prefix}{}", "x".repeat(30))),
            "{prefix}"
        );
    }
}

#[test]
fn the_next_argument_is_the_value_of_an_option() {
    for (arguments, is_found) in [
        ("[--requirepass, walnut]", true),
        ("[-a, Maple-Tide42]", true),
        ("[-p, '8080:80']", false),
        ("[--key, /tls/tls.key]", false),
    ] {
        assert_eq!(
            has_password(&format!("args: {arguments}")),
            is_found,
            "{arguments}"
        );
    }
}

#[test]
fn images_addresses_prose_and_code_are_not_credentials() {
    for text in [
        "registry.example:5000/web:V1.2rc3@sha256:9f2c41d07be85a369f2c41d07be85a36",
        "https://web.example:8443/users/ann@example.com",
        "ssh://git@git.example:2222/shop.git",
        "key-rotation-controller-manager",
        "Reset the password before the token expires",
        "token = response.access_token",
        "arn:aws:secretsmanager:eu-west-1:123456789012:secret:shop",
    ] {
        assert!(!super::is_in("", text), "{text}");
    }
}
