//! CoordinateSwitch: takes part in the change of a link that another broker runs.

use protocol::link::Progress;

use super::prelude::*;

impl Handler for CoordinateSwitch {
    const BYTES_MAX: usize = 8 << 20;
    const FOR_NODES: bool = true;

    needs!(ClusterAction on Cluster);

    async fn handle(self, from: RequestSender) -> Result<Vec<Progress>, ApiError> {
        crate::link::peer::handle(&from.broker.links, self).await
    }
}
