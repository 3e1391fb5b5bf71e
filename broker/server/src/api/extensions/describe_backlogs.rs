//! DescribeBacklogs: returns the lag, as a time, of the groups that this broker coordinates.

use std::collections::BTreeSet;

use super::prelude::*;

impl Handler for DescribeBacklogs {
    const NEEDS: &str = "Describe on each Group and each Topic, to list it";

    async fn handle(self, from: RequestSender) -> Result<Vec<Backlog>, ApiError> {
        let mut backlogs = from.broker.coordinators.measure_backlogs().await;
        let wanted = BTreeSet::from_iter(&self.groups);
        backlogs.retain(|backlog| {
            (wanted.is_empty() || wanted.contains(&backlog.group))
                && from.may_describe(ResourceType::Group, &backlog.group)
                && from.may_describe(ResourceType::Topic, &backlog.topic)
        });
        Ok(backlogs)
    }
}
