//! The password for a user, either given or generated.

use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write, stdin};
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};

use clap::Args;
use client::admin::{Admin, CredentialChange};
use client::platform::Random;
use client::sasl::scram::ScramHash;

use crate::failure::Failure;

/// The number of hash iterations, as in Kafka's tools.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4_096).expect("it is not 0");
/// The maximum number of bytes that are read from a file.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The flags that provide a password.
#[derive(Clone, Debug, Args)]
pub(super) struct PasswordArgs {
    /// Password; other users of this machine can see it while the command runs [default: generate
    /// and print one]
    #[arg(long, value_name = "PASSWORD", conflicts_with = "password_file")]
    password: Option<String>,
    /// File with the password on its first line; - for standard input
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
}

impl PasswordArgs {
    /// Sets the password for every SCRAM mechanism. Prints it if it was generated.
    pub(super) async fn set(
        &self,
        admin: &Admin,
        user: &str,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        let given = match (&self.password, &self.password_file) {
            (Some(password), _) => Some(password.clone()),
            (None, Some(file)) => Some(first_line(file)?),
            (None, None) => None,
        };
        let password = given.clone().unwrap_or_else(|| Random::system().text());
        if password.is_empty() {
            return Err(Failure::usage("the password is empty").advise("omit it to generate one"));
        }
        let set = |hash| credential(hash, &password);
        admin.alter_user(user, &ScramHash::ALL.map(set)).await?;
        if given.is_none() {
            writeln!(out, "password of {user}: {password}")?;
        }
        Ok(())
    }
}

/// Returns the change that sets a password for one mechanism.
pub(crate) fn credential(hash: ScramHash, password: &str) -> CredentialChange {
    CredentialChange::Set { hash, iterations: ITERATIONS, password: password.to_owned() }
}

/// Reads a password from the first line of a file, or of standard input if the file is `-`.
pub(crate) fn first_line(file: &Path) -> Result<String, Failure> {
    let mut text = String::new();
    let read = if file == Path::new("-") {
        stdin().read_line(&mut text)
    } else {
        File::open(file)
            .and_then(|file| BufReader::new(file.take(FILE_BYTES_MAX)).read_line(&mut text))
    };
    read.map_err(|error| {
        Failure::other(&format!("read the password from {}", file.display()), &error)
    })?;
    Ok(text.lines().next().unwrap_or_default().to_owned())
}
