//! The entity that a quota applies to.

use clap::Args;
use client::admin::QuotaEntity;

use crate::failure::Failure;

/// The flags that select the entity.
#[derive(Clone, Debug, Args)]
pub(super) struct EntityArgs {
    /// User; * for users without their own limit
    #[arg(long, value_name = "USER")]
    user: Option<String>,
    /// Client, by its client.id; * for clients without their own limit. With --user, only that
    /// user's client
    #[arg(long, value_name = "CLIENT-ID")]
    client: Option<String>,
    /// Clients from this IP address; * for addresses without their own limit. Supports only the
    /// --connections limit
    #[arg(long, value_name = "IP", conflicts_with_all = ["user", "client", "topic"])]
    address: Option<String>,
    /// Clients of this topic; * for topics without their own limit; a prefix such as 'team-a.*' for
    /// all its topics together
    #[arg(long, value_name = "TOPIC", conflicts_with_all = ["user", "client"])]
    topic: Option<String>,
}

impl EntityArgs {
    pub(super) fn is_address(&self) -> bool {
        self.address.is_some()
    }

    /// Returns the entity in the form that the protocol uses.
    pub(super) fn entity(&self) -> Result<QuotaEntity, Failure> {
        let named = |name: &String| (name != "*").then(|| name.clone());
        let parts = [
            ("user", &self.user),
            ("client-id", &self.client),
            ("ip", &self.address),
            ("topic", &self.topic),
        ];
        let part =
            |(kind, name): (&str, &Option<String>)| Some((kind.to_owned(), named(name.as_ref()?)));
        let entity: QuotaEntity = parts.into_iter().filter_map(part).collect();
        if entity.is_empty() {
            return Err(Failure::usage("no user, client, address or topic was given")
                .advise("use --user, --client, --address or --topic"));
        }
        Ok(entity)
    }
}
