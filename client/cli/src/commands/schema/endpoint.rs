//! The registry that a command talks to: that of the cluster, or any registry at a URL.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use protocol::acl::Operation;
use schemas::{Registry, RegistryError, escape};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::subject::subject_path;
use crate::brokers::BrokerArgs;
use crate::failure::{Exit, Failure};
use crate::permissions;

/// The number of subjects that a command reads at once.
pub(super) const READS_AT_ONCE: usize = 8;

/// The error codes of the REST API that have a remedy.
const SUBJECT_NOT_FOUND: i32 = 40401;
const VERSION_NOT_FOUND: i32 = 40402;
const REFERENCED: i32 = 42206;

/// The arguments that select a registry.
#[derive(Debug, Args)]
pub(super) struct RegistryArgs {
    /// Use the registry at this URL instead of the cluster's own; it may include USER:PASSWORD@
    #[arg(long, value_name = "URL")]
    registry: Option<String>,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl RegistryArgs {
    /// Returns a client for the selected registry. It connects on first use.
    pub(super) fn endpoint(&self) -> Result<Endpoint, Failure> {
        if let Some(url) = &self.registry {
            return self.endpoint_at(url);
        }
        Ok(Endpoint {
            registry: Registry::of_cluster(self.brokers.cluster()?),
            name: format!("cluster at {}", self.brokers.bootstrap()?),
            timeout: None,
        })
    }

    /// Returns whether the cluster's own registry is selected.
    pub(super) fn is_own(&self) -> bool {
        self.registry.is_none()
    }

    /// Fails if the cluster's own registry would deny a change that only administrators may make.
    /// Another registry cannot be asked. `action` completes "cannot …".
    pub(super) async fn require_administrator(&self, action: &str) -> Result<(), Failure> {
        if !self.is_own() {
            return Ok(());
        }
        permissions::require_on_cluster(&self.brokers.admin()?, Operation::Alter, action).await
    }

    /// Returns a client for another registry.
    pub(super) fn endpoint_at(&self, url: &str) -> Result<Endpoint, Failure> {
        let shown = without_login(url);
        let invalid = || Failure::usage(format!("invalid URL {shown:?}"));
        // A part of such a password would be taken for the host, and appear in messages.
        let login = url.split_once("://").and_then(|(_, rest)| rest.rsplit_once('@'));
        if login.is_some_and(|(login, _)| login.contains(['/', '\\', '?', '#'])) {
            return Err(invalid().advise("percent-encode the password, such as %2F for a slash"));
        }
        let registry = Registry::at_url(url).map_err(|reason| invalid().because(reason))?;
        let timeout = Some(self.brokers.timeout());
        Ok(Endpoint { registry, name: format!("registry at {shown}"), timeout })
    }
}

/// A client for a registry.
#[derive(Debug)]
pub(super) struct Endpoint {
    registry: Registry,
    /// Its name in messages, which never has a password.
    pub(super) name: String,
    /// The time limit of a request to a URL. The client of a cluster has its own.
    timeout: Option<Duration>,
}

impl Endpoint {
    /// Sends a request, and returns the body of the response.
    pub(super) async fn call(
        &self,
        method: &str,
        target: &str,
        body: Option<&Value>,
    ) -> Result<Value, RegistryError> {
        let call = Box::pin(self.registry.call(method, target, body));
        let Some(timeout) = self.timeout else { return call.await };
        let timed_out = |_| RegistryError::Failed(format!("no response within {timeout:?}"));
        tokio::time::timeout(timeout, call).await.map_err(timed_out)?
    }

    /// Reads a resource.
    pub(super) async fn get<T: DeserializeOwned>(&self, target: &str) -> Result<T, RegistryError> {
        let unexpected =
            |error| RegistryError::Failed(format!("unexpected response to GET {target}: {error}"));
        serde_json::from_value(self.call("GET", target, None).await?).map_err(unexpected)
    }

