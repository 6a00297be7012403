//! `status`: what needs attention among the targets and applications, or what became of the edits in one namespace.

mod edit_rows;
mod edits;
mod field_results;
mod losses;
mod overrides;
mod report;
mod row;
mod table;
mod text;
mod values;

use anyhow::anyhow;
use applier_api::census::Census;
use applier_api::client::Api;
use clap::Args;
use crds::GitTarget;
use crds::decode::Lenient;
use crds::views::{ObjectRef, PlacementPreview};
use kube::ResourceExt as _;
use kube::api::ListParams;
use model::Namespace;

use self::edits::Edit;
use self::report::{Reading, TargetViews};
pub(crate) use self::report::{StatusReport, entries_of};
use self::text::Layout;
use crate::cluster::{ApplierFlags, Cluster, KubeconfigFlags, Rejection};
use crate::{Exit, Problem, complain, print, views};

/// How many previews of a suspended target get their diff.
const MAX_DIFFS: usize = 30;
const WATCH_INTERVAL: std::time::Duration = std::time::Duration::from_secs(2);

const CODES: &str = "Exit codes:
  0  every target is Ready, and no change of a covered object is known to be missing
  1  failed, or there is no GitTarget and no edit
  2  invalid input or kubeconfig
  3  a target is not Ready, such a change is not written, an override keeps a commit from your objects,
     a cleanup has dropped a fix there, a listed edit of yours is lost or rolled back,
     or the operator does not answer";

/// Arguments of `status`.
#[derive(Debug, Clone, Args)]
#[command(after_help = CODES)]
pub struct Arguments {
    /// Only the edits of this object, as TYPE/NAME or TYPE NAME.
    #[arg(value_name = "OBJECT", num_args = 0..=2)]
    object: Vec<String>,
    /// List every application or edit, and every override.
    #[arg(long)]
    all: bool,
    /// List the edits of all namespaces.
    #[arg(short = 'A', long, conflicts_with_all = ["object", "namespace"])]
    all_namespaces: bool,
    /// Show what each edit has changed. That is kept for a day.
    #[arg(long)]
    diff: bool,
    /// Print it again whenever it changes, until the command is interrupted.
    #[arg(short, long)]
    watch: bool,
    #[command(flatten)]
    access: KubeconfigFlags,
    #[command(flatten)]
    appliers: ApplierFlags,
    /// Only the GitTargets of this namespace or, if it has none, its edits. Defaults to all, or to that of the context if you may not list all.
    #[arg(short, long, value_name = "NAME", value_parser = |name: &str| Namespace::new(name))]
    namespace: Option<Namespace>,
    /// The output format; wide has whole paths and values.
    #[arg(short, long, value_name = "FORMAT", value_parser = ["text", "wide", "json", "yaml"], default_value = "text")]
    output: String,
}

/// A report, or why there is none.
enum Found {
    Report(StatusReport),
    NoEdits(String),
}

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, Problem> {
    let cluster = arguments.access.connect(arguments.appliers.clone())?;
    let cluster = match arguments.object.is_empty() && !arguments.all_namespaces {
        true => cluster.with_registered_names()?,
        false => cluster,
    };
    if !arguments.watch {
        return show(arguments, &read(arguments, &cluster)?);
    }

    let mut last = None;
    loop {
        // The operator may be restarting.
        let found = match read(arguments, &cluster) {
            Err(Problem::Failure(error)) => Found::NoEdits(format!("{error:#}")),
            found => found?,
        };
        let content = match &found {
            Found::Report(report) => serde_json::json!(report),
            Found::NoEdits(message) => message.as_str().into(),
        };
        if last.as_ref() != Some(&content) {
            let separator = if arguments.output == "yaml" {
                "---\n"
            } else {
                "\n"
            };
            // A reader that has gone, as after `| head`, ends the watch.
            if last.is_some()
                && std::io::Write::write_all(&mut std::io::stdout(), separator.as_bytes()).is_err()
            {
                return Ok(Exit::Fine);
            }
            show(arguments, &found)?;
            last = Some(content);
        }
        std::thread::sleep(WATCH_INTERVAL);
    }
}

fn read(arguments: &Arguments, cluster: &Cluster) -> Result<Found, Problem> {
    let given = arguments.namespace.as_ref();
    let namespace = given.unwrap_or(&cluster.default_namespace);
    if arguments.all_namespaces {
        return of_all_namespaces(cluster);
    }
    if !arguments.object.is_empty() {
        return of_object(cluster, namespace, &arguments.object);
    }
    match targets(cluster, given)? {
        (targets, true) if targets.is_empty() => {
            Err(anyhow!("no GitTarget was found; run init in a clone of the repository").into())
        }
        (targets, false) if targets.is_empty() => of_namespace(cluster, namespace, None),
        (targets, has_all) => of_targets(cluster, targets, has_all).map(Found::Report),
    }
}

