//! `sapwood schema diff`: shows the difference between two versions.

use std::io::Write;

use clap::Args;
use schemas::{Change, difference};

use super::endpoint::{Endpoint, RegistryArgs};
use super::stored::StoredSchema;
use super::subject::{SubjectArg, VersionArg};
use crate::complete;
use crate::failure::Failure;
use crate::output::{Tone, paint};

/// The arguments of `sapwood schema diff`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  sapwood schema diff orders-value                 The changes in the latest version
  sapwood schema diff orders-value:1 orders-value  All changes since version 1")]
pub struct Diff {
    /// The old version; alone, the version to compare with its predecessor
    #[arg(value_name = "SUBJECT[:VERSION]", add = complete::subjects())]
    first: SubjectArg,
    /// The new version
    #[arg(value_name = "SUBJECT[:VERSION]", add = complete::subjects())]
    second: Option<SubjectArg>,
    #[command(flatten)]
    registry: RegistryArgs,
}

/// One of the two versions.
struct Side {
    subject: String,
    stored: StoredSchema,
}

impl Diff {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let endpoint = self.registry.endpoint()?;
        let first = Side::read(&endpoint, &self.first).await?;
        let (old, new) = match &self.second {
            Some(second) => (first, Side::read(&endpoint, second).await?),
            None => (first.predecessor(&endpoint).await?, first),
        };
        writeln!(out, "{}", paint(Tone::Bold, &format!("--- {}", old.heading())))?;
        writeln!(out, "{}", paint(Tone::Bold, &format!("+++ {}", new.heading())))?;
        for line in difference(&old.text(), &new.text()) {
            let shown = match line.change {
                Change::Kept => format!(" {}", line.text),
                Change::Added => paint(Tone::Good, &format!("+{}", line.text)),
                Change::Removed => paint(Tone::Bad, &format!("-{}", line.text)),
            };
            writeln!(out, "{shown}")?;
        }
        Ok(())
    }
}

impl Side {
    async fn read(endpoint: &Endpoint, subject: &SubjectArg) -> Result<Self, Failure> {
        match StoredSchema::read(endpoint, &subject.name, subject.version.unwrap_or_default()).await
        {
            Ok(stored) => Ok(Self { subject: subject.name.clone(), stored }),
            Err(error) => Err(endpoint.explain(&subject.name, error).await),
        }
    }

    /// Reads the latest earlier version that is not deleted.
    async fn predecessor(&self, endpoint: &Endpoint) -> Result<Self, Failure> {
        let subject = &self.subject;
        let version = self.stored.version;
        let versions = endpoint.versions(subject, false).await?;
        let Some(earlier) = versions.range(..version).next_back() else {
            let what = format!("subject \"{subject}\" has no version before {version}");
            return Err(Failure::missing(what).advise("name two versions"));
        };
        let stored = StoredSchema::read(endpoint, subject, VersionArg::Number(*earlier)).await?;
        Ok(Self { subject: subject.clone(), stored })
    }

    fn heading(&self) -> String {
        format!("{}:{} (id {})", self.subject, self.stored.version, self.stored.id)
    }

    /// Returns the references and the text, because a version may differ in either.
    fn text(&self) -> String {
        let references =
            self.stored.references().iter().map(|reference| format!("reference {reference}\n"));
        references.chain([self.stored.readable()]).collect()
    }
}
