//! `sapwood link`: the commands of the client, and `link users`, which reads the metadata files of
//! Kafka.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, Subcommand};
use cli::{BrokerArgs, Failure};
use client::admin::{Admin, LinkUser};
use engine::metadata::ScramCredential;
use protocol::sasl::scram::ScramHash;
use storage::dir::METADATA_DIR;
use storage::disk::AnyDisk;

use crate::migration::kraft::{self, KafkaMetadata};
use protocol::acl::Operation;

/// The commands for links.
#[derive(Debug, Subcommand)]
pub enum LinkCommand {
    /// The commands that only send requests.
    #[command(flatten)]
    Client(cli::commands::Link),
    /// Import the SCRAM users of the source from its metadata files, with their passwords
    Users(ImportUsers),
}

impl LinkCommand {
    /// Runs the command.
    pub fn run(self) -> ExitCode {
        match self {
            Self::Client(command) => cli::perform(async |out| command.run(out).await),
            Self::Users(users) => cli::perform(async |out| users.run(out).await),
        }
    }
}

/// The arguments of `sapwood link users`.
#[derive(Debug, Args)]
pub struct ImportUsers {
    /// Name of the link
    #[arg(value_name = "LINK")]
    name: String,
    /// A copy of the directory __cluster_metadata-0 of a Kafka node, or one .checkpoint file from
    /// it
    #[arg(long, value_name = "PATH")]
    from: PathBuf,
    /// Also replace the passwords of users that already exist here
    #[arg(long)]
    replace: bool,
    /// Only show which users would be imported
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl ImportUsers {
    async fn run(&self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let image = read(&self.from)?.image;
        if image.users().is_empty() {
            let advice = if self.from.is_dir() {
                "if Kafka has no SCRAM users, skip this step"
            } else {
                "use the whole directory: a snapshot lacks the most recent changes"
            };
            let what = format!("{} has no SCRAM users", self.from.display());
            return Err(Failure::missing(what).advise(advice));
        }
        let admin = Admin::new(self.brokers.cluster()?);
        cli::commands::require_link(&admin, &self.name).await?;
        // Both clusters often have a user such as "admin". Replacing its password by accident would
        // lock the operator out.
        let existing: BTreeSet<String> =
            admin.describe_users(&[]).await?.into_iter().map(|(name, _)| name).collect();
        let mut imported = Vec::new();
        let mut lines = Vec::new();
        for (name, credentials) in image.users().iter() {
            if existing.contains(&**name) && !self.replace {
                lines.push(format!("kept user {name:?}, which exists here; --replace imports it"));
                continue;
            }
            let verb = if self.dry_run { "would import" } else { "imported" };
            lines.push(format!("{verb} user {name:?}"));
            imported.extend(credentials.iter().map(|(hash, one)| link_user(name, *hash, one)));
        }
        if self.dry_run {
            for operation in [Operation::Alter, Operation::AlterConfigs] {
                cli::permissions::require_on_cluster(&admin, operation, "import users").await?;
            }
        } else {
            admin.import_users(&imported).await?;
        }
        Ok(lines.iter().try_for_each(|line| writeln!(out, "{line}"))?)
    }
}

/// Reads a metadata directory, the log directory that contains it, or a single snapshot.
fn read(path: &Path) -> Result<KafkaMetadata, Failure> {
    let inner = path.join(METADATA_DIR);
    let path = if inner.is_dir() { inner.as_path() } else { path };
    let operation = format!("read Kafka's metadata from {}", path.display());
    if path.is_dir() {
        return kraft::read_dir(&AnyDisk::OS, path)
            .map_err(|error| Failure::other(&operation, &error));
    }
    let bytes = std::fs::read(path).map_err(|error| Failure::other(&operation, &error))?;
    kraft::read_snapshot(bytes.into()).map_err(|error| Failure::other(&operation, &error))
}

fn link_user(name: &str, hash: ScramHash, credential: &ScramCredential) -> LinkUser {
    LinkUser {
        name: name.to_owned(),
        mechanism: hash.code(),
        // The broker checks the range.
        iterations: i32::try_from(credential.iterations).unwrap_or(i32::MAX),
        salt: credential.salt.clone().into(),
        stored_key: credential.keys.stored.clone().into(),
        server_key: credential.keys.server.clone().into(),
    }
}