fn show(arguments: &Arguments, found: &Found) -> Result<Exit, Problem> {
    let report = match found {
        Found::Report(report) => report,
        Found::NoEdits(message) => {
            complain(message);
            return Ok(Exit::Failed);
        }
    };
    let is_wide = arguments.output == "wide";
    let layout = Layout {
        lists_all: arguments.all,
        shows_diffs: arguments.diff,
        is_wide,
        names_namespaces: arguments.all_namespaces,
        width: crate::terminal::width(std::io::stdout()).filter(|_| !is_wide),
        now: jiff::Timestamp::now(),
    };
    print(
        &match (arguments.output.as_str(), serde_json::json!(report)) {
            ("json", value) => format!("{value:#}\n"),
            ("yaml", serde_json::Value::Object(fields)) => yaml::canonical(&fields),
            _ => layout.text(report),
        },
    )?;
    Ok(match report.is_fine() {
        true => Exit::Fine,
        false => Exit::Refused,
    })
}

fn of_targets(
    cluster: &Cluster,
    targets: Vec<GitTarget>,
    has_all: bool,
) -> Result<StatusReport, Problem> {
    let census = cluster.block_on(Census::read(
        &Api(Some(cluster.applier_client.clone())),
        None,
    ));
    let reading = Reading {
        targets: targets
            .into_iter()
            .map(|target| with_views(cluster, target))
            .collect(),
        census: census.map_err(anyhow::Error::msg)?,
        cluster: has_all.then_some(&cluster.names),
    };

    let mut report = StatusReport::of(&reading);
    for TargetViews {
        target, changes, ..
    } in reading
        .targets
        .iter()
        .filter(|views| views.failure.is_none())
    {
        let (namespace, name) = (target.namespace().unwrap_or_default(), target.name_any());
        let listed = views::list(cluster, "gitoverrides", &namespace, &name);
        report.overrides.extend(overrides::from_views(listed)?);
        if target.spec.suspend == Some(true)
            && target.spec.capture == Some(crds::git_target::Capture::Edits)
        {
            report
                .edits
                .extend(edits::of_trial(changes, &previews(cluster, target)));
        }
    }
    Ok(report)
}

/// Returns what a suspended target would write or refuse, with the diffs.
fn previews(cluster: &Cluster, target: &GitTarget) -> Vec<PlacementPreview> {
    let (namespace, name) = (target.namespace().unwrap_or_default(), target.name_any());
    let read = || {
        let mut listed: Vec<PlacementPreview> =
            views::list(cluster, "placementpreviews", &namespace, &name)?;
        listed.retain(views::is_notable);
        for preview in listed.iter_mut().take(MAX_DIFFS) {
            *preview = views::with_diff(cluster, preview)?;
        }
        anyhow::Ok(listed)
    };
    read().unwrap_or_else(|error| {
        complain(&format!(
            "cannot read the preview of GitTarget {namespace}/{name}: {error:#}"
        ));
        Vec::new()
    })
}

fn of_object(cluster: &Cluster, namespace: &Namespace, words: &[String]) -> Result<Found, Problem> {
    let (type_name, name) = crate::pause::one_object(words)?;
    let served = crate::pause::served_type(cluster, type_name)?;
    let wanted = ObjectRef {
        api_version: served.api_version(),
        kind: served.kind,
        namespace: served.namespaced.then(|| namespace.to_string()),
        name: name.to_string(),
    };
    of_namespace(cluster, namespace, Some(&wanted))
}

fn of_all_namespaces(cluster: &Cluster) -> Result<Found, Problem> {
    let read = || {
        let changes = views::everywhere(cluster, "gitchanges")?;
        let refusals = views::everywhere(cluster, "refusalexplanations")?;
        anyhow::Ok(edits::join(&changes, &refusals, jiff::Timestamp::now()))
    };
    let mut edits = read().map_err(|error| views::unanswered(cluster, &error, None))?;
    mark_own_losses(cluster, &mut edits);
    Ok(match edits.is_empty() {
        true => Found::NoEdits("No recent edits in any namespace.".to_owned()),
        false => Found::Report(StatusReport {
            edits,
            ..StatusReport::default()
        }),
    })
}

