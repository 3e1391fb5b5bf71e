//! Our own broker as a child process.

use super::{Child, Properties, paths, remove_inherited_settings, run_checked};
use anyhow::{Context, Result};
use rustix::process::{Resource, getrlimit, setrlimit};
use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::OnceLock;
use std::time::Duration;
use tempfile::TempDir;

/// A single broker starts within a second on an idle machine, but tests may share the machine with
/// compilers.
const START_LIMIT: Duration = Duration::from_secs(60);
/// The time limit for a graceful shutdown, which closes every log.
const STOP_LIMIT: Duration = Duration::from_secs(60);
/// The time limit for a build from scratch on two busy cores.
const BUILD_LIMIT: Duration = Duration::from_secs(1800);

/// The `sapwood` binary, built with the profile of the test on the first call in a process.
/// `SAPWOOD_BINARY` names another one to use instead.
pub fn binary() -> Result<&'static Path> {
    static BINARY: OnceLock<PathBuf> = OnceLock::new();
    static BUILDING: std::sync::Mutex<()> = std::sync::Mutex::new(());
    let _one_at_a_time = BUILDING.lock();
    if let Some(path) = BINARY.get() {
        return Ok(path);
    }
    raise_file_limit()?;
    let path = match std::env::var_os("SAPWOOD_BINARY") {
        Some(path) => path.into(),
        None => build("--bin", "sapwood")?.join("sapwood"),
    };
    Ok(BINARY.get_or_init(|| path))
}

/// Raises the soft limit on open files. All tests of an executable share it, and several of them
/// hold hundreds of connections.
fn raise_file_limit() -> Result<()> {
    const FILES: u64 = 8192;
    let mut limit = getrlimit(Resource::Nofile);
    let wanted = limit.maximum.map_or(FILES, |maximum| maximum.min(FILES));
    limit.current = limit.current.map(|current| current.max(wanted));
    setrlimit(Resource::Nofile, limit).context("raise the limit on open files")
}

/// Builds a binary or an example with the profile of the running test, so that an optimized test
/// gets an optimized program. Returns the directory of that profile, such as `target/debug`.
pub fn build(kind: &str, name: &str) -> Result<PathBuf> {
    // The test is `target/PROFILE/build/PACKAGE/HASH/out/NAME`.
    let test = std::env::current_exe().context("the path of the test")?;
    let dir = test.ancestors().nth(5).context("the test is outside a target directory")?;
    let mut profile = dir.file_name().context("the test is outside a target directory")?;
    if profile == "debug" {
        profile = "test".as_ref();
    }
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(paths::workspace()).args(["build", "--quiet", "--profile"]).arg(profile);
    // With the workspace and a test selected, cargo gives the dependencies the same features as in
    // `cargo test --workspace`, and so reuses that build.
    cargo.args(["--workspace", kind, name, "--test", "sim"]);
    run_checked(&format!("cargo build of {name}"), &mut cargo, BUILD_LIMIT)?;
    Ok(dir.to_owned())
}

