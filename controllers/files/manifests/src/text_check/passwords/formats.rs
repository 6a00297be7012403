//! Credentials that their form gives away: vendors' tokens, webhook URLs, logins in addresses and commands, and keys.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine};
use regex::Regex;

use super::values::{is_one_random_word, is_placeholder, is_random, looks_like_credential};

/// The prefixes that vendors give their tokens. A generated text follows each.
#[rustfmt::skip]
const TOKEN_PREFIXES: &[&str] = &[
    // Git hosts and CI: GitHub, GitLab, Atlassian, CircleCI, Buildkite, Sonar, Terraform, Pulumi
    "gh[oprsu]_", "github_pat_", "gl(?:pat|dt|rt|ptt|cbt|oas|agent|ft|imt|soat)-", "GR1348941", "AT[AC]TT", "ATBB",
    "CCIP(?:AT|RJ)_", "bk[a-z]{1,3}_", "sq[apu]_", r"\w{14}\.atlasv1\.", "pul-",
    // Registries: npm, PyPI, RubyGems, Docker Hub, Artifactory
    "npm_", "pypi-", "rubygems_", "dckr_[op]at_", "AKCp", "cmVmdGtu",
    // Clouds: Google, DigitalOcean, Alibaba, Fly, Heroku, Netlify, Tailscale, Databricks, Supabase, PlanetScale, Aiven
    "AIza", r"ya29\.", "GOCSPX-", "do[opr]_v1_", "LTAI", "fm[12][ar]?_", "fo1_", "HRKU-", "nfp_", "tskey-", "dapi",
    "sbp_", "sb_secret_", "pscale_[a-z]+_", "AVNS_",
    // Secret stores: Vault, Doppler, 1Password, age
    r"hv[bsr]\.", r"dp\.(?:st|pt|sa|ct)\.", "ops_eyJ", "AGE-SECRET-KEY-1",
    // Payment and shops: Stripe, Square, Shopify
    "[rs]k_(?:live|test|prod)_", "whsec_", "sq0(?:atp|csp)-", "shp(?:at|ca|pa|ss)_",
    // Messages: Slack, SendGrid, Brevo, Mailgun, Resend, Telegram
    "xox[abeprs]-", "xapp-", r"SG\.", "x(?:key|smtp)sib-", "key-", "re_", "[0-9]{8,10}:AA",
    // Models: OpenAI and Anthropic, Hugging Face, Groq, Replicate, xAI, Perplexity, LangSmith, Pinecone
    "sk-", "hf_", "gsk_", "r8_", "xai-", "pplx-", "lsv2_", "pcsk_",
    // Monitoring and tools: Grafana, New Relic, Sentry, Dynatrace, Linear, Notion, Postman, Figma, Mapbox
    "glsa_", "glc_", "eyJrIjoi", "NR(?:AK|II|AA)-", "sntry[su]_", r"dt0[a-z][0-9]{2}\.", "lin_api_", "ntn_", "secret_",
    "PMAK-", "figd_", r"sk\.eyJ",
];

/// Tokens of a fixed shape: AWS, Twilio, Mailchimp, Entra ID, a signed JWT, and password hashes.
const TOKEN_SHAPES: [&str; 6] = [
    r"\b(?:AKIA|ASIA)[A-Z0-9]{16}\b",
    r"\bSK[0-9a-f]{32}\b",
    r"\b[0-9a-f]{32}-us[0-9]{1,2}\b",
    r"[\w~.-]{3}[0-9]Q~[\w~.-]{31,34}",
    r"\beyJ[\w-]{8,}\.eyJ[\w-]{8,}\.[\w-]{8,}",
    r"\$(?:2[aby]\$[0-9]{2}|apr1|[156]|argon2id?)\$[\w./$=,+]{20,}",
];

/// URLs that let whoever knows them post. The secret part follows each.
const WEBHOOKS: [&str; 10] = [
    r"hooks\.slack\.com/(?:services|workflows|triggers)/",
    r"discord(?:app)?\.com/api/(?:v[0-9]+/)?webhooks/",
    r"\.office(?:365)?\.com/webhook(?:b2)?/",
    r"api\.telegram\.org/bot",
    r"hooks\.zapier\.com/hooks/catch/",
    r"events\.(?:eu\.)?pagerduty\.com/integration/",
    r"hc-ping\.com/",
    r"/bot/v2/hook/",
    r"\.azurewebsites\.net/[\w/-]*\?code=",
    r"https://[\w.-]+/(?:web)?hooks?/",
];

/// A form of credential. Its pattern has one group, which is the credential if it passes the test.
struct Format {
    kind: &'static str,
    pattern: Regex,
    test: fn(&str) -> bool,
}