/// Reads the edits of a namespace, or of one object. That needs no rights outside of the namespace.
fn of_namespace(
    cluster: &Cluster,
    namespace: &Namespace,
    object: Option<&ObjectRef>,
) -> Result<Found, Problem> {
    let place = object.map_or(namespace.as_str(), ObjectRef::namespace);
    let read = || {
        let changes = views::about(cluster, "gitchanges", place)?;
        let refusals = views::about(cluster, "refusalexplanations", place)?;
        let overrides = overrides::from_views(views::about(cluster, "gitoverrides", place))?;
        anyhow::Ok((
            edits::join(&changes, &refusals, jiff::Timestamp::now()),
            overrides,
        ))
    };
    let (mut edits, mut overrides) =
        read().map_err(|error| views::unanswered(cluster, &error, Some(namespace.as_str())))?;

    edits.retain(|edit| {
        object.is_none_or(|object| {
            (&object.kind, &object.name) == (&edit.subject.kind, &edit.subject.name)
        })
    });
    mark_own_losses(cluster, &mut edits);
    // Only a render would tell which objects a Helm value reaches.
    overrides.retain(|it| {
        let is_release = it.subject.kind == model::overrides::Override::RELEASE;
        object.is_none_or(|object| match is_release {
            true => object.name.contains(&it.subject.name),
            false => (&object.kind, &object.name) == (&it.subject.kind, &it.subject.name),
        })
    });
    if edits.is_empty() && overrides.is_empty() {
        let of_object = object.map(|it| format!(" of {}", it.operand()));
        return Ok(Found::NoEdits(format!(
            "No recent edits{} in namespace {namespace}, or no GitTarget covers it.",
            of_object.unwrap_or_default()
        )));
    }
    Ok(Found::Report(StatusReport {
        edits,
        overrides,
        ..StatusReport::default()
    }))
}

fn mark_own_losses(cluster: &Cluster, edits: &mut [Edit]) {
    if losses::exist(edits) {
        let user = cluster.username().ok();
        losses::mark_own(edits, user.as_deref(), jiff::Timestamp::now());
    }
}

/// Returns the targets that may be listed, and whether those are all of the cluster.
fn targets(
    cluster: &Cluster,
    namespace: Option<&Namespace>,
) -> Result<(Vec<GitTarget>, bool), Problem> {
    let list = |namespace: Option<&Namespace>| {
        let client = cluster.client.clone();
        let api = match namespace {
            Some(namespace) => {
                kube::Api::<Lenient<GitTarget>>::namespaced(client, namespace.as_str())
            }
            None => kube::Api::all(client),
        };
        cluster.block_on(api.list(&ListParams::default()))
    };

    let (listed, has_all) = match list(namespace) {
        Err(kube::Error::Api(status)) if status.code == 403 && namespace.is_none() => {
            (list(Some(&cluster.default_namespace)), false)
        }
        listed => (listed, namespace.is_none()),
    };
    match listed {
        Ok(list) => Ok((
            list.items
                .into_iter()
                .map(|Lenient(target)| target)
                .collect(),
            has_all,
        )),
        Err(kube::Error::Api(status)) if status.code == 403 => Ok((Vec::new(), false)),
        Err(kube::Error::Api(status)) if status.code == 404 => {
            Err(anyhow!("the cluster has no GitTarget CRD; install the operator").into())
        }
        Err(kube::Error::Api(status)) => {
            Err(anyhow!("cannot list GitTargets: {}", status.message).into())
        }
        Err(error) => Err(anyhow::Error::new(error)
            .context("cannot list GitTargets")
            .into()),
    }
}

/// Without the views, the target's own condition still shows whether something is missing.
fn with_views(cluster: &Cluster, target: GitTarget) -> TargetViews {
    let (namespace, name) = (target.namespace().unwrap_or_default(), target.name_any());
    let read = || {
        let changes = views::list(cluster, "gitchanges", &namespace, &name)?;
        anyhow::Ok((
            changes,
            views::list(cluster, "refusalexplanations", &namespace, &name)?,
        ))
    };
    let mut failure = None;
    let (changes, refusals) = read().unwrap_or_else(|error| {
        match error.downcast_ref() {
            Some(Rejection(status)) if status.code == 403 => {
                complain(&format!("cannot read the commits and refusals of GitTarget {namespace}/{name}: {error:#}"));
            }
            _ => failure = Some(format!("the operator does not answer, so its status may be outdated: {error:#}")),
        }
        Default::default()
    });
    TargetViews {
        target,
        changes,
        refusals,
        failure,
    }
}
