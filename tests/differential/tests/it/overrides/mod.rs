//! The judge of overrides: seeded histories of fixes and commits, after each of which our cleanup runs.
//!
//! `facts` is the model, `layout` has the repositories, `render` says what they deploy, `operator` calls the product,
//! `draw` chooses the steps, and `judge` has the rules. Only `operator` shares code with the planner.
//!
//! `OVERRIDES_SEED` is the first seed. `OVERRIDES_CASES` and `OVERRIDES_REAL_CASES` are the numbers of histories.

mod draw;
mod facts;
mod judge;
mod layout;
mod operator;
mod render;

use anyhow::{Result, ensure};
use differential::kustomize::effort::number;
use differential::rng::Rng;

use self::draw::{Commit, Step};
use self::facts::{Field, Setting, WEB, WORKER};
use self::judge::History;
use self::layout::{Layout, Route};
use self::render::Programs;

const STEPS: usize = 8;

fn run(cases: u64, programs: &Programs) -> Result<()> {
    let first: u64 = number("OVERRIDES_SEED", 1)?;
    let mut failures = Vec::new();
    for seed in first..first + cases {
        let layout = Layout::ALL[usize::try_from(seed)? % Layout::ALL.len()];
        let (mut rng, mut history) = (Rng::new(seed), History::new(layout, programs)?);
        let result = (0..STEPS).try_for_each(|_| history.take(&draw::step(&mut rng, &history)));
        if let Err(error) = result {
            if failures.len() < 3 {
                println!("OVERRIDES_SEED={seed}: {error:#}\n{history}");
            }
            failures.push(format!("{seed} {layout:?}: {error:#}"));
        }
    }
    ensure!(
        failures.is_empty(),
        "{} of {cases} fail:\n{}",
        failures.len(),
        failures.join("\n")
    );
    Ok(())
}

#[test]
fn an_override_behaves_like_an_edit_of_the_line() -> Result<()> {
    run(number("OVERRIDES_CASES", 90)?, &Programs::Ours)
}

#[test]
fn real_kustomize_and_helm_agree() -> Result<()> {
    run(number("OVERRIDES_REAL_CASES", 9)?, &Programs::real()?)
}

#[test]
fn the_histories_that_have_failed_keep_the_rules() -> Result<()> {
    let of = |workload, setting| Field::new(workload, "app", setting);
    let (image, pool) = (of(WEB, Setting::Image), of(WEB, Setting::Variable("POOL")));
    let fix = |field: &Field, number| Step::Fix(field.clone(), number);
    let set = |field: &Field, number| Step::Commit(Commit::Set(field.clone(), number));
    let layout = Layout::new;
    let [trace, zone] = ["ZZ_TRACE", "ZONE"].map(|it| of(WEB, Setting::Variable(it)));

    for (layout, steps) in [
        (
            layout(Route::Pipeline, false),
            vec![fix(&image, 5), fix(&of(WORKER, Setting::Image), 1)],
        ),
        (
            layout(Route::Overlay, false),
            vec![fix(&image, 5), set(&image, 6), Step::Revert(0)],
        ),
        (
            layout(Route::Overlay, false),
            vec![fix(&image, 5), Step::Commit(Commit::RenameContainer(WEB))],
        ),
        (
            layout(Route::Overlay, false),
            vec![fix(&image, 8), set(&image, 6), Step::Undo(0)],
        ),
        (
            layout(Route::Overlay, true),
            vec![
                fix(&pool, 5),
                Step::Commit(Commit::InsertVariable(WEB)),
                Step::Revert(0),
            ],
        ),
        (
            layout(Route::Overlay, true),
            vec![fix(&of(WEB, Setting::Memory), 5), set(&image, 6)],
        ),
        (
            layout(Route::Overlay, true),
            vec![
                fix(&trace, 6),
                set(&trace, 1),
                fix(&zone, 5),
                Step::Revert(0),
            ],
        ),
        (
            layout(Route::HelmRelease, false),
            vec![set(&trace, 5), fix(&trace, 1), Step::Revert(0)],
        ),
        (
            layout(Route::Applier, false),
            vec![
                fix(&pool, 2),
                set(&pool, 2),
                fix(&image, 3),
                Step::Revert(0),
                Step::Commit(Commit::DropSidecar(WEB)),
            ],
        ),
    ] {
        without_excuses(layout, &steps)?;
    }
    Ok(())
}

#[test]
fn an_appliers_patch_of_a_custom_kind_takes_a_fix_of_a_second_field() -> Result<()> {
    let fixes =
        [Setting::Image, Setting::Memory].map(|it| Step::Fix(Field::new(WEB, "app", it), 5));
    without_excuses(Layout::new(Route::Applier, true), &fixes)
}

#[test]
fn undo_leaves_no_patch_after_the_base_has_inserted_a_container() -> Result<()> {
    let fix = Step::Fix(Field::new(WORKER, "app", Setting::Memory), 5);
    let steps = [
        fix,
        Step::Commit(Commit::InsertContainer(WORKER)),
        Step::Undo(0),
    ];
    without_excuses(Layout::new(Route::Overlay, false), &steps)
}

#[test]
fn undo_leaves_no_operation_after_the_base_has_gained_its_variable() -> Result<()> {
    let trace = Field::new(WEB, "app", Setting::Variable("ZZ_TRACE"));
    let steps = [
        Step::Fix(trace.clone(), 5),
        Step::Commit(Commit::Set(trace, 6)),
        Step::Undo(0),
    ];
    without_excuses(Layout::new(Route::Overlay, true), &steps)
}

#[test]
fn an_images_entry_spares_a_workload_that_the_base_gains() -> Result<()> {
    let fix = Step::Fix(Field::new(WEB, "app", Setting::Image), 5);
    let steps = [Step::Commit(Commit::Retire(WORKER)), fix, Step::Revert(0)];
    without_excuses(Layout::new(Route::Overlay, false), &steps)
}

fn without_excuses(layout: Layout, steps: &[Step]) -> Result<()> {
    let mut history = History::new(layout, &Programs::Ours)?;
    history.is_excusing = false;
    let result = steps.iter().try_for_each(|step| history.take(step));
    result.map_err(|error| error.context(history.to_string()))
}
