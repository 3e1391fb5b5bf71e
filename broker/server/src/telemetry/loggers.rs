//! Log levels per module, which can be changed at run time (KIP-412).
//!
//! A logger is a module, named like the `target` of its log lines; `root` is the whole program. A
//! logger without a level of its own inherits its parent's level. Levels set at run time are lost
//! when the process ends, as in Kafka: operators raise them to investigate a problem, and a restart
//! should reset them.
//!
//! The levels apply to the whole process, because it has a single log.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::OnceLock;

use parking_lot::Mutex;
use tracing::Level as TracingLevel;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;

/// The logger for the whole program.
pub const ROOT: &str = "root";

/// All loggers except [`ROOT`]: the modules of the broker, and its most important dependencies.
pub const LOGGERS: &[&str] = &[
    "broker",
    "broker::api",
    "broker::auth",
    "broker::backups",
    "broker::commands",
    "broker::config",
    "broker::console",
    "broker::controller",
    "broker::coordinator",
    "broker::group",
    "broker::housekeeping",
    "broker::kraft",
    "broker::link",
    "broker::machine",
    "broker::metadata",
    "broker::net",
    "broker::node",
    "broker::partition",
    "broker::platform",
    "broker::raft",
    "broker::reconcile",
    "broker::registry",
    "broker::replication",
    "broker::restore",
    "broker::server",
    "broker::share",
    "broker::telemetry",
    "broker::txn",
    "broker::znode",
    "broker::zookeeper",
    "openraft",
    "storage",
];

/// The logger of each module path. Users configure loggers, so their names do not follow the
/// crates. The first match applies.
const MODULES: &[(&str, &str)] = &[
    ("sapwood_config", "broker::config"),
    ("sapwood_console", "broker::console"),
    ("sapwood_http", "broker::console"),
    ("sapwood_platform", "broker::platform"),
    ("sapwood_raft", "broker::raft"),
    ("sapwood_registry", "broker::registry"),
    ("sapwood_schemas", "broker::registry"),
    ("sapwood_engine", "broker"),
    ("sapwood_server::lifecycle", "broker::server"),
    ("sapwood_server::access::auth", "broker::auth"),
    ("sapwood_server::access", "broker::node"),
    ("sapwood_server::auto_creation", "broker::api"),
    ("sapwood_server::backups::restore", "broker::restore"),
    ("sapwood_server::context", "broker::node"),
    ("sapwood_server::coordinators", "broker::node"),
    ("sapwood_server::logs::damage", "broker::housekeeping"),
    ("sapwood_server::logs::space", "broker::housekeeping"),
    ("sapwood_server::logs::sync", "broker::housekeeping"),
    ("sapwood_server::logs", "broker::node"),
    ("sapwood_server::peers", "broker::node"),
    ("sapwood_server::queues", "broker::replication"),
    ("sapwood_server::scheduling", "broker::node"),
    ("sapwood_server::schemas", "broker::registry"),
    ("sapwood_server", "broker"),
    ("broker::migration::kraft", "broker::kraft"),
    ("broker::migration", "broker::server"),
    ("broker::process", "broker::server"),
    ("broker::zookeeper::tree", "broker::znode"),
];

/// Returns the name under which a module logs, such as `broker::net::listener`.
pub fn logger_name(module: &str) -> String {
    let renamed =
        |(path, logger): &(&str, &str)| Some(format!("{logger}{}", module.strip_prefix(path)?));
    MODULES.iter().find_map(renamed).unwrap_or_else(|| module.to_owned())
}

/// A log level, with Kafka's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// Log nothing.
    Off,
    /// Errors that end the process. Sapwood treats this level like `Error`.
    Fatal,
    /// Problems that need attention.
    Error,
    /// Possible problems.
    Warn,
    /// Important events.
    Info,
    /// Details that help with debugging.
    Debug,
    /// Every step.
    Trace,
}

impl Level {
    /// All levels, in Kafka's order.
    pub const ALL: &'static [Self] =
        &[Self::Debug, Self::Error, Self::Fatal, Self::Info, Self::Off, Self::Trace, Self::Warn];

    /// Returns the level with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|level| level.name() == name)
    }

    /// Returns the name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Off => "OFF",
            Self::Fatal => "FATAL",
            Self::Error => "ERROR",
            Self::Warn => "WARN",
            Self::Info => "INFO",
            Self::Debug => "DEBUG",
            Self::Trace => "TRACE",
        }
    }

    const fn filter(self) -> LevelFilter {
        match self {
            Self::Off => LevelFilter::OFF,
            Self::Fatal | Self::Error => LevelFilter::ERROR,
            Self::Warn => LevelFilter::WARN,
            Self::Info => LevelFilter::INFO,
            Self::Debug => LevelFilter::DEBUG,
            Self::Trace => LevelFilter::TRACE,
        }
    }
}

/// A function that applies new levels to the log.
type Apply = Box<dyn Fn(Targets) + Send + Sync>;

/// The log levels of the process.
pub struct Loggers {
    /// The levels at startup.
    base: Targets,
    set: Mutex<BTreeMap<&'static str, Level>>,
    apply: Apply,
}

static PROCESS: OnceLock<Loggers> = OnceLock::new();

