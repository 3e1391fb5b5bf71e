//! The group and share coordinators' part in a backup.

use engine::coordinator::PartitionMachine;
use engine::group::backup::Owners;
use engine::metadata::backup::{CoordinatorBackup, CoordinatorRecord};
use engine::{group, share};

use super::Coordinators;
use super::coordinator_map::CoordinatorMap;

impl Coordinators {
    /// Returns the records that a restore needs of each loaded group and share coordinator. Blocks.
    pub(crate) fn back_up_coordinators(&self) -> Vec<CoordinatorBackup> {
        let groups = copy(&self.groups, group::Coordinator::backup_records);
        let states = copy(&self.share_states, share::Coordinator::start_offsets);
        // The image comes last, so that it has the topic of each offset.
        let image = self.node.image();
        let owners = Owners::new(&image);
        let groups = groups.into_iter().map(|(backup, records)| {
            encode::<group::Coordinator>(backup, &owners.identify(records))
        });
        let states = states
            .into_iter()
            .map(|(backup, records)| encode::<share::Coordinator>(backup, &records));
        groups.chain(states).collect()
    }
}

/// Returns an empty backup and the records of each loaded coordinator. Only `select` runs under its
/// lock.
fn copy<M: PartitionMachine + 'static>(
    coordinators: &CoordinatorMap<M>,
    select: fn(&M) -> Vec<M::Record>,
) -> Vec<(CoordinatorBackup, Vec<M::Record>)> {
    let copies = coordinators.all().into_iter().filter_map(|coordinator| {
        let topic = coordinator.hosted.id.topic.clone();
        let partition = coordinator.hosted.id.partition;
        let backup = CoordinatorBackup {
            topic,
            partition,
            leader_epoch: coordinator.epoch,
            records: Vec::new(),
        };
        Some((backup, coordinator.inspect(select)?))
    });
    copies.collect()
}

fn encode<M: PartitionMachine>(
    backup: CoordinatorBackup,
    records: &[M::Record],
) -> CoordinatorBackup {
    let records = records.iter().map(M::encode).filter_map(CoordinatorRecord::of).collect();
    CoordinatorBackup { records, ..backup }
}
