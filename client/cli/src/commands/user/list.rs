//! `sapwood user list`: lists users and their SCRAM mechanisms.

use std::io::Write;

use clap::Args;

use crate::brokers::BrokerArgs;
use crate::failure::Failure;
use crate::output::{Column, Listing, OutputArgs};

/// The arguments of `sapwood user list`.
#[derive(Debug, Args)]
pub struct List {
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[Column::text("user"), Column::text("mechanisms")];

impl List {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut listing = Listing::new(COLUMNS);
        for (user, credentials) in self.brokers.admin()?.describe_users(&[]).await? {
            let mechanisms: Vec<&str> =
                credentials?.iter().map(|(hash, _)| hash.mechanism()).collect();
            listing.row([user.as_str().into(), mechanisms.join(",").as_str().into()]);
        }
        Ok(self.output.print(out, &listing)?)
    }
}
