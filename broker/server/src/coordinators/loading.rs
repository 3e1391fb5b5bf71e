//! Reads a coordinator's partition, and reports any damage to the scrubber.

use std::sync::Arc;

use engine::coordinator::{LoadError, Loader, PartitionMachine};
use engine::metadata::Image;

use crate::logs::damage::read_checks::ReadChecks;
use crate::logs::hosted::HostedPartition;

/// Reads a whole partition. Blocks.
pub(super) fn read<M: PartitionMachine>(
    hosted: &Arc<HostedPartition>,
    mut loader: Loader<M>,
    image: &Image,
    checks: &ReadChecks,
) -> Result<Loader<M>, LoadError> {
    let lock = || hosted.lock_blocking().map_err(LoadError::Partition);
    let known = image.partition(&hosted.id.topic, hosted.id.partition);
    if known.is_some_and(|it| it.replicas.len() == 1) && lock()?.log().unavailable().is_some() {
        loader.skip_damaged();
    }
    loop {
        let plan = loader.plan(&*lock()?)?;
        let at = loader.position();
        let Some(plan) = plan else { return Ok(loader) };
        loader.replay(plan.load()).inspect_err(|_| checks.force_inspection(hosted, Some(at)))?;
    }
}
