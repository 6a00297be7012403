//! Random edits of many YAML files, checked with the parser that Kubernetes uses.
#![allow(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a test reports a failure by panicking, and prints what it counted"
)]

use differential::corpus::{Effort, Report, Text, module_texts, trees, verify};
use differential::fuzz::noise::Noise;
use differential::oracle::Oracle;
use differential::rng::Rng;

const SEED: u64 = 1;

fn report(name: &str, texts: &[Text], effort: Effort) -> Report {
    let mut report = Report::new(name);
    verify(
        texts,
        effort,
        SEED,
        &mut Oracle::start().unwrap(),
        &mut report,
    )
    .unwrap();
    print!("{report}");
    report.assert_nothing_wrong();
    assert!(report.documents > 0, "no document was compared");
    report
}

#[test]
fn every_edit_of_an_application_repository_is_right() {
    let report = report("applications", &trees::apps(20, SEED), Effort::Every);
    assert_eq!(report.refusals(), 0, "{report}");
}

#[test]
fn every_edit_of_rendered_manifests_is_right() {
    let report = report("rendered", &trees::rendered(30, SEED), Effort::Every);
    assert_eq!(report.refusals(), 0, "{report}");
}

#[test]
fn every_edit_of_an_odd_repository_is_right_or_refused() {
    let report = report("platform", &trees::platform(30, SEED), Effort::Every);
    let refused = |reason: &str| report.refused.get(reason).map_or(0, Vec::len);
    let rare = refused("no edit of the file parses back to the desired object");
    let other = refused("a key is written with '?'");
    assert_eq!(rare + other, report.refusals(), "{report}");
    assert!(rare * 200 < report.edits, "{report}");
}

#[test]
#[ignore = "suite corpus"]
fn edits_of_the_files_of_the_pinned_tools_are_right_or_refused() {
    let (mut texts, _) = module_texts().unwrap();
    let mut rng = Rng::new(SEED);
    texts.retain(|text| text.bytes.len() < 100_000 && rng.once_in(10));
    report("modules, a tenth", &texts, Effort::Some(4));
}

#[test]
#[ignore = "takes minutes"]
fn edits_of_every_file_of_the_pinned_tools_are_right_or_refused() {
    let (texts, not_text) = module_texts().unwrap();
    println!("{not_text} files are not UTF-8");
    report("modules", &texts, Effort::Every);
}

#[test]
fn mutated_yaml_is_parsed_as_by_kubernetes_or_rejected() {
    let mut noise = Noise::new(SEED);
    let texts: Vec<Text> = (0..6000)
        .filter_map(|index| {
            let bytes = String::from_utf8(noise.next_text()).ok()?;
            let name = format!("noise {index}");
            Some(Text { name, bytes })
        })
        .collect();
    let report = report("noise", &texts, Effort::Some(1));
    assert!(
        report.unreadable * 4 < texts.len() * 3,
        "too few inputs parse: {report}"
    );
}

#[test]
fn plain_scalars_resolve_as_in_kubernetes() {
    let mut rng = Rng::new(SEED);
    let texts: Vec<Text> = (0..20_000)
        .map(|index| {
            let scalar = plain_scalar(&mut rng);
            let bytes = match index % 2 {
                0 => format!("value: {scalar}\n"),
                _ => format!("{scalar}: key\n"),
            };
            Text {
                name: bytes.clone(),
                bytes,
            }
        })
        .collect();
    report("scalars", &texts, Effort::Some(0));
}

/// Makes a scalar of the characters that numbers, dates and booleans are made of.
fn plain_scalar(rng: &mut Rng) -> String {
    const WORDS: [&str; 24] = [
        "0", "1", "7", "9", "00", "12", "400", "e", "E+", "e-", ".", "-", "+", "_", ":", "0x",
        "0o", "0b", "f", "inf", "nan", "on", "y", "~",
    ];
    let length = 1 + rng.below(5);
    let mut scalar = String::new();
    for _ in 0..length {
        scalar.push_str(rng.one(&WORDS));
    }
    match rng.below(12) {
        0 => scalar.to_uppercase(),
        1 => format!("{scalar}8446744073709551615"),
        2 => format!("2024-{scalar}"),
        _ => scalar,
    }
}
