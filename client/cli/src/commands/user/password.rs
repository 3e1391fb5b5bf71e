//! The password for a user, either given or generated.

use std::fs;
use std::io::{Write, stdin};
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};

use clap::Args;
use client::admin::{Admin, CredentialChange};
use client::platform::Random;
use client::sasl::scram::ScramHash;

use crate::failure::Failure;

/// The number of hash iterations, as in Kafka's tools.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4_096).expect("it is not 0");

/// The arguments.
#[derive(Clone, Debug, Args)]
pub(super) struct PasswordArgs {
    /// Password; other users of this machine can see it while the command runs [default: generate and print one]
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
        let set = |hash| CredentialChange::Set {
            hash,
            iterations: ITERATIONS,
            password: password.clone(),
        };
        admin.alter_user(user, &ScramHash::ALL.map(set)).await?;
        if given.is_none() {
            writeln!(out, "password of {user}: {password}")?;
        }
        Ok(())
    }
}

fn first_line(file: &Path) -> Result<String, Failure> {
    let text = match file == Path::new("-") {
        true => {
            let mut line = String::new();
            stdin().read_line(&mut line).map(|_| line)
        }
        false => fs::read_to_string(file),
    };
    let text = text.map_err(|error| Failure::other("read the password", &error))?;
    Ok(text.lines().next().unwrap_or_default().to_owned())
}
