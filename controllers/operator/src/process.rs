//! Process lifecycle, from arguments to exit code.

use std::process::ExitCode;
use std::time::Duration;

use clap::Subcommand as _;
use cli::commands::{self, ClusterCommand, print, wrong_input};
use cli::{FAILED, complain};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::environment::Environment;
use crate::flags::{Command, PROGRAM, Page, Parsed, Problem, ValidationError, parse};
use crate::settings::Settings;
use crate::{build_info, completion, docs, logging, wiring};

/// The maximum number of async worker threads; half of the cores are used. Long jobs run on blocking threads, so more
/// workers would only cost memory and wakeups.
const WORKERS: usize = 4;

/// How long blocking jobs may delay the exit.
const BLOCKING_JOBS_TIMEOUT: Duration = Duration::from_secs(3);

/// Does what the command line asks for and returns how it ended. `program` is the path that the binary was called by.
pub fn run(program: &str, words: Vec<String>, environment: &Environment) -> ExitCode {
    if commands::is_plugin(program) {
        commands::run_plugin(program, &words)
    } else if words
        .first()
        .is_some_and(|word| ClusterCommand::has_subcommand(word))
    {
        commands::run(PROGRAM, &words)
    } else {
        run_with_operator_flags(words, environment)
    }
}

fn run_with_operator_flags(words: Vec<String>, environment: &Environment) -> ExitCode {
    let is_bare = words.is_empty() && environment.pod_namespace.is_none();
    match parse(words, environment) {
        Parsed::Print(text) => print(&text),
        Parsed::Refuse(problems) => {
            let code = refuse(&problems);
            if is_bare {
                complain(&format!(
                    "without a command, {PROGRAM} runs the operator; the commands are {}",
                    command_names().join(", ")
                ));
            }
            code
        }
        Parsed::Act(line) => match line.command {
            Some(Command::Docs { page: Page::Flags }) => print(&docs::flags()),
            Some(Command::Docs {
                page: Page::Metrics,
            }) => match docs::metrics() {
                Ok(text) => print(&text),
                Err(error) => fail(&error.into()),
            },
            // Ignoring the operator's --kubeconfig would read another cluster.
            Some(Command::Cluster(_)) => {
                wrong_input("flags before the command are the operator's; put the command first")
            }
            Some(Command::Offline(command)) => command.run(),
            Some(Command::Completion { shell }) => print(&completion::script(shell)),
            Some(Command::UpgradeCrds) => {
                let upgraded = crate::upgrade_crds::run(line.flags.source.kubeconfig.as_deref());
                upgraded.map_or_else(|error| fail(&error), |report| print(&report))
            }
            None => {
                let started = logging::install(&line.flags.logging).and_then(|()| {
                    let settings = Settings::new(&line.flags, environment)?;
                    let servers = &line.flags.servers;
                    if servers.metrics_insecure && servers.metrics_cert_path.is_some() {
                        tracing::warn!("--metrics-insecure overrides --metrics-cert-path: metrics are served without TLS");
                    }
                    serve(settings)
                });
                match started {
                    Ok(()) => ExitCode::SUCCESS,
                    Err(error) => fail(&error),
                }
            }
        },
    }
}

/// Runs the operator until a signal or a failure ends it.
fn serve(settings: Settings) -> anyhow::Result<()> {
    tracing::info!(
        version = build_info::VERSION,
        commit = build_info::COMMIT,
        namespace = %settings.identity.namespace,
        "starting"
    );
    tls_provider::install();
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads((cores / 2).clamp(1, WORKERS))
        .enable_all()
        .build()?;
    let ended = runtime.block_on(async {
        let shutdown = CancellationToken::new();
        let mut signals = JoinSet::new();
        signals.spawn(listen_for_signals(shutdown.clone()));
        let ended = wiring::run(settings, shutdown).await;
        signals.shutdown().await;
        ended
    });
    // Git jobs are already cancelled; one that hangs on the disk or DNS must not block the exit.
    runtime.shutdown_timeout(BLOCKING_JOBS_TIMEOUT);
    supervisor::stop_helm();
    ended?;
    tracing::info!("stopped");
    Ok(())
}

/// Starts the drain on the first signal and exits immediately on the second.
async fn listen_for_signals(shutdown: CancellationToken) {
    let signals = signal(SignalKind::terminate())
        .and_then(|terminate| Ok((terminate, signal(SignalKind::interrupt())?)));
    let (mut terminate, mut interrupt) = match signals {
        Ok(signals) => signals,
        Err(error) => {
            tracing::error!(%error, "cannot install signal handlers; shutdown will not drain");
            return;
        }
    };
    for attempt in 0..2 {
        let name = tokio::select! {
            _ = terminate.recv() => "SIGTERM",
            _ = interrupt.recv() => "SIGINT",
        };
        if attempt == 0 {
            tracing::info!(
                signal = name,
                "stopping; a second signal stops without draining"
            );
            shutdown.cancel();
        }
    }
    tracing::error!("stopped without draining");
    supervisor::stop_helm();
    std::process::exit(i32::from(FAILED));
}

fn refuse(problems: &[ValidationError]) -> ExitCode {
    if let [only] = problems
        && let Problem::UnknownCommand(message) = &only.problem
    {
        return wrong_input(message);
    }
    for problem in problems {
        complain(&problem.to_string());
    }
    wrong_input("nothing was started; see gitops-reverser --help")
}

fn command_names() -> Vec<String> {
    let program = crate::flags::command();
    let visible = program.get_subcommands().filter(|it| !it.is_hide_set());
    visible.map(|it| it.get_name().to_owned()).collect()
}

fn fail(error: &anyhow::Error) -> ExitCode {
    tracing::error!("{error:#}");
    complain(&format!("failed: {error:#}"));
    ExitCode::from(FAILED)
}