impl Loggers {
    /// Creates loggers with the levels in `base`. After each change, `apply` is called with all
    /// levels.
    pub fn new(base: Targets, apply: impl Fn(Targets) + Send + Sync + 'static) -> Self {
        Self { base, set: Mutex::default(), apply: Box::new(apply) }
    }

    /// Makes these the loggers of the process. Only the first call has an effect.
    pub fn install(self) {
        drop(PROCESS.set(self));
    }

    /// Returns the loggers of the process; `None` if no log has been set up.
    pub fn of_process() -> Option<&'static Self> {
        PROCESS.get()
    }

    /// Returns the logger with this name. [`ROOT`] is matched case-insensitively, because older
    /// versions of Kafka use upper case.
    pub fn find(name: &str) -> Option<&'static str> {
        let is_root = name.eq_ignore_ascii_case(ROOT).then_some(ROOT);
        is_root.or_else(|| LOGGERS.iter().copied().find(|logger| *logger == name))
    }

    /// Returns all loggers with their effective levels.
    pub fn all(&self) -> Vec<(&'static str, Level)> {
        let set = self.set.lock();
        let targets = self.targets(&set);
        let level =
            |logger| set.get(logger).copied().unwrap_or_else(|| effective(&targets, logger));
        std::iter::once(ROOT)
            .chain(LOGGERS.iter().copied())
            .map(|logger| (logger, level(logger)))
            .collect()
    }

    /// Sets or resets the levels of several loggers at once.
    pub fn change(&self, changes: impl IntoIterator<Item = (&'static str, Option<Level>)>) {
        let mut set = self.set.lock();
        for (logger, level) in changes {
            match level {
                Some(level) => drop(set.insert(logger, level)),
                None => drop(set.remove(logger)),
            }
        }
        (self.apply)(self.targets(&set));
    }

    fn targets(&self, set: &BTreeMap<&'static str, Level>) -> Targets {
        let default = set.get(ROOT).map(|level| level.filter()).or(self.base.default_level());
        let own = set.iter().filter(|(logger, _)| **logger != ROOT);
        self.base
            .clone()
            .with_targets(own.map(|(logger, level)| (*logger, level.filter())))
            .with_default(default.unwrap_or(LevelFilter::OFF))
    }
}

/// Returns the most detailed level that is enabled for this logger.
fn effective(targets: &Targets, logger: &str) -> Level {
    let target = if logger == ROOT { "" } else { logger };
    let levels = [
        (TracingLevel::TRACE, Level::Trace),
        (TracingLevel::DEBUG, Level::Debug),
        (TracingLevel::INFO, Level::Info),
        (TracingLevel::WARN, Level::Warn),
        (TracingLevel::ERROR, Level::Error),
    ];
    let is_enabled =
        levels.into_iter().find(|(tracing_level, _)| targets.would_enable(target, tracing_level));
    is_enabled.map_or(Level::Off, |(_, level)| level)
}

impl fmt::Debug for Loggers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Loggers")
            .field("base", &self.base)
            .field("set", &self.set)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::Path;
    use std::sync::Arc;

    use super::*;

    #[test]
    fn a_logger_has_its_own_level_or_that_of_its_parent() {
        let applied = Arc::new(Mutex::new(Targets::new()));
        let recorder = Arc::clone(&applied);
        let base: Targets = "info,openraft=warn".parse().expect("directives");
        let loggers = Loggers::new(base, move |targets| *recorder.lock() = targets);
        let level = |logger: &str| {
            loggers.all().into_iter().find(|(name, _)| *name == logger).map(|(_, level)| level)
        };
        assert_eq!((level("root"), level("openraft")), (Some(Level::Info), Some(Level::Warn)));
        loggers.change([("broker::net", Some(Level::Debug)), ("root", Some(Level::Fatal))]);
        assert_eq!(level("broker::net"), Some(Level::Debug));
        assert_eq!((level("root"), level("broker")), (Some(Level::Fatal), Some(Level::Error)));
        let is_enabled =
            |target: &str, tracing_level| applied.lock().would_enable(target, &tracing_level);
        assert!(is_enabled("broker::net::listener", TracingLevel::DEBUG));
        assert!(
            !is_enabled("broker::api", TracingLevel::INFO)
                && is_enabled("broker::api", TracingLevel::ERROR)
        );
        loggers.change([("broker::net", None), ("root", None)]);
        assert_eq!(level("broker::net"), Some(Level::Info));
        assert!(!is_enabled("broker::net::listener", TracingLevel::DEBUG));
    }

    #[test]
    fn every_module_of_the_broker_is_a_logger() {
        let broker = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let mut paths: Vec<String> = MODULES.iter().map(|(path, _)| (*path).to_owned()).collect();
        for (name, dir) in
            [("broker", "src"), ("sapwood_engine", "engine/src"), ("sapwood_server", "server/src")]
        {
            let entries = std::fs::read_dir(broker.join(dir)).expect("the sources").flatten();
            let dirs = entries.filter(|entry| entry.path().is_dir());
            paths.extend(dirs.map(|entry| format!("{name}::{}", entry.file_name().display())));
        }
        let modules: BTreeSet<String> = paths.iter().map(|path| logger_name(path)).collect();
        let known: BTreeSet<String> = LOGGERS
            .iter()
            .filter(|logger| logger.starts_with("broker"))
            .map(|name| (*name).to_owned())
            .collect();
        assert_eq!(known, modules);
    }
}
