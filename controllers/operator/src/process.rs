//! Process lifecycle, from arguments to exit code.

use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use clap::Subcommand as _;
use clap::error::ErrorKind;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::environment::Environment;
use crate::flags::local::{self, ClusterCommand, LocalCommand, OfflineCommand};
use crate::flags::{
    Command, PROGRAM, Page, Parsed, Problem, ValidationError, parse, unknown_command,
};
use crate::settings::Settings;
use crate::{build_info, completion, docs, logging, wiring};
use cli::{FAILED, WRONG_INPUT, complain};

/// The maximum number of async worker threads; half of the cores are used. Long jobs run on blocking threads, so more
/// workers would only cost memory and wakeups.
const WORKERS: usize = 4;

/// How long blocking jobs may delay the exit.
const BLOCKING_JOBS_TIMEOUT: Duration = Duration::from_secs(3);

/// Does what the command line asks for and returns how it ended. `program` is the path that the binary was called by.
pub fn run(program: &str, words: Vec<String>, environment: &Environment) -> ExitCode {
    let name = Path::new(program)
        .file_name()
        .unwrap_or_default()
        .to_string_lossy();
    if name.starts_with("kubectl_complete-") {
        print(&completion::for_kubectl(&words))
    } else if name.starts_with("kubectl-") {
        run_local("kubectl reverser", &words)
    } else if words
        .first()
        .is_some_and(|word| ClusterCommand::has_subcommand(word))
    {
        run_local(PROGRAM, &words)
    } else {
        run_with_operator_flags(words, environment)
    }
}

fn run_local(program: &str, words: &[String]) -> ExitCode {
    match local::parse(program, words) {
        Ok(LocalCommand::Cluster(command)) => match command {
            ClusterCommand::Diff(arguments) => cli::diff(&arguments),
            ClusterCommand::Pull(arguments) => cli::pull(&arguments),
            ClusterCommand::Init(arguments) => cli::init(&arguments),
        },
        Ok(LocalCommand::Offline(command)) => run_offline(&command),
        Err(error) if error.kind() == ErrorKind::InvalidSubcommand => {
            wrong_input(&unknown_command(&error, program))
        }
        Err(error) if error.use_stderr() => wrong_input(error.to_string().trim_end()),
        Err(help) => print(&help.to_string()),
    }
}

fn run_offline(command: &OfflineCommand) -> ExitCode {
    match command {
        OfflineCommand::Analyze(arguments) => cli::analyze(arguments),
        OfflineCommand::Plan(arguments) => cli::plan(arguments),
    }
}

fn run_with_operator_flags(words: Vec<String>, environment: &Environment) -> ExitCode {
    match parse(words, environment) {
        Parsed::Print(text) => print(&text),
        Parsed::Refuse(problems) => refuse(&problems),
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
            Some(Command::Offline(command)) => run_offline(&command),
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
    if rustls::crypto::ring::default_provider()
        .install_default()
        .is_err()
    {
        anyhow::bail!("another TLS crypto provider is already installed");
    }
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
    std::process::exit(i32::from(FAILED));
}

fn print(text: &str) -> ExitCode {
    let mut out = std::io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::from(FAILED),
    }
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

fn wrong_input(message: &str) -> ExitCode {
    complain(message);
    ExitCode::from(WRONG_INPUT)
}

fn fail(error: &anyhow::Error) -> ExitCode {
    tracing::error!("{error:#}");
    complain(&format!("failed: {error:#}"));
    ExitCode::from(FAILED)
}
