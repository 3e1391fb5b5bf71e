//! Dismisses findings of the health report.

use super::{Admin, ConfigChange, Resource};
use crate::error::Error;
use crate::health::{DISMISSALS_KEY, DismissalPlan};

impl Admin {
    /// Stores the dismissals of a plan, for all brokers. This needs AlterConfigs on the cluster.
    pub async fn dismiss(&self, plan: &DismissalPlan) -> Result<(), Error> {
        // The controller applies both changes to its current list, so concurrent dismissals do not
        // undo each other. One request cannot change a key twice.
        let mut changes = Vec::new();
        if !plan.obsolete.is_empty() {
            changes.push(ConfigChange::Subtract(plan.obsolete.join(",")));
        }
        changes.push(ConfigChange::Append(plan.added.join(",")));
        for change in changes {
            let change = [(DISMISSALS_KEY.to_owned(), change)];
            self.alter_configs(&Resource::Broker(None), &change, false).await?;
        }
        Ok(())
    }
}
