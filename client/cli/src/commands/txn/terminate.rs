//! `sapwood txn terminate`: makes the coordinator abort an open transaction, and fences its
//! producer.

use std::io::Write;

use clap::Args;

use super::with_nearest;
use crate::brokers::BrokerArgs;
use crate::complete;
use crate::confirm::ConfirmArgs;
use crate::failure::Failure;

/// The arguments of `sapwood txn terminate`.
#[derive(Debug, Args)]
pub struct Terminate {
    /// Transactional id
    #[arg(value_name = "ID", add = complete::transactions())]
    id: String,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Terminate {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let id = &self.id;
        // Fencing an unknown id would create it.
        let described = admin.describe_transactions(&[id]).await.pop();
        let (_, described) = described.expect("there is a result for each id");
        let described = match described {
            Ok(described) => described,
            Err(error) => return Err(with_nearest(&admin, id, error).await),
        };
        if described.state != "Ongoing" {
            return Err(Failure::missing(format!("\"{id}\" has no transaction to abort"))
                .because(format!("its last transaction is in state {}", described.state)));
        }
        let what = format!("the transaction of \"{id}\" and fence producer {}", described.producer);
        if self.confirm.dry_run {
            // No request reports the permissions on a transactional id.
            return Ok(writeln!(out, "would abort {what}, if this user may write to that id")?);
        }
        self.confirm.ask(&self.brokers, &format!("abort {what}?"))?;
        admin.fence_producer(id).await?;
        Ok(writeln!(out, "aborted the transaction of \"{id}\"")?)
    }
}
