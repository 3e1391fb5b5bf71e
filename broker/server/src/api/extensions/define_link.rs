//! DefineLink: creates a link, or replaces its definition.

use super::prelude::*;

impl Handler for DefineLink {
    changes_links!();

    async fn handle(self, from: RequestSender) -> Result<(), ApiError> {
        let verb = if self.is_new { "create" } else { "update" };
        let change = format!("{verb} {} --source {}", self.spec.name, self.spec.bootstrap);
        let outcome = crate::link::admin::put(&from.broker.links, self.spec, self.is_new).await;
        from.broker.access.record_link_change(&from.client, &change, outcome.is_ok());
        outcome
    }
}
