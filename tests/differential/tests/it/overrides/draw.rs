//! What editors, colleagues and pipelines do.

use differential::rng::Rng;
use serde_json::{Value, json};

use super::facts::{Field, Setting, WEB, WORKER, containers};
use super::judge::History;
use super::layout::{Route, sidecar};

#[derive(Debug, Clone)]
pub(super) enum Step {
    Fix(Field, usize),
    /// Takes back one of the fixes that hold, counted from the newest.
    Undo(usize),
    Commit(Commit),
    /// A pipeline sets the tag in production's own file.
    Release(usize),
    /// `git revert` of a commit that is not ours, counted from the newest.
    Revert(usize),
}

/// A change of the files that both environments read.
#[derive(Debug, Clone)]
pub(super) enum Commit {
    Set(Field, usize),
    InsertVariable(&'static str),
    DropVariable(Field),
    RenameVariable(Field),
    InsertContainer(&'static str),
    DropSidecar(&'static str),
    RenameContainer(&'static str),
    Retire(&'static str),
}

pub(super) fn step(rng: &mut Rng, history: &History<'_>) -> Step {
    let is_chart = history.layout.is_chart();
    let field = field(rng, history);
    let (workload, number) = (field.workload, 1 + rng.below(9));
    match rng.below(20) {
        _ if history.fixed_fields().is_empty() && !rng.once_in(3) => Step::Fix(field, number),
        0..=4 => Step::Fix(field, number),
        5 | 6 => Step::Undo(rng.below(2)),
        7..=9 => Step::Revert(rng.one(&[0, 0, 0, 1, 2])),
        10 | 11 if history.layout.route == Route::Pipeline => Step::Release(number),
        10 => Step::Commit(Commit::Set(
            field.clone(),
            history.number_of_fix(&field).unwrap_or(number),
        )),
        11..=13 => Step::Commit(Commit::Set(field, number)),
        14 => Step::Commit(Commit::InsertVariable(workload)),
        // The template decides which containers a chart has, and a key of its values is no list item.
        _ if is_chart => Step::Commit(Commit::Set(field, number)),
        15 if rng.once_in(2) => Step::Commit(Commit::DropVariable(field)),
        15 => Step::Commit(Commit::RenameVariable(field)),
        16 => Step::Commit(Commit::InsertContainer(workload)),
        17 => Step::Commit(Commit::DropSidecar(workload)),
        18 => Step::Commit(Commit::RenameContainer(workload)),
        _ => Step::Commit(Commit::Retire(workload)),
    }
}

/// Prefers a field that has a fix.
fn field(rng: &mut Rng, history: &History<'_>) -> Field {
    if let Some(fixed) = rng.pick(&history.fixed_fields()).filter(|_| rng.once_in(2)) {
        return fixed.clone();
    }
    let is_chart = history.layout.is_chart();
    let workload = if is_chart || !rng.once_in(3) {
        WEB
    } else {
        WORKER
    };
    let setting = match rng.below(8) {
        0..=2 => Setting::Image,
        3 => Setting::Memory,
        4 => Setting::Replicas,
        _ => Setting::Variable(rng.one(&["MODE", "POOL", "ZONE", "ZZ_TRACE"])),
    };
    let is_sidecar = setting == Setting::Memory && !is_chart && rng.once_in(2);
    match setting {
        _ if is_sidecar => Field::new(WEB, "proxy", setting),
        Setting::Replicas => Field::new(workload, "", setting),
        _ => Field::new(workload, history.main_container(workload), setting),
    }
}

impl Commit {
    /// Returns `None` if it does not fit these workloads.
    pub(super) fn apply(&self, workloads: &mut Vec<Value>) -> Option<()> {
        let position = |name: &str| {
            workloads
                .iter()
                .position(|it| it["metadata"]["name"] == name)
        };
        match self {
            Self::Set(field, number) => field.set(workloads, Some(field.value(*number)))?,
            Self::DropVariable(field) | Self::RenameVariable(field) => {
                let (at, Setting::Variable(name)) = (position(field.workload)?, field.setting)
                else {
                    return None;
                };
                let variables = containers(&mut workloads[at]).last_mut()?["env"].as_array_mut()?;
                let at = variables
                    .iter()
                    .position(|it| it["name"] == name)
                    .filter(|_| variables.len() > 1)?;
                match self {
                    Self::DropVariable(_) => drop(variables.remove(at)),
                    _ => variables[at]["name"] = format!("{name}_{}", variables.len()).into(),
                }
                is_distinct(variables)?;
            }
            Self::InsertVariable(workload) => {
                let at = position(workload)?;
                let variables = containers(&mut workloads[at]).last_mut()?["env"].as_array_mut()?;
                variables.insert(
                    0,
                    json!({"name": format!("ADDED_{}", variables.len()), "value": "new"}),
                );
                is_distinct(variables)?;
            }
            Self::InsertContainer(workload) => {
                let at = position(workload)?;
                containers(&mut workloads[at]).insert(0, sidecar("logs"));
                is_distinct(containers(&mut workloads[at]))?;
            }
            Self::DropSidecar(workload) => {
                let at = position(workload)?;
                let all = containers(&mut workloads[at]);
                all.remove(all.len().checked_sub(2)?);
            }
            Self::RenameContainer(workload) => {
                let at = position(workload)?;
                let main = containers(&mut workloads[at]).last_mut()?;
                main["name"] = if main["name"] == "app" {
                    "server"
                } else {
                    "app"
                }
                .into();
            }
            Self::Retire(workload) => drop(workloads.remove(position(workload)?)),
        }
        Some(())
    }
}

fn is_distinct(items: &[Value]) -> Option<()> {
    let names = std::collections::BTreeSet::from_iter(items.iter().map(|it| it["name"].as_str()));
    (names.len() == items.len()).then_some(())
}
