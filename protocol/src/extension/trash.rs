//! Deleted topics, which can be undeleted until they are purged.

use uuid::Uuid;

use super::messages;

messages! {
    /// Asks a broker for the deleted topics that the user may purge.
    #[derive(Debug, Default)]
    ListDeletedTopics {}

    /// A deleted topic.
    #[derive(Debug, Default)]
    DeletedTopic {
        /// Its id.
        id: Uuid,
        /// Its last name, which another topic may have by now.
        name: String,
        /// The number of its partitions.
        partitions: i32,
        /// The time of the deletion, in milliseconds since 1970.
        deleted_at: i64,
        /// The time at which it is purged, unless a disk needs its space earlier.
        purged_at: i64,
        /// The size of its replicas on the broker that responds.
        bytes: i64,
    }

    /// Brings a deleted topic back.
    #[derive(Debug, Default)]
    UndeleteTopic {
        /// Its id.
        id: Uuid,
        /// Its name from now on.
        name: String,
    }

    /// Erases deleted topics. The response lists those that were in the trash.
    #[derive(Debug, Default)]
    PurgeDeletedTopics {
        /// Their ids.
        ids: Vec<Uuid>,
    }
}
