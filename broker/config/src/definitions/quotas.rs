//! Client quotas.

use super::reasons::{NO_JAVA_CLASSES, NO_QUOTAS};
use crate::check::{Check, at_least};
use crate::definition::{READ_ONLY, untyped_section};

untyped_section! {
    /// Client quotas are set with `sapwood quota` or `kafka-configs.sh`.
    /// [Security](../operating/security.md#quotas) has examples.
    "Quotas";

    no_effect {
        /// The number of samples for a client's rate.
        "quota.window.num": Int = "11", at_least(1), READ_ONLY, NO_QUOTAS;
        /// The duration of each sample for a client's rate, in seconds.
        "quota.window.size.seconds": Int = "1", at_least(1), READ_ONLY, NO_QUOTAS;
        /// The number of samples for the replication rate.
        "replication.quota.window.num": Int = "11", at_least(1), READ_ONLY, NO_QUOTAS;
        /// The duration of each sample for the replication rate, in seconds.
        "replication.quota.window.size.seconds": Int = "1", at_least(1), READ_ONLY, NO_QUOTAS;
        /// The number of samples for the rate of moves between log directories.
        "alter.log.dirs.replication.quota.window.num": Int = "11", at_least(1), READ_ONLY, NO_QUOTAS;
        /// The duration of each sample for the rate of moves between log directories, in seconds.
        "alter.log.dirs.replication.quota.window.size.seconds": Int = "1", at_least(1), READ_ONLY, NO_QUOTAS;
        /// The number of samples for the rate of metadata changes.
        "controller.quota.window.num": Int = "11", at_least(1), READ_ONLY, NO_QUOTAS;
        /// The duration of each sample for the rate of metadata changes, in seconds.
        "controller.quota.window.size.seconds": Int = "1", at_least(1), READ_ONLY, NO_QUOTAS;
    }
    refused {
        /// A plug-in that determines client quotas.
        "client.quota.callback.class": Class = null, Check::Any, READ_ONLY, NO_JAVA_CLASSES;
    }
}
