//! Configuration providers, which replace variables such as
//! `${file:/etc/secrets.properties:password}` in values (KIP-297, KIP-421).
//!
//! The three providers that come with Kafka are supported, with the limits of KIP-887 and KIP-993.
//! As in Kafka, a variable that names no configured provider is plain text, and a provided value is
//! not searched for further variables. Kafka also keeps a variable that its provider cannot
//! resolve, so that it becomes the password. Here, that is an error.
//!
//! Errors name files and variables, but never contain a provided value.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use regex::Regex;

use super::Properties;
use crate::pattern;

/// The key that lists the names of the providers.
const LIST: &str = "config.providers";
/// The Java package of Kafka's providers.
const PACKAGE: &str = "org.apache.kafka.common.config.provider.";
/// The maximum size of a file that a provider reads. Kubernetes has the same limit for a Secret.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The providers of a configuration, by name.
#[derive(Debug, Default)]
pub struct Providers(BTreeMap<String, Provider>);

#[derive(Debug)]
enum Provider {
    /// `${name:path:key}` is a key in a properties file.
    File(AllowedPaths),
    /// `${name:directory:file}` is the content of a file.
    Directory(AllowedPaths),
    /// `${name:variable}` is an environment variable whose name matches the pattern, if there is
    /// one.
    Environment(Option<Regex>),
}

/// The files and directories that a provider may read, without symbolic links. All are allowed if
/// the list is empty.
#[derive(Debug)]
struct AllowedPaths(Vec<PathBuf>);

/// A variable in a value: `${provider:key}` or `${provider:path:key}`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Variable<'a> {
    /// The name of the provider.
    pub provider: &'a str,
    path: &'a str,
    key: &'a str,
    /// The whole variable, and its position in the value.
    text: &'a str,
    start: usize,
}

/// An invalid provider, or a variable that cannot be resolved.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{subject}: {reason}. {remedy}")]
pub struct ProviderError {
    /// The key that configures the provider, or the variable.
    pub subject: String,
    /// The reason.
    pub reason: String,
    /// The remedy, as an instruction.
    pub remedy: String,
}

impl ProviderError {
    fn new(subject: &str, reason: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { subject: subject.into(), reason: reason.into(), remedy: remedy.into() }
    }
}

impl Providers {
    /// The key that lists the providers. The keys that configure them begin with it.
    pub const KEY: &str = LIST;

    /// Creates the providers that `config.providers` lists in these keys and values.
    pub fn new<'a>(all: impl Iterator<Item = (&'a str, &'a str)>) -> Result<Self, ProviderError> {
        let all: BTreeMap<&str, &str> = all.map(|(key, value)| (key, value.trim())).collect();
        let names = list_items(all.get(LIST).copied().unwrap_or_default());
        let named = |name: &str| Ok((name.to_owned(), Provider::new(name, &all)?));
        names.map(named).collect::<Result<_, _>>().map(Self)
    }

    /// Returns whether the key is the class or a parameter of a provider.
    pub fn is_provider_key(key: &str) -> bool {
        let rest = key.strip_prefix(LIST).and_then(|rest| rest.strip_prefix('.'));
        rest.is_some_and(|rest| rest.ends_with(".class") || rest.contains(".param."))
    }

    /// Replaces the variables in a value. Returns `None` if it has no variable of these providers.
    pub fn resolve(
        &self,
        value: &str,
        environment: impl Fn(&str) -> Option<String>,
    ) -> Result<Option<String>, ProviderError> {
        let mut resolved = String::new();
        let mut end = 0;
        for variable in Variable::all_in(value) {
            let Some(provider) = self.0.get(variable.provider) else { continue };
            resolved.push_str(&value[end..variable.start]);
            resolved.push_str(&provider.get(variable, &environment)?);
            end = variable.start + variable.text.len();
        }
        Ok((end > 0).then(|| resolved + &value[end..]))
    }
}

impl Provider {
    fn new(name: &str, all: &BTreeMap<&str, &str>) -> Result<Self, ProviderError> {
        let class_key = format!("{LIST}.{name}.class");
        let prefix = format!("{LIST}.{name}.param.");
        let parameter = |only: &str| {
            let key = format!("{prefix}{only}");
            // A misspelled limit would silently allow everything.
            match all.keys().find(|other| other.starts_with(&prefix) && **other != key) {
                Some(other) => {
                    let remedy = format!("The only parameter of this provider is {key}");
                    Err(ProviderError::new(other, "unknown parameter", remedy))
                }
                None => Ok((all.get(key.as_str()).copied(), key)),
            }
        };
        let paths = || {
            let (list, key) = parameter("allowed.paths")?;
            AllowedPaths::new(&key, list.unwrap_or_default())
        };
        let class = all.get(class_key.as_str());
        match class.and_then(|class| class.strip_prefix(PACKAGE)) {
            Some("FileConfigProvider") => paths().map(Self::File),
            Some("DirectoryConfigProvider") => paths().map(Self::Directory),
            Some("EnvVarConfigProvider") => {
                let (allowed, key) = parameter("allowlist.pattern")?;
                let allowed = allowed.map(pattern::trusted).transpose();
                allowed.map(Self::Environment).map_err(|_| {
                    ProviderError::new(&key, "it is not a regular expression", "Correct it")
                })
            }
            _ => {
                let reason = match class {
                    Some(class) => format!("Sapwood cannot load the Java class {class}"),
                    None => format!("it is not set, but {LIST} lists \"{name}\""),
                };
                let remedy = format!(
                    "Set it to {PACKAGE}FileConfigProvider, or to DirectoryConfigProvider or EnvVarConfigProvider in the same package"
                );
                Err(ProviderError::new(&class_key, reason, remedy))
            }
        }
    }

