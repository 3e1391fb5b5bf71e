//! ChangeLink: switches or finishes a link.

use protocol::link::{LinkChange, LinkCheck};

use super::prelude::*;

impl Handler for ChangeLink {
    changes_links!();

    async fn handle(self, from: RequestSender) -> Result<Vec<LinkCheck>, ApiError> {
        let LinkChange { action, link, dry_run, fence, force } = self.change.clone();
        let outcome = crate::link::change::run(&from.broker.links, self.change).await;
        if !dry_run {
            let fence = if fence { " --fence" } else { "" };
            let force = if force { " --force" } else { "" };
            let change = format!("{action} {link}{fence}{force}");
            let is_made =
                outcome.as_ref().is_ok_and(|checks| checks.iter().all(|check| check.passed));
            from.broker.access.record_link_change(&from.client, &change, is_made);
        }
        outcome
    }
}
