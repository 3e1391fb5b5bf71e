//! `sapwood kubernetes restore`: restores a pod's volume, unless the restored cluster already has a
//! backup of its own.
//!
//! The chart's values may name the backup long after the restore. A new pod or a replaced volume
//! must then start empty, and copy from the other brokers: it would otherwise mistake the backup's
//! records for the current ones.

use std::io;

use clap::Args;
use cli::Failure;

use super::cluster::Cluster;
use crate::migration::Restore;

/// The arguments of `sapwood kubernetes restore`.
#[derive(Debug, Args)]
pub struct RestoreVolume {
    #[command(flatten)]
    restore: Restore,
    #[command(flatten)]
    cluster: Cluster,
}

impl RestoreVolume {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let Some(later) = self.restore.superseding_backup().await? else {
            return Box::pin(self.restore.restore(&mut io::stdout())).await;
        };
        let id = &later.cluster_id;
        let key = later.key();
        // If all volumes are lost again, the pods must not create an empty cluster.
        self.cluster.view().await.map_err(|failure| {
            failure.context(format!("cluster {id} was restored earlier, but does not respond")).advise(format!(
                "start its other brokers. If all volumes are lost, set restore.backup={key}; to restore the same backup again, set \
                 another restore.clusterId"
            ))
        })?;
        println!("cluster {id} is running: this broker copies its partitions from the others");
        Ok(())
    }
}
