//! The ZooKeeper service.

use crate::check::{Check, at_least};
use crate::definition::{READ_ONLY, section};
use crate::listeners::OptionalListener;
use crate::value::Count;

section! {
    /// A broker can [speak ZooKeeper's protocol](../clients/zookeeper.md) to old clients and tools.
    /// Sapwood itself does not use ZooKeeper.
    Zookeeper, "The ZooKeeper service";

    /// The address for ZooKeeper clients, as `host:port`, usually with port 2181; empty to disable
    /// the service. Its clients do not authenticate, and act as `User:ANONYMOUS`. It needs a
    /// PLAINTEXT listener that the same clients can reach. Sapwood-specific.
    zookeeper_listener: OptionalListener = "zookeeper.listener", "", Check::Any, READ_ONLY;
    /// The path at the end of the clients' `zookeeper.connect`, such as `/kafka`; empty for none.
    /// The service shows the same nodes below this path as below the root. Sapwood-specific.
    zookeeper_chroot: String = "zookeeper.chroot", "", Check::Any, READ_ONLY;
    /// The maximum number of connections to `zookeeper.listener`. Sapwood-specific.
    zookeeper_max_connections: Count<i32> = "zookeeper.max.connections", "1000", at_least(1), READ_ONLY;
    /// The maximum number of connections to `zookeeper.listener` from one address.
    /// Sapwood-specific.
    zookeeper_max_connections_per_ip: Count<i32> = "zookeeper.max.connections.per.ip", "60", at_least(1), READ_ONLY;
}
