//! Reads a backup, and makes the decisions of a restore. The input has its key, and then its content.
//!
//! A backup that passes its check must yield an image that the new cluster can store and load.
#![no_main]

use engine::metadata::backup::{Backup, BackupName};
use engine::metadata::{Image, framing};
use engine::restore::{self, Destination};
use protocol::ids::NodeId;
use sapwood_fuzz::{correct_checksum, split_object};

sapwood_fuzz::target!(check);

fn check(input: &[u8]) -> Option<()> {
    let (key, mut object) = split_object(input)?;
    let name = BackupName::parse(key)?;
    correct_checksum(&mut object);
    let backup = Backup::decode(&object).ok()?;
    // The garbage collection does this without the check.
    backup.offset_ranges().for_each(drop);
    backup.check().ok()?;

    let brokers = vec![(NodeId(1), None), (NodeId(2), Some("rack".into()))];
    let destination = Destination { cluster_id: "restored".into(), brokers };
    let mut restored = restore::image(&name, &backup, &destination);
    for coordinator in &backup.coordinators {
        let end_of = |partition| Some(backup.log(partition)?.end);
        restore::coordinator_records(coordinator, &restored.image, end_of);
    }
    check_snapshot(&restored.image);
    restored.detach_from_store();
    check_snapshot(&restored.image);
    Some(())
}

fn check_snapshot(image: &Image) {
    let mut snapshot = Vec::new();
    framing::encode(&image.to_records(), image.features().metadata_version(), &mut snapshot);
    let records = framing::decode(&snapshot).expect("a snapshot is readable");
    assert_eq!(Image::default().apply(&records).to_records(), records, "a snapshot is stable");
}
