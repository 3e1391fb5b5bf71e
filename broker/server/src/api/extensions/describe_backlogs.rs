//! DescribeBacklogs: returns the lag, as a time, of the groups that this broker coordinates.

use std::collections::BTreeSet;

use super::prelude::*;

impl Handler for DescribeBacklogs {
    const NEEDS: &str = "Describe on each Group and each Topic, to list it";

    async fn handle(self, from: Sender) -> Result<Vec<Backlog>, ApiError> {
        let mut backlogs = from.broker.backlogs().await;
        let wanted = BTreeSet::from_iter(&self.groups);
        backlogs.retain(|it| {
            (wanted.is_empty() || wanted.contains(&it.group))
                && from.may_describe(ResourceType::Group, &it.group)
                && from.may_describe(ResourceType::Topic, &it.topic)
        });
        Ok(backlogs)
    }
}
