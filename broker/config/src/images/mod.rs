//! Translates the conventions of Kafka's container images into configuration keys.
//!
//! `apache/kafka`, `confluentinc/cp-kafka` and `bitnami/kafka` have start-up scripts that turn
//! variables and mounted files into a `server.properties`. This module follows their rules, so the
//! rest of the broker knows only keys (docs/migrating/container-images.md).
//!
//! Conventions that depend on paths apply only in Sapwood's own images, which set [`ROOT`].

mod apache;
mod bitnami;
mod data_dir;
mod jaas_file;
mod java_options;
mod monitoring;
pub(crate) mod refusals;
pub(crate) mod registry;
mod security_variables;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::classify::{KeyKind, classify};
use super::environment::{KAFKA_PREFIX, SAPWOOD_PREFIX};
use super::layers::{Origin, StaticValue};
use super::listeners::{Endpoints, ListenerName, ProtocolMap, SecurityProtocol};
use super::problem::{Problem, Severity};
use super::value::Value;

/// The variable that tells the broker that it runs in an image. Its value is the image's root
/// directory.
const ROOT: &str = "SAPWOOD_IMAGE_ROOT";

/// The paths at which the images expect a mounted `server.properties`, in order of precedence.
const MOUNTED_FILES: [&str; 7] = [
    "/mnt/shared/config/server.properties",
    "/bitnami/kafka/config/server.properties",
    "/opt/bitnami/kafka/config/server.properties",
    "/etc/kafka/kafka.properties",
    "/etc/kafka/docker/server.properties",
    "/opt/kafka/config/server.properties",
    "/opt/kafka/config/kraft/server.properties",
];

/// Returns whether this module reads the variable, which is then not a key.
pub(crate) fn reads(variable: &str) -> bool {
    variable == ROOT || security_variables::image_of(variable).is_some() || bitnami::reads(variable)
}

/// Returns the root directory of the image that the process runs in, if it runs in one.
pub(crate) fn root(environment: &[(String, String)]) -> Option<&Path> {
    let found = environment.iter().find(|(name, value)| name == ROOT && !value.is_empty());
    found.map(|(_, value)| Path::new(value))
}

/// Returns the configuration file that the user has mounted into the image. The image's own files
/// at these paths are empty.
pub(crate) fn mounted_file(environment: &[(String, String)]) -> Option<PathBuf> {
    mounted_files(root(environment)?).next()
}

fn mounted_files(root: &Path) -> impl Iterator<Item = PathBuf> {
    let is_mounted = |path: &PathBuf| match std::fs::metadata(path) {
        Ok(file) => file.len() > 0,
        // The attempt to read it reports this error.
        Err(error) => error.kind() == std::io::ErrorKind::PermissionDenied,
    };
    MOUNTED_FILES.iter().map(move |path| under_root(root, path)).filter(is_mounted)
}

fn under_root(root: &Path, path: &str) -> PathBuf {
    root.join(path.trim_start_matches('/'))
}

/// The settings of a broker, while the conventions are applied to them.
pub(crate) struct Translation<'a> {
    pub(crate) environment: &'a [(String, String)],
    pub(crate) settings: &'a mut BTreeMap<String, StaticValue>,
    pub(crate) problems: &'a mut Vec<Problem>,
}

impl<'a> Translation<'a> {
    /// Applies all conventions. `has_file` is true if the command line names a file with settings.
    pub(crate) fn apply(&mut self, has_file: bool, data_directory: &Path) {
        self.join_continued_lines();
        apache::listeners(self);
        self.restore_listener_keys();
        refusals::check_ignored_by_bitnami(self);
        apache::keystores(self);
        // A script that names its own file also formats the directories, and so chooses the cluster
        // id.
        if !has_file {
            apache::cluster_id(self);
            refusals::check_mounted_files(self);
        }
        bitnami::defaults(self);
        let has_jaas_file = jaas_file::read(self);
        bitnami::security(self, has_jaas_file);
        refusals::check_java_options(self);
        monitoring::translate(self);
        data_dir::choose(self, data_directory);
    }