/// Environment variables for a broker, in addition to those of the test.
pub type Environment = Vec<(&'static str, OsString)>;

/// A running broker with its settings. Its directory, if temporary, is removed when it is dropped.
#[derive(Debug)]
pub struct Sapwood {
    child: Child,
    properties: Properties,
    environment: Environment,
    /// The path of the binary, if the broker runs another release.
    release: Option<PathBuf>,
    _dir: Option<TempDir>,
}

impl Sapwood {
    /// Starts a broker in a temporary directory, with the usual test settings.
    pub fn start() -> Result<Self> {
        Self::start_with(|_| ())
    }

    /// Like [`Sapwood::start`], with changed settings.
    pub fn start_with(change: impl FnOnce(&mut Properties)) -> Result<Self> {
        Self::start_in(Environment::new(), change)
    }

    /// Like [`Sapwood::start_with`], with environment variables that also apply after restarts.
    pub fn start_in(
        environment: Environment,
        change: impl FnOnce(&mut Properties),
    ) -> Result<Self> {
        let dir = TempDir::new().context("a directory for the broker")?;
        let mut properties = Properties::alone(dir.path());
        change(&mut properties);
        let mut broker = Self::begin(properties, environment, None)?;
        broker._dir = Some(dir);
        Ok(broker)
    }

    /// Starts a broker with exactly these settings. Its directory is kept.
    pub fn start_from(properties: Properties) -> Result<Self> {
        Self::begin(properties, Environment::new(), None)
    }

    /// Like [`Sapwood::start_from`], with environment variables that also apply after restarts.
    pub fn start_from_in(properties: Properties, environment: Environment) -> Result<Self> {
        Self::begin(properties, environment, None)
    }

    /// Like [`Sapwood::start_from`], with the binary of another release.
    pub fn of_release(properties: Properties, binary: &Path) -> Result<Self> {
        Self::begin(properties, Environment::new(), Some(binary.to_owned()))
    }

    fn begin(
        properties: Properties,
        environment: Environment,
        release: Option<PathBuf>,
    ) -> Result<Self> {
        let child = Self::launched(&properties, &environment, release.as_deref())?;
        let mut broker = Self { child, properties, environment, release, _dir: None };
        broker.await_serving()?;
        Ok(broker)
    }

    fn launched(
        properties: &Properties,
        environment: &Environment,
        release: Option<&Path>,
    ) -> Result<Child> {
        let program = match release {
            Some(other) => other,
            None => binary()?,
        };
        let mut command = Command::new(program);
        command.envs(environment.iter().map(|(name, value)| (name, value)));
        Self::launch(properties, command)
    }

    /// Starts the broker without waiting until it is serving. `command` may wrap it in another
    /// program, such as strace.
    pub fn launch(properties: &Properties, mut command: Command) -> Result<Child> {
        let file = properties.write().context("write server.properties")?;
        remove_inherited_settings(&mut command);
        command.args(["server", "start", "--config"]).arg(file).env("NO_COLOR", "1");
        Child::start("sapwood", &mut command, &properties.dir().join("broker.log"))
    }

    fn await_serving(&mut self) -> Result<()> {
        let address = self.address();
        let child = &mut self.child;
        let serving = super::wait::until("sapwood to serve", START_LIMIT, || match child.ended() {
            Some(status) => {
                Some(Err(anyhow::anyhow!("sapwood exited with {status} instead of serving")))
            }
            None => super::is_serving(address).then_some(Ok(())),
        });
        match serving {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(error.context(child.output_tail())),
            Err(late) => Err(anyhow::Error::new(late).context(child.output_tail())),
        }
    }

    /// The address for clients.
    pub fn address(&self) -> SocketAddr {
        self.properties.address()
    }

    /// The broker's settings.
    pub fn properties(&self) -> &Properties {
        &self.properties
    }

    /// The broker's process id.
    pub fn pid(&self) -> u32 {
        self.child.pid()
    }

    /// The process.
    pub fn child(&mut self) -> &mut Child {
        &mut self.child
    }

    /// Sends SIGTERM, and waits for an orderly shutdown.
    pub fn stop(&mut self) -> Result<ExitStatus> {
        self.child.stop(STOP_LIMIT)
    }

    /// Kills it with SIGKILL.
    pub fn kill(&mut self) {
        self.child.kill();
    }

    /// Restarts it on the same directory and port. Kills it first if it still runs.
    pub fn restart(&mut self) -> Result<()> {
        self.restart_without_waiting()?;
        self.await_serving()
    }

    /// Like [`Sapwood::restart`], with changed settings.
    pub fn restart_with(&mut self, change: impl FnOnce(&mut Properties)) -> Result<()> {
        self.configure(change);
        self.restart()
    }

    /// Changes the settings for the next start.
    pub fn configure(&mut self, change: impl FnOnce(&mut Properties)) {
        change(&mut self.properties);
    }

    /// Like [`Sapwood::restart`], but does not wait: a broker that cannot reach a controller never
    /// becomes ready.
    pub fn restart_without_waiting(&mut self) -> Result<()> {
        // The old process must release its ports before the new one binds them.
        self.kill();
        let release = self.release.as_deref();
        self.child = Self::launched(&self.properties, &self.environment, release)?;
        Ok(())
    }
}
