//! `sapwood schema delete`: deletes subjects or versions.

use std::io::Write;

use clap::Args;
use schemas::RegistryError;

use super::endpoint::{Endpoint, RegistryArgs, none_if_not_found};
use super::stored::StoredSchema;
use super::subject::{SubjectArg, subject_path, version_path};
use crate::complete;
use crate::confirm::ConfirmArgs;
use crate::failure::{Failure, Outcome};
use crate::output::counted;

/// The arguments of `sapwood schema delete`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  sapwood schema delete orders-value:3            Hide a version; its records still decode
  sapwood schema delete orders-value --permanent  Erase a subject")]
pub struct Delete {
    /// Whole subjects, or single versions
    #[arg(required = true, value_name = "SUBJECT[:VERSION]", add = complete::subjects())]
    subjects: Vec<SubjectArg>,
    /// Erase the schemas, so that consumers can no longer decode their records
    #[arg(long)]
    permanent: bool,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    registry: RegistryArgs,
}

/// A subject or a version that exists.
struct DeletionTarget {
    path: String,
    /// Its name in messages.
    name: String,
}

impl Delete {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let endpoint = self.registry.endpoint()?;
        let mut all = Vec::new();
        let mut outcome = Outcome::default();
        for subject in &self.subjects {
            if self.confirm.dry_run
                && self.registry.is_own()
                && outcome.record(require_permission(&endpoint, &subject.name).await).is_none()
            {
                continue;
            }
            match self.find(&endpoint, subject).await {
                Ok(targets) => all.push(targets),
                Err(error) => outcome.failed(endpoint.explain(&subject.name, error).await),
            }
        }
        let suffix = if self.permanent { " permanently" } else { "" };
        if !self.confirm.dry_run && !all.is_empty() {
            let names = Vec::from_iter(all.iter().map(|target| target.name.as_str())).join(", ");
            self.confirm.ask_about(&endpoint.name, &format!("delete {names}{suffix}?"))?;
        }
        for DeletionTarget { path, name } in all {
            if self.confirm.dry_run {
                writeln!(out, "would delete {name}{suffix}")?;
                continue;
            }
            match self.delete(&endpoint, &path).await {
                Ok(()) => writeln!(out, "deleted {name}{suffix}")?,
                Err(error) => {
                    outcome.failed(Failure::from(error).context(format!("cannot delete {name}")));
                }
            }
        }
        outcome.done()
    }

    /// Resolves `latest`, so that the version that the user confirms is the one that is deleted.
    async fn find(
        &self,
        endpoint: &Endpoint,
        subject: &SubjectArg,
    ) -> Result<DeletionTarget, RegistryError> {
        let name = &subject.name;
        let Some(version) = subject.version else {
            let count = counted(endpoint.versions(name, self.permanent).await?.len(), "version");
            let path = subject_path(name);
            return Ok(DeletionTarget { path, name: format!("subject \"{name}\" with {count}") });
        };
        let number = StoredSchema::read(endpoint, name, version).await?.version;
        let path = version_path(name, number);
        Ok(DeletionTarget { path, name: format!("version {number} of \"{name}\"") })
    }

    async fn delete(&self, endpoint: &Endpoint, path: &str) -> Result<(), RegistryError> {
        let soft = endpoint.call("DELETE", path, None).await;
        if !self.permanent {
            return soft.map(drop);
        }
        // A permanent deletion must follow a soft one, which may have happened earlier.
        none_if_not_found(soft)?;
        endpoint.call("DELETE", &format!("{path}?permanent=true"), None).await.map(drop)
    }
}

/// Fails if the user may not delete in the subject. The API has no dry run, but Sapwood's registry
/// authorizes a deletion before it rejects the version 0, which cannot exist.
async fn require_permission(endpoint: &Endpoint, subject: &str) -> Result<(), Failure> {
    match endpoint.call("DELETE", &version_path(subject, 0), None).await {
        Err(error @ RegistryError::Refused { status: 403, .. }) => {
            Err(Failure::from(error).context(format!("cannot delete in subject \"{subject}\"")))
        }
        _ => Ok(()),
    }
}
