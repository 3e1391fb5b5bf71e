//! The creation and deletion of topics.

use super::reasons::NO_JAVA_CLASSES;
use crate::check::{Check, at_least};
use crate::definition::{CLUSTER_WIDE, READ_ONLY, section};

section! {
    /// The creation and deletion of topics.
    Topics, "Topics";

    /// If true, a missing topic is created when a client asks for it by name and the request allows
    /// it. The default is `true`, as in Kafka, because many applications rely on it.
    auto_create_topics_enable: bool = "auto.create.topics.enable", "true", Check::Any, READ_ONLY;
    /// The number of partitions of a new topic, if the request does not set it.
    num_partitions: i32 = "num.partitions", "1", at_least(1), READ_ONLY;
    /// The replication factor of a new topic, if the request does not set it. If this key is not
    /// set either, it is the number of brokers, up to 3. Kafka's default is 1.
    default_replication_factor: Option<i32> = "default.replication.factor", null, at_least(1), READ_ONLY;
    /// If true, topics can be deleted.
    delete_topic_enable: bool = "delete.topic.enable", "true", Check::Any, READ_ONLY;
    /// The time for which a deleted topic can be undeleted, in milliseconds; 0 erases it at once.
    /// It ends early if live topics need the space: on a disk that is under pressure
    /// (`log.dir.usage.max.percent`), or within a tenant's quotas. Sapwood-specific.
    topic_delete_delay_ms: i64 = "topic.delete.delay.ms", "86400000", at_least(0), CLUSTER_WIDE;
    refused {
        /// A plug-in that can reject the creation of topics.
        "create.topic.policy.class.name": Class = null, Check::Any, READ_ONLY, NO_JAVA_CLASSES;
        /// A plug-in that can reject configuration changes.
        "alter.config.policy.class.name": Class = null, Check::Any, READ_ONLY, NO_JAVA_CLASSES;
    }
}
