//! `sapwood user passwd`: changes the password of a user. Existing connections stay open.

use std::io::Write;

use clap::Args;

use super::password::PasswordArgs;
use crate::brokers::BrokerArgs;
use crate::failure::Failure;

/// The arguments of `sapwood user passwd`.
#[derive(Debug, Args)]
pub struct Passwd {
    /// Name of the user
    #[arg(value_name = "USER")]
    user: String,
    #[command(flatten)]
    password: PasswordArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const UNKNOWN_USER_ADVICE: &str = "`sapwood user list` lists the users. A user in the brokers' sasl.jaas.config, such as the administrator from \
                          `sapwood server secure`, can only be changed in server.properties";

impl Passwd {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let user = &self.user;
        for (_, credentials) in admin.describe_users(&[user]).await? {
            credentials.map_err(|error| Failure::from(error).advise(UNKNOWN_USER_ADVICE))?;
        }
        self.password.set(&admin, user, out).await?;
        Ok(writeln!(out, "changed the password of user \"{user}\"")?)
    }
}
