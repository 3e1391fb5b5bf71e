//! ImportUsers: stores the SCRAM credentials of another cluster's users.

use super::prelude::*;

impl Handler for ImportUsers {
    changes_links!();

    async fn handle(self, from: RequestSender) -> Result<(), ApiError> {
        let outcome = crate::link::admin::import_users(&from.broker.links, &self.users).await;
        for user in &self.users {
            let change = format!("import user {}", user.name);
            from.broker.access.record_link_change(&from.client, &change, outcome.is_ok());
        }
        outcome
    }
}
