//! DescribeLinks: returns links as this broker sees them.

use protocol::link::LinkDescription;

use super::prelude::*;

impl Handler for DescribeLinks {
    const BYTES_MAX: usize = 1 << 20;
    const NEEDS: &str = "DescribeConfigs or ClusterAction on Cluster";

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        may_describe_links(authorization.permissions)
    }

    async fn handle(self, from: RequestSender) -> Result<Vec<LinkDescription>, ApiError> {
        crate::link::describe::local_view(&from.broker.links, self.name.as_deref())
    }
}
