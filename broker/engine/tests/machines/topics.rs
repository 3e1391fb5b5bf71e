//! Builds metadata images with some topics, for tests of state machines that need an image.

use std::sync::Arc;

use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicName};
use sapwood_engine::metadata::{Image, PartitionRecord, TopicRecord};
use uuid::Uuid;

/// An image with these topics and partition counts. A topic with no partitions is left out.
pub(crate) fn image(topics: &[(&str, i32)]) -> Arc<Image> {
    let mut records = Vec::new();
    for (name, count) in topics.iter().filter(|(_, count)| *count > 0) {
        let id = id(name);
        let name = TopicName::new(name).expect("a topic name");
        records.push(TopicRecord { id, name }.into());
        let replicas = [NodeId(1)];
        let partition =
            |index| PartitionRecord::new(id, PartitionIndex(index), &replicas, &replicas);
        records.extend((0..*count).map(|index| partition(index).into()));
    }
    Arc::new(Image::default().apply(&records))
}

/// The id of a topic: the bytes of its name, so that scripts can show it.
pub(crate) fn id(name: &str) -> TopicId {
    let mut bytes = [0; 16];
    bytes[..name.len()].copy_from_slice(name.as_bytes());
    TopicId(Uuid::from_bytes(bytes))
}

/// The name of the topic with this id.
pub(crate) fn name(id: TopicId) -> String {
    String::from_utf8_lossy(id.0.as_bytes()).trim_end_matches('\0').to_owned()
}