    fn get(
        &self,
        variable: Variable<'_>,
        environment: impl Fn(&str) -> Option<String>,
    ) -> Result<String, ProviderError> {
        let Variable { provider, path, key, text, .. } = variable;
        let failed = |reason: String, remedy: &str| ProviderError::new(text, reason, remedy);
        let malformed = |form: &str| {
            let remedy = format!("Write ${{{provider}:{form}}}");
            failed("the variable has the wrong form for its provider".into(), &remedy)
        };
        match self {
            Self::File(_) if path.is_empty() => Err(malformed("FILE:KEY")),
            Self::File(allowed) => {
                let bytes = allowed.read(variable, Path::new(path))?;
                let properties = Properties::parse(&bytes)
                    .map_err(|error| failed(format!("{path}: {error}"), "Correct the file"))?;
                let value = properties.get(key).map(str::to_owned);
                value
                    .ok_or_else(|| failed(format!("{path} has no key {key}"), "Add it to the file"))
            }
            Self::Directory(_) if path.is_empty() || key.contains('/') => {
                Err(malformed("DIRECTORY:FILE"))
            }
            Self::Directory(allowed) => {
                let bytes = allowed.read(variable, &Path::new(path).join(key))?;
                Ok(super::decode(&bytes))
            }
            Self::Environment(_) if !path.is_empty() => Err(malformed("VARIABLE")),
            Self::Environment(Some(allowed)) if !allowed.is_match(key) => Err(failed(
                format!("{key} does not match {LIST}.{provider}.param.allowlist.pattern"),
                "Use another variable, or change the pattern",
            )),
            Self::Environment(_) => environment(key).ok_or_else(|| {
                failed(format!("the environment variable {key} is not set"), "Set it")
            }),
        }
    }
}

impl AllowedPaths {
    fn new(key: &str, list: &str) -> Result<Self, ProviderError> {
        let real = |path: &str| {
            let remedy = "List absolute paths that exist, separated by commas";
            if !Path::new(path).is_absolute() {
                return Err(ProviderError::new(key, format!("{path} is not absolute"), remedy));
            }
            fs::canonicalize(path)
                .map_err(|error| ProviderError::new(key, format!("{path}: {error}"), remedy))
        };
        list_items(list).map(real).collect::<Result<_, _>>().map(Self)
    }

    /// Reads a file, unless it is outside these paths after `..` and symbolic links have been
    /// followed.
    fn read(&self, variable: Variable<'_>, path: &Path) -> Result<Vec<u8>, ProviderError> {
        let unreadable = |error: io::Error| {
            let reason = format!("cannot read {}: {error}", path.display());
            ProviderError::new(variable.text, reason, "Use a file that this user can read")
        };
        if self.0.is_empty() {
            return read_limited(path).map_err(unreadable);
        }
        let real = fs::canonicalize(path).map_err(unreadable)?;
        if !self.0.iter().any(|allowed| real.starts_with(allowed)) {
            let real = real.display();
            let provider = variable.provider;
            let reason = format!("{real} is outside {LIST}.{provider}.param.allowed.paths");
            return Err(ProviderError::new(
                variable.text,
                reason,
                "Move the file, or allow its path",
            ));
        }
        read_limited(&real).map_err(unreadable)
    }
}

fn read_limited(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if File::open(path)?.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > FILE_BYTES_MAX {
        return Err(io::Error::other(format!("it is larger than {FILE_BYTES_MAX} bytes")));
    }
    Ok(bytes)
}

fn list_items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty())
}

impl<'a> Variable<'a> {
    /// Returns the variables in a value. The path ends at the first colon, and the key at the first
    /// closing brace.
    pub fn all_in(value: &'a str) -> impl Iterator<Item = Self> {
        let mut end = 0;
        std::iter::from_fn(move || {
            loop {
                let start = end + value[end..].find("${")?;
                end = start + value[start..].find('}')? + 1;
                if let Some((provider, rest)) = value[start + 2..end - 1].split_once(':') {
                    let (path, key) = rest.split_once(':').unwrap_or(("", rest));
                    return Some(Self { provider, path, key, text: &value[start..end], start });
                }
            }
        })
    }
}