    /// Returns the subjects that begin with `prefix`. Without one, a registry lists those of all
    /// contexts.
    pub(super) async fn subjects(
        &self,
        prefix: Option<&str>,
        with_deleted: bool,
    ) -> Result<BTreeSet<String>, RegistryError> {
        let prefix =
            prefix.map(|prefix| format!("&subjectPrefix={}", escape(prefix))).unwrap_or_default();
        let mut subjects = BTreeSet::new();
        // Some registries limit the length of a list. Others ignore the offset, and repeat the
        // list.
        loop {
            let offset = subjects.len();
            let target = format!("/subjects?deleted={with_deleted}&offset={offset}{prefix}");
            subjects.extend(self.get::<Vec<String>>(&target).await?);
            if subjects.len() == offset {
                return Ok(subjects);
            }
        }
    }

    /// Returns the numbers of a subject's versions.
    pub(super) async fn versions(
        &self,
        subject: &str,
        with_deleted: bool,
    ) -> Result<BTreeSet<i32>, RegistryError> {
        self.get(&format!("{}/versions?deleted={with_deleted}", subject_path(subject))).await
    }

    /// Converts an error to a failure. If the subject does not exist, suggests the most similar
    /// names.
    pub(super) async fn explain(&self, subject: &str, error: RegistryError) -> Failure {
        explain(&self.registry, subject, error).await
    }
}

/// Converts an error to a failure. If the subject does not exist, suggests the most similar names.
pub(in crate::commands) async fn explain(
    registry: &Registry,
    subject: &str,
    error: RegistryError,
) -> Failure {
    if !matches!(error, RegistryError::Refused { code: SUBJECT_NOT_FOUND, .. }) {
        return error.into();
    }
    // Report the failure even if the names are not available.
    let names = Box::pin(registry.subjects()).await.unwrap_or_default();
    Failure::missing(format!("subject \"{subject}\" does not exist"))
        .advise("`sapwood schema list` lists the subjects")
        .suggest(subject, names.iter().map(String::as_str))
}

/// Turns the error "not found" into `None`.
pub(super) fn none_if_not_found<T>(
    result: Result<T, RegistryError>,
) -> Result<Option<T>, RegistryError> {
    match result {
        Err(RegistryError::Refused { status: 404, .. }) => Ok(None),
        other => other.map(Some),
    }
}

impl From<RegistryError> for Failure {
    fn from(error: RegistryError) -> Self {
        match error {
            RegistryError::Refused { status, code, message, .. } => refusal(status, code, &message),
            RegistryError::Absent(reason) => {
                Self::failed("the cluster has no schema registry").because(reason).advise(
                    "`sapwood cluster config set schema.registry.enable=true` enables Sapwood's",
                )
            }
            RegistryError::Cluster(error) => error.into(),
            RegistryError::Failed(reason) => {
                Self::failed("cannot use the registry").because(reason).with_exit(Exit::Unreachable)
            }
        }
    }
}

fn refusal(status: u16, code: i32, message: &str) -> Failure {
    let failure = Failure::failed("the registry refused the request")
        .because(format!("{message} (error {code})"));
    let failure = match code {
        VERSION_NOT_FOUND => failure.advise("`sapwood schema list --versions` lists the versions"),
        REFERENCED => failure.advise("delete the schemas that refer to it first"),
        _ => match crate::denials::registry_advice(message) {
            Some(advice) => failure.advise(advice),
            None => failure,
        },
    };
    failure.with_exit(match status {
        401 | 403 => Exit::Denied,
        404 => Exit::Existence,
        502..=504 => Exit::Unreachable,
        _ => Exit::Failed,
    })
}

/// Removes the user and the password from a URL, even from an invalid one.
fn without_login(url: &str) -> String {
    let Some((login, address)) = url.rsplit_once('@') else { return url.to_owned() };
    let scheme = ["http://", "https://"].into_iter().find(|scheme| login.starts_with(scheme));
    format!("{}{address}", scheme.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_is_shown_without_its_login() {
        assert_eq!(without_login("http://old:8081/a"), "http://old:8081/a");
        assert_eq!(without_login("https://ann:p@ss/://x@old:8081"), "https://old:8081");
        assert_eq!(without_login("ann:secret@old"), "old");
    }
}
