//! Starting and stopping: turns a command line into a running broker, and shuts the broker down.
//!
//! The startup order is: configuration; log dirs (locked, and verified to belong to this node); the
//! Raft log, from which the metadata is rebuilt; registration, which raises the leader epochs;
//! partitions; serving clients. Only then does the broker report that it is ready. Shutdown uses
//! the reverse order. A clean shutdown leaves a marker, so that the next start can skip recovery.

use std::fmt::Display;
use std::io;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::process::ExitCode;

use cli::Failure;
use cli::terminal::{print_error, print_note};
use config::{ConfigError, RegistryContainer, Settings, Severity, Sources, load};
use rustix::process::{Pid, Resource, Rlimit, getrlimit, setrlimit};
use server::lifecycle::StartError;
use server::lifecycle::load_checked;

use super::allocator;
use super::demo::Demo;
use super::dev::{DevOptions, EphemeralDir};
use super::dev_banner::Banner;
use super::dev_cluster;
use super::logging::{self, LogFormat};
use super::registry_proxy;
use super::running::Running;
use super::signals::StopSignals;
use super::supervisor;

/// The arguments of `sapwood server start`.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct StartArguments {
    /// The configuration file, in the format of Kafka's server.properties
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Set a key, as in server.properties; takes precedence over the file
    #[arg(long = "override", value_name = "KEY=VALUE")]
    pub overrides: Vec<String>,
    /// Short for --override node.id=ID
    #[arg(long, value_name = "ID")]
    pub node_id: Option<i32>,
    /// Short for --override log.dirs=DIR
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// Short for --override listeners=PLAINTEXT://HOST:PORT
    #[arg(long, value_name = "HOST:PORT")]
    pub listen: Option<String>,
    /// Short for --override advertised.listeners=PLAINTEXT://HOST:PORT
    #[arg(long, value_name = "HOST:PORT")]
    pub advertise: Option<String>,
    /// Warn about unknown keys instead of refusing them
    #[arg(long)]
    pub lenient: bool,
    /// The format of the log
    #[arg(long, value_enum, default_value_t, value_name = "FORMAT")]
    pub log_format: LogFormat,
    /// Stop when the parent with this process id exits; set by `sapwood dev` for its brokers
    #[arg(long, hide = true, value_name = "PID", value_parser = clap::value_parser!(i32).range(1..))]
    pub parent: Option<i32>,
}

impl StartArguments {
    /// Returns the settings that take precedence over the file: those of the short flags, then
    /// those of `--override`.
    pub(crate) fn settings(&self) -> Vec<String> {
        let plaintext = |key: &str, at: &String| format!("{key}=PLAINTEXT://{at}");
        let short = [
            self.node_id.map(|id| format!("node.id={id}")),
            self.dir.as_ref().map(|dir| format!("log.dirs={}", dir.display())),
            self.listen.as_ref().map(|at| plaintext("listeners", at)),
            self.advertise.as_ref().map(|at| plaintext("advertised.listeners", at)),
        ];
        short.into_iter().flatten().chain(self.overrides.iter().cloned()).collect()
    }

    /// Loads the configuration that the node is started with, for a command that acts on that node.
    pub(crate) fn load(&self) -> Result<Settings, Failure> {
        Ok(load(&self.sources()?).into_settings().map_err(|error| invalid(&error))?.0)
    }

    /// Returns the sources of that configuration.
    pub(crate) fn sources(&self) -> Result<Sources, Failure> {
        let sources = Sources::of_process(self.config.as_deref(), self.settings(), self.lenient);
        sources.map_err(|error| invalid(&error))
    }
}

fn invalid(error: &ConfigError) -> Failure {
    Failure::usage("the configuration of the node is invalid").because(error.to_string())
}

/// The exit codes of the broker, besides 0.
mod exit {
    /// The broker could not start, or had to stop.
    pub(super) const FAILED: u8 = 1;
    /// The configuration is invalid.
    pub(super) const CONFIGURATION: u8 = 2;
}