static FORMATS: LazyLock<Vec<Format>> = LazyLock::new(|| {
    let format = |kind, pattern: &str, test| Format {
        kind,
        pattern: super::settings::pattern(pattern),
        test,
    };
    let [prefixes, shapes, webhooks] =
        [TOKEN_PREFIXES, &TOKEN_SHAPES, &WEBHOOKS].map(|all| all.join("|"));
    let word = r#"[^\s"'<>]"#;

    #[rustfmt::skip]
    let formats = vec![
        format("token", &format!(r"(?:^|[^\w./-])((?:{prefixes})[\w.+/=-]{{16,}})"), has_generated_part),
        format("token", &format!("({shapes})"), is_varied),
        format("webhook", &format!(r"(?:{webhooks})([\w/@:=%-]{{12,}})"), has_generated_part),
        format("header", r"\b(?:[Bb]earer|Basic|[Tt]oken|ApiKey|Api-Key|Splunk|SSWS|GenieKey)(?: |%20)([\w.~+/=-]{8,})", is_header_value),
        format("login", &format!(r#"://[^\s"'/:]*:({word}+)@[\w\[$({{/]"#), is_url_password),
        format("login", r"://([\w.~%-]+):?@", is_one_random_word),
        // The DSNs of Go's MySQL driver and of Oracle, and a login without a scheme.
        format("login", &format!(r"\w:({word}+)@(?:tcp|unix|cloudsql)[\w-]*\("), is_literal),
        format("login", &format!(r"(?:jdbc:oracle:\w+:|sqlplus )\w+/({word}+)@"), is_literal),
        format("login", r#"(?:^|[\s="'])[\w.-]+[:/]([^\s"'/:]+)@[\w./-]+(?::[0-9]+(?:$|[^\w])|/|$)"#, looks_like_credential),
        format("command", &format!(r#"\bcurl\b.* (?:-u|--user)[ =]?["']?[\w.@-]+:({word}+)"#), is_literal),
        format("command", &format!(r#"\b(?:mysql|mariadb)[\w-]* (?:.* )?-p["']?({word}+)"#), is_literal),
        format("command", &format!(r#"\b(?:sshpass|login|mongo\w*|sqlcmd|redis-cli|ldap\w+) (?:.* )?-[apPw] ?["']?({word}+)"#), looks_like_credential),
        format("command", r"^-p(\S+)$", looks_like_credential),
        format("command", r"(?i:identified (?:with \w+ )?by|(?:with|encrypted|login) password) '([^']+)'", is_literal),
        format("private key", r"-----BEGIN [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----((?:[^-]|-[^-])*)", is_key_body),
        format("private key", r"(LS0tLS1CRUdJTi[\w+/]{42,})", is_encoded_private_key),
    ];
    formats
});

/// Returns the kind and the text of each credential.
pub(super) fn find(text: &str) -> impl Iterator<Item = (&'static str, &str)> {
    FORMATS.iter().flat_map(move |format| {
        let matches = format.pattern.captures_iter(text);
        matches
            .filter_map(|groups| Some(groups.get(1)?.as_str()))
            .filter(|credential| (format.test)(credential))
            .map(|credential| (format.kind, credential))
    })
}

/// Tells a token from a name with the same start, such as `key-rotation-controller`.
fn has_generated_part(text: &str) -> bool {
    let is_long_word = |part: &str| part.len() >= 24 && is_varied(part);
    text.split(['/', '_', ':']).any(is_one_random_word)
        || text
            .split(['/', '_', ':', '-', '.'])
            .any(|part| is_long_word(part) || (part.len() >= 12 && is_random(part)))
}

/// Tells a token from a sample such as `xxxxxxxx`.
fn is_varied(text: &str) -> bool {
    BTreeSet::from_iter(text.bytes()).len() >= 10
}

fn is_header_value(text: &str) -> bool {
    let is_encoded_login = BASE64_STANDARD
        .decode(text)
        .is_ok_and(|login| login.contains(&b':') && login.iter().all(u8::is_ascii_graphic));
    is_encoded_login || looks_like_credential(text)
}

fn is_literal(text: &str) -> bool {
    !is_placeholder(text) && !text.starts_with('$') && text.contains(char::is_alphanumeric)
}

/// A password can have a slash, but so has the path after a port.
fn is_url_password(text: &str) -> bool {
    let is_port = text
        .split_once(['/', '?', ',', ';'])
        .is_some_and(|(start, _)| start.parse::<u16>().is_ok());
    !is_port && !is_placeholder(text) && text.contains(char::is_alphanumeric)
}

fn is_key_body(text: &str) -> bool {
    !is_placeholder(text) && text.contains(char::is_alphanumeric)
}

fn is_encoded_private_key(text: &str) -> bool {
    // These characters encode the first line.
    let start = text
        .get(..56)
        .and_then(|it| BASE64_STANDARD.decode(it).ok());
    start.is_some_and(|line| String::from_utf8_lossy(&line).contains("PRIVATE KEY"))
}
