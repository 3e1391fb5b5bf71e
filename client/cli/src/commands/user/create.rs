//! `sapwood user create`: creates users.

use std::io::Write;

use clap::Args;
use client::untrusted::command_line;

use super::password::PasswordArgs;
use crate::brokers::BrokerArgs;
use crate::failure::Failure;

/// The arguments of `sapwood user create`.
#[derive(Debug, Args)]
pub struct Create {
    /// Name of the user
    #[arg(value_name = "USER")]
    user: String,
    #[command(flatten)]
    password: PasswordArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Create {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let user = &self.user;
        let credentials = admin.describe_users(&[user]).await?;
        if credentials.iter().any(|(_, credentials)| credentials.is_ok()) {
            return Err(Failure::existing(format!("user \"{user}\" already exists")).advise(
                format!("`{}` changes the password", command_line("sapwood user passwd", user, "")),
            ));
        }
        self.password.set(&admin, user, out).await?;
        Ok(writeln!(out, "created user \"{user}\"")?)
    }
}