/// Runs `sapwood dev`.
pub fn dev(options: &DevOptions) -> ExitCode {
    let parent = options.watched_parent();
    logging::begin(options.log_format, "warn");
    if options.nodes > 1 && options.port == 0 {
        let message = "a cluster needs consecutive ports; give --port the first of them, not 0";
        return fail(exit::CONFIGURATION, message);
    }
    let options = &options.clone().avoiding_busy_registry_port();
    let ephemeral =
        match options.ephemeral.then(|| EphemeralDir::choose(&options.overrides)).transpose() {
            Ok(dir) => dir,
            Err(message) => return fail(exit::CONFIGURATION, &message),
        };
    let chosen =
        ephemeral.as_ref().map(|dir| dir.path().to_owned()).or_else(|| options.dir.clone());
    // The default directory depends on the environment.
    let sources = Sources::of_process(None, Vec::new(), false).and_then(|sources| {
        let dir = chosen.unwrap_or(sources.data_directory);
        let sources = Sources::of_process(None, options.settings(&dir), false)?;
        Ok((sources, dir))
    });
    match sources {
        Ok((_, dir)) if options.nodes > 1 => run_to_end(dev_cluster::run(options, dir, parent)),
        Ok((sources, dir)) => {
            let shutdown = ShutdownPolicy { parent, interrupts_start: !options.ephemeral };
            serve(&sources, shutdown, dev_cluster::prepare_demo(options, &dir), |running| {
                let address = running.first_address();
                let demo = address.parse().ok().filter(|_| options.demo);
                let console = running.http_address();
                let registry = running.registry_address();
                let members = Vec::new();
                Banner { options, address, console, registry, dir: &dir, members }.print()?;
                Ok(demo.map(|address| Demo::begin(vec![address])))
            })
        }
        Err(error) => fail(exit::CONFIGURATION, &error.to_string()),
    }
}

/// Runs `sapwood server start`.
pub fn run(arguments: &StartArguments) -> ExitCode {
    logging::begin(arguments.log_format, "info");
    let sources =
        Sources::of_process(arguments.config.as_deref(), arguments.settings(), arguments.lenient);
    let sources = match sources {
        Ok(sources) => sources,
        Err(error) => return fail(exit::CONFIGURATION, &error.to_string()),
    };
    let parent = arguments.parent.and_then(Pid::from_raw);
    let shutdown = ShutdownPolicy { parent, interrupts_start: true };
    match RegistryContainer::of(&sources) {
        None => serve(&sources, shutdown, async { Ok(()) }, |running| {
            let addresses = running.addresses();
            print_note(format!("sapwood {} serves on {addresses}", env!("CARGO_PKG_VERSION")));
            if sources.is_in_image() {
                announce_as_kafka(&sources);
            }
            Ok(None)
        }),
        Some(Ok(container)) => {
            raise_file_limit();
            run_to_end(registry_proxy::run(container))
        }
        Some(Err(error)) => fail(exit::CONFIGURATION, &error.to_string()),
    }
}

/// Prints the phrases that Testcontainers and start-up scripts wait for in the log of Kafka's
/// images.
fn announce_as_kafka(sources: &Sources) {
    let id = load(sources).config().cluster.node_id;
    print_note(format!(
        "for tools that wait for Kafka: [KafkaServer id={id}] started. Transitioning from RECOVERY to RUNNING. \
         [KafkaRaftServer nodeId={id}] Kafka Server started"
    ));
}

/// Raises the limit on file descriptors as far as the system allows. Connections would soon use up
/// a shell's usual 1,024.
fn raise_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    let set = |current| setrlimit(Resource::Nofile, Rlimit { current, ..limit });
    if set(limit.maximum).is_err() && limit.current.is_some_and(|current| current < OPEN_MAX) {
        // If this is refused too, the limit stays as it was.
        let _ = set(Some(OPEN_MAX));
    }
}

/// A limit on file descriptors that macOS accepts. It reports no maximum, but may refuse more.
const OPEN_MAX: u64 = 10_240;

/// The number of tasks that a thread runs before it checks for new events.
const EVENT_INTERVAL: u32 = 4;

/// The minimum number of threads that serve connections, even with fewer processors: while some are
/// busy with large requests, the remaining threads handle the other requests
/// (docs/decisions/scheduler.md).
const THREADS_MIN: usize = 8;

fn runtime() -> io::Result<tokio::runtime::Runtime> {
    let processors = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(processors.max(THREADS_MIN))
        .enable_all()
        .thread_name("network")
        // Each task may run for a long time slice, so check for new events after only a few tasks.
        .event_interval(EVENT_INTERVAL)
        .build()
}

/// Tells the Kerberos library where the keytab is. The library reads the path from the environment,
/// but Kafka configures it in JAAS.
#[cfg(feature = "gssapi")]
#[expect(unsafe_code, reason = "changes the environment")]
fn export_keytab_path(settings: &Settings) {
    let listeners = &settings.broker().cluster.listeners;
    let logins = listeners.iter().filter_map(|listener| listener.logins.as_ref());
    if let Some(keytab) = logins.filter_map(|logins| logins.kerberos.keytab.as_ref()).next() {
        // SAFETY: there is only one thread so far, so no other thread reads the environment.
        unsafe { std::env::set_var("KRB5_KTNAME", keytab) };
    }
}