    /// Returns the value of a variable, unless it is empty.
    fn variable(&self, name: &str) -> Option<&'a str> {
        let found = self.environment.iter().find(|(other, _)| other == name);
        found.map(|(_, value)| value.as_str()).filter(|value| !value.is_empty())
    }

    fn root(&self) -> Option<&'a Path> {
        root(self.environment)
    }

    /// Returns a path of the images, below their root.
    fn path(&self, path: &str) -> PathBuf {
        under_root(self.root().unwrap_or(Path::new("/")), path)
    }

    fn get(&self, key: &str) -> Option<&str> {
        self.settings.get(key).map(|setting| setting.text.trim())
    }

    /// Returns the value of a key for a listener: its own, or else the general one.
    fn get_for(&self, listener: &ListenerName, key: &str) -> Option<&str> {
        self.get(&listener.key(key)).or_else(|| self.get(key))
    }

    /// Returns the variable that has set a key.
    fn variable_of(&self, key: &str) -> Option<&str> {
        match &self.settings.get(key)?.origin {
            Origin::Environment(name) => Some(name),
            _ => None,
        }
    }

    /// Sets a key for a variable. Sapwood's own variables and the command line take precedence.
    fn set(&mut self, key: &str, value: impl Into<String>, variable: &str) {
        let is_override = self.settings.get(key).is_some_and(|old| old.origin == Origin::Override);
        let is_ours = self.variable_of(key).is_some_and(|name| name.starts_with(SAPWOOD_PREFIX));
        if !is_override && !is_ours {
            self.settings.remove(key);
            self.set_default(key, value, Origin::Environment(variable.into()));
        }
    }

    /// Sets a key, unless it is set.
    fn set_default(&mut self, key: &str, value: impl Into<String>, origin: Origin) {
        self.settings.entry(key.into()).or_insert_with(|| StaticValue::new(value, origin));
    }

    /// Reads the file that a variable names. An unreadable file keeps the broker from starting.
    fn read(&mut self, path: &Path, variable: &str) -> Option<String> {
        let read = std::fs::read(path).map_err(|error| {
            let what = format!("{}, which {variable} names, cannot be read", path.display());
            let remedy = "Mount the file there, and let the broker's user read it";
            self.problems.push(Problem::error(what, error.to_string(), remedy));
        });
        read.ok().map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
    }

    fn warn(&mut self, problem: Problem) {
        self.problems.push(problem.with_severity(Severity::Warning));
    }

    /// Returns the listeners of this node and the listener of its controllers, with their
    /// protocols. Invalid values are reported later.
    fn listeners(&self) -> BTreeMap<ListenerName, SecurityProtocol> {
        let map = self.get("listener.security.protocol.map").unwrap_or_default();
        let map = ProtocolMap::parse(map).unwrap_or(ProtocolMap(BTreeMap::new()));
        let own = self.get("listeners").and_then(|text| Endpoints::parse(text).ok());
        let own = own.into_iter().flat_map(|all| all.0).map(|endpoint| endpoint.name);
        let with_protocol = |name| map.of(&name).map(|protocol| (name, protocol));
        own.chain(self.controller_listeners()).filter_map(with_protocol).collect()
    }

    fn controller_listeners(&self) -> impl Iterator<Item = ListenerName> {
        self.get("controller.listener.names")
            .into_iter()
            .flat_map(|names| names.split(','))
            .map(ListenerName::new)
    }

    /// The images copy their variables into a properties file, in which a backslash at the end of a
    /// line continues it.
    fn join_continued_lines(&mut self) {
        for setting in self.settings.values_mut().filter(|one| one.text.contains("\\\n")) {
            let Origin::Environment(variable) = &setting.origin else { continue };
            if variable.starts_with(KAFKA_PREFIX) {
                setting.text = setting.text.split("\\\n").map(str::trim_start).collect();
            }
        }
    }

    /// Restores the underscores of listener names and the dashes of mechanisms, which a variable
    /// with single underscores turns into dots.
    fn restore_listener_keys(&mut self) {
        let names: Vec<String> =
            self.listeners().keys().map(|name| name.as_str().to_lowercase()).collect();
        let restored = |key: &String| {
            let rest = key.strip_prefix("listener.name.")?.replace("scram.sha.", "scram-sha-");
            let named = names.iter().filter_map(|name| {
                let dotted = rest.strip_prefix(&name.replace(['_', '-'], "."));
                let general = dotted.or_else(|| rest.strip_prefix(name))?.strip_prefix('.')?;
                Some(format!("listener.name.{name}.{general}"))
            });
            // The names are sorted, so `sasl_ssl` is tried before `sasl`.
            let valid = named.rev().find(|key| matches!(classify(key), KeyKind::Listener(_)));
            valid.filter(|valid| valid != key).map(|valid| (key.clone(), valid))
        };
        let keys = self.settings.keys().filter(|key| self.variable_of(key).is_some());
        for (old, new) in keys.filter_map(restored).collect::<Vec<_>>() {
            if let Some(setting) = self.settings.remove(&old) {
                self.settings.insert(new, setting);
            }
        }
    }
}
