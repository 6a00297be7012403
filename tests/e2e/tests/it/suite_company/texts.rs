//! An editor's text reaches each place as text, or is refused. No level evaluates it, and nothing else changes.
//!
//! `TEXTS_SEED` draws the texts. In each run, every place gets every special character.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use serde_json::json;
use testkit::appliers::ArgoCd;

use super::action::{Action, Effect};
use super::actions::PLACES;
use super::applier::Applier;
use super::cluster::Objects;
use super::oracle::wrong_commit;
use super::reports;
use super::site::Site;
use crate::rng::{Rng, from_environment};

const WEB: &str = "Deployment/web";
const FIELD: &str = ".spec.template.spec.containers[web].env[LOG_LEVEL].value=";

/// What YAML, JSON or a parameter gives a meaning. Quotes can keep all of it.
#[rustfmt::skip]
const QUOTABLE: &[&str] = &[
    ": ", " #", "'", "\"", "\\", "\n", "\n---\n", "\nkind: Secret", "\t", "- ", "[", "]", "{ ", " }", ",", "&a ", "*a ", "!!str ",
    "|", "> ", "%", "@", "`", "? ", "=", "~", "$ ", "é", "\\n",
];
/// What has a meaning only as a whole text.
const SCALARS: &[&str] = &["true", "no", "null", "010", "1e3", "2026-01-01", " padded "];
/// What Helm, Flux, a set or Argo CD would replace. Each names something that exists.
const EVALUATED: &[&str] = &[
    "{{ .Release.Name }}",
    "{{.tag}}{{tag}}",
    "${DOMAIN}",
    "$${DOMAIN}",
    "$ARGOCD_APP_NAME",
    "<< inputs.id >>",
];

/// Returns the texts for one place, in the order in which it gets them.
fn draw(rng: &mut Rng) -> Vec<String> {
    let mut shuffled = |items: &[&'static str]| {
        let mut keyed = Vec::from_iter(items.iter().map(|it| (rng.below(u64::MAX), *it)));
        keyed.sort_unstable();
        Vec::from_iter(keyed.into_iter().map(|(_, it)| it))
    };
    let (quotable, scalars, evaluated) =
        (shuffled(QUOTABLE), shuffled(SCALARS), shuffled(EVALUATED));
    let mixed = quotable.chunks(10).map(|it| it.join("x"));
    let whole = scalars[..2]
        .iter()
        .chain(&evaluated)
        .map(|it| (*it).to_owned());
    mixed.chain(whole).collect()
}

/// Takes the edited field out of a namespace, and returns its value.
fn take_text(objects: &mut Objects) -> Option<String> {
    let fields = objects.get_mut(WEB)?;
    let field = fields.iter().find(|it| it.starts_with(FIELD))?.clone();
    fields.remove(&field);
    field.strip_prefix(FIELD).map(str::to_owned)
}

fn set_text(site: &Site, action: &Action, text: &str) -> Result<()> {
    let container = json!({"name": "web", "env": [{"name": "LOG_LEVEL", "value": text}]});
    let patch = json!({"spec": {"template": {"spec": {"containers": [container]}}}});
    site.company
        .terminal
        .home
        .write("text.json", patch.to_string())?;
    site.run(
        action,
        Some(&action.editor()),
        "kubectl patch deploy/web --patch-file ../text.json",
    )
    .map(drop)
}

/// Gives each place one text. Returns the places that have taken theirs.
fn play(site: &Site, texts: &BTreeMap<&'static str, &str>) -> Result<Vec<&'static str>> {
    let mut before = site.cluster.objects()?;
    for action in &site.actions {
        set_text(site, action, texts[action.name])?;
    }
    site.wait_for_pushes()?;
    site.deploy(&site.actions)?;
    site.company.run("git pull --quiet")?;
    let failing = site.failing_appliers()?;
    ensure!(failing.is_empty(), "{failing:?} after {texts:?}");

    let (mut after, mut written) = (site.cluster.objects()?, Vec::new());
    for action in &site.actions {
        let (name, text) = (action.name, Some(texts[action.name].to_owned()));
        let [old, live] =
            [&mut before, &mut after].map(|all| all.get_mut(name).and_then(take_text));
        let in_git = take_text(&mut site.render(action)?);
        if in_git == text {
            ensure!(live == text, "{name}: {text:?} is deployed as {live:?}");
            let problem = wrong_commit(site, action)?;
            ensure!(problem.is_none(), "{name}: {problem:?} for {text:?}");
            written.push(name);
        } else {
            ensure!(
                in_git == old,
                "{name}: Git gives {in_git:?} for {text:?}, and had {old:?}"
            );
            ensure!(
                live == old,
                "{name}: the refused {text:?} has become {live:?}"
            );
            ensure!(
                reports::is_editor_told(site, action, "")?,
                "{name}: nobody hears of {text:?}"
            );
        }
    }
    for name in site.actions.iter().map(|it| it.name).chain(["wiki"]) {
        let (old, new) = (&before[name], &after[name]);
        ensure!(old == new, "{old:?} has become {new:?} after {texts:?}");
    }
    Ok(written)
}

fn texts_stay_text(applier: Applier) -> Result<()> {
    let seed = from_environment("TEXTS_SEED", 1);
    eprintln!("TEXTS_SEED={seed}");
    let sets_level =
        |it: &&Action| matches!(it.effect, Effect::Has(_, end) if end.starts_with("[LOG_LEVEL]"));
    let places = PLACES
        .iter()
        .filter(sets_level)
        .filter(|it| it.runs_beside(applier));
    let site = Site::start(applier, places.collect())?;

    let mut rng = Rng(seed);
    let drawn = BTreeMap::from_iter(site.actions.iter().map(|it| (it.name, draw(&mut rng))));
    let rounds = drawn.values().map(Vec::len).min().unwrap_or_default();
    let mut written = BTreeMap::from_iter(drawn.keys().map(|name| (*name, Vec::new())));
    for round in 0..rounds {
        let texts =
            BTreeMap::from_iter(drawn.iter().map(|(name, all)| (*name, all[round].as_str())));
        for name in site.company.explain(play(&site, &texts))? {
            written.entry(name).or_default().push(texts[name]);
        }
    }

    eprintln!("Of {rounds} texts each, these are written: {written:#?}");
    // Refusing everything would pass the rest. A variable of Flux takes none of these characters.
    written.remove("variable-in-the-applier");
    ensure!(
        written.values().all(|it| !it.is_empty()),
        "a place takes no text"
    );
    Ok(())
}

#[test]
#[ignore = "suite company"]
fn stay_text_beside_flux() -> Result<()> {
    texts_stay_text(Applier::Flux)
}

#[test]
#[ignore = "suite company"]
fn stay_text_beside_argocd() -> Result<()> {
    ArgoCd::prepare_and_isolate()?;
    texts_stay_text(Applier::ArgoCd)
}