/// When a broker stops.
#[derive(Clone, Copy)]
struct ShutdownPolicy {
    /// The process whose end counts as a signal to stop.
    parent: Option<Pid>,
    /// False if a signal has to wait until the broker has started. The threads of an interrupted
    /// start keep writing, and would recreate an ephemeral directory after its removal.
    interrupts_start: bool,
}

/// Awaits `prepare`, and then serves until asked to stop. If `announce` begins a demo, that stops
/// before the broker.
fn serve(
    sources: &Sources,
    shutdown: ShutdownPolicy,
    prepare: impl Future<Output = io::Result<()>>,
    announce: impl FnOnce(&Running) -> io::Result<Option<Demo>>,
) -> ExitCode {
    raise_file_limit();
    let settings = match configure(sources) {
        Ok(settings) => settings,
        Err(code) => return code,
    };
    #[cfg(feature = "gssapi")]
    export_keytab_path(&settings);
    run_to_end(run_until_signal(settings, shutdown, prepare, announce))
}

/// Runs the main task of the process on a new runtime, and reports its error.
fn run_to_end<E: Display>(task: impl Future<Output = Result<(), E>>) -> ExitCode {
    let runtime = match runtime() {
        Ok(runtime) => runtime,
        Err(error) => return fail(exit::FAILED, &format!("cannot start threads: {error}")),
    };
    let ended = cli::block_on(&runtime, task);
    // After a clean shutdown there is nothing left to wait for, and an interrupted startup must not
    // delay the exit. `shutdown_background` would detach the threads while they end, which can
    // crash the process (glibc bug 19951).
    std::mem::forget(runtime);
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => fail(exit::FAILED, &error.to_string()),
    }
}

async fn run_until_signal(
    settings: Settings,
    shutdown: ShutdownPolicy,
    prepare: impl Future<Output = io::Result<()>>,
    announce: impl FnOnce(&Running) -> io::Result<Option<Demo>>,
) -> Result<(), StartError> {
    // Installed first, so that no signal is missed while the broker starts.
    let mut stop = StopSignals::listen(shutdown.parent)?;
    supervisor::starting();
    tokio::select! {
        prepared = prepare => prepared?,
        reason = stop.recv() => {
            report_stopping(reason);
            return Ok(());
        }
    }
    let running = tokio::select! {
        running = Box::pin(Running::start(settings)) => running?,
        // Startup may be interrupted at any step: the next start continues from the state on disk.
        reason = stop.recv(), if shutdown.interrupts_start => {
            report_stopping(reason);
            return Ok(());
        }
    };
    supervisor::serving(&running.addresses());
    allocator::purge_when_scarce(running.memory_bytes());
    // The watchdog task runs until the runtime ends: closing many logs may take longer than the
    // watchdog's timeout.
    let _watchdog = supervisor::watchdog();
    if let Some(text) = cli::unoptimized_note() {
        print_note(text);
    }
    let demo = match announce(&running) {
        Ok(demo) => demo,
        // Nobody has learnt the addresses. Stop cleanly, so that no file appears after an ephemeral
        // directory has been removed.
        Err(error) => {
            running.stop().await;
            return Err(error.into());
        }
    };
    let reason = tokio::select! {
        reason = stop.recv() => reason,
        failed = running.failed() => {
            supervisor::stopping("an error");
            return Err(failed);
        }
    };
    report_stopping(reason);
    if let Some(demo) = demo {
        demo.stop().await;
    }
    tokio::select! {
        biased;
        () = running.drain_queues() => {}
        reason = stop.recv() => tracing::warn!(reason, "no longer waiting for share groups"),
        failed = running.failed() => return Err(failed),
    }
    running.stop().await;
    tracing::info!("stopped");
    Ok(())
}

fn report_stopping(reason: &str) {
    tracing::info!(reason, "stopping");
    supervisor::stopping(reason);
}

fn configure(sources: &Sources) -> Result<Settings, ExitCode> {
    match load_checked(sources).into_settings() {
        Ok((settings, report)) => {
            for problem in &report.problems {
                match problem.severity {
                    Severity::Info => tracing::info!("{problem}"),
                    _ => tracing::warn!("{problem}"),
                }
            }
            Ok(settings)
        }
        Err(error) => Err(fail(exit::CONFIGURATION, &error.to_string())),
    }
}

fn fail(code: u8, message: &str) -> ExitCode {
    print_error(format!("error: {message}"));
    ExitCode::from(code)
}
