//! The operations that a client may perform on a resource, as in the "authorized operations" of a
//! response.

/// A set of operations: one bit each. The position of the bit is Kafka's code for the operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Operations(i32);

const READ: i32 = 1 << 3;
const WRITE: i32 = 1 << 4;
const CREATE: i32 = 1 << 5;
const DELETE: i32 = 1 << 6;
const ALTER: i32 = 1 << 7;
const DESCRIBE: i32 = 1 << 8;
const CLUSTER_ACTION: i32 = 1 << 9;
const DESCRIBE_CONFIGS: i32 = 1 << 10;
const ALTER_CONFIGS: i32 = 1 << 11;
const IDEMPOTENT_WRITE: i32 = 1 << 12;

/// The operations on a topic. If no authorizer is configured, all of them are allowed.
pub(super) const TOPIC: Operations = Operations(
    READ | WRITE | CREATE | DELETE | ALTER | DESCRIBE | DESCRIBE_CONFIGS | ALTER_CONFIGS,
);
/// The operations on a group.
pub(super) const GROUP: Operations =
    Operations(READ | DELETE | DESCRIBE | DESCRIBE_CONFIGS | ALTER_CONFIGS);
/// The operations on the cluster.
pub(super) const CLUSTER: Operations = Operations(
    CREATE
        | ALTER
        | DESCRIBE
        | CLUSTER_ACTION
        | DESCRIBE_CONFIGS
        | ALTER_CONFIGS
        | IDEMPOTENT_WRITE,
);

impl Operations {
    /// The value to return if the client did not request the authorized operations.
    pub(super) const NOT_REQUESTED: Self = Self(i32::MIN);

    /// Returns the operations if the client has requested them.
    pub(super) const fn if_requested(self, is_requested: bool) -> Self {
        if is_requested { self } else { Self::NOT_REQUESTED }
    }

    pub(super) const fn bits(self) -> i32 {
        self.0
    }
}
