//! Reasons why a key has no effect or is refused. Messages and the documentation show them next to
//! the key.

pub(super) const BUILT_IN_LOGIN: &str =
    "the broker always gets its own tokens from sasl.oauthbearer.token.endpoint.url";
pub(super) const BUILT_IN_QUEUES: &str =
    "the broker itself stores the state of share groups, and writes their dead letters";
pub(super) const BUILT_IN_STORE: &str =
    "the broker needs no plug-in: remote.store.url names the store";
pub(super) const BUILT_IN_VALIDATOR: &str =
    "tokens are always validated with their provider's keys";
pub(super) const BY_FEATURE: &str =
    "the features group.version, share.version and streams.version enable the protocols";
pub(super) const CLEANER_BUFFERS: &str =
    "compaction uses buffers of 1 MB, and fills a key map to 90%";
pub(super) const DIR_FAILURE: &str = "a failed log directory does not stop the broker";
pub(super) const FIXED_TIMEOUTS: &str = "the timeouts for connections to other nodes are fixed";
pub(super) const FORMAT_DETECTED: &str =
    "the format is detected from the file, and a changed file is always accepted";
pub(super) const IMMEDIATE_ELECTION: &str =
    "if enabled, an unclean election happens as soon as no other replica can lead";
pub(super) const INITIALIZED_BY_HEARTBEAT: &str = "each heartbeat continues the initialization";
pub(crate) const INLINE_ASSIGNMENT: &str =
    "assignments are computed in the heartbeat that requires them";
pub(super) const INLINE_COORDINATOR: &str =
    "a coordinator runs on the thread of its partition, and writes immediately";
pub(super) const KERNEL_BUFFERS: &str =
    "the kernel sizes the buffers of connections to other nodes";
pub(super) const LIMITED_BY_SIZE: &str =
    "requests in progress are limited by their size, with client.memory.max.bytes";
pub(super) const SESSIONS_BY_SIZE: &str =
    "fetch sessions are limited by their size, with client.memory.max.bytes";
pub(super) const MIGRATION: &str = "a group can always have members of both protocols";
pub(super) const NEWEST_TLS_VERSION: &str =
    "the newest version in ssl.enabled.protocols that both sides support is used";
pub(super) const NO_EARLY_START: &str =
    "all listeners open when the broker is ready to serve clients";
pub(super) const NO_FETCH_MINIMUM: &str =
    "a leader responds to its followers as soon as it has a record";
pub(super) const NO_GROUP_LIMITS: &str = "there are no separate limits for the settings of a group";
pub(super) const NO_JAVA_CLASSES: &str = "Sapwood cannot load Java classes, and ignoring this one would silently disable what it enforces";
pub(super) const NO_JVM: &str = "Sapwood has no JVM, and sizes its thread pools itself";
pub(super) const NO_OWN_THREAD: &str = "this task needs no thread or timer of its own";
pub(super) const NO_PURGATORY: &str =
    "completed requests are removed immediately, so there is nothing to purge";
pub(crate) const NO_PUSH: &str = "clients are not asked for metrics";
pub(super) const NO_QUOTAS: &str =
    "rates are not sampled: a client above its quota is paused until it has made up for the excess";
pub(super) const NO_SASL: &str = "this part of SASL is not implemented yet";
pub(super) const NO_STARTUP_TIMEOUT: &str =
    "the broker reports its progress while it starts, and takes as long as the recovery needs";
pub(crate) const NO_TAGS: &str = "standby replicas go to other processes, whatever their tags are";
pub(super) const NO_TASK_DELAY: &str = "background tasks run as soon as there is work";
pub(super) const NO_TXN: &str = "two-phase commits (KIP-939) are not implemented yet";
pub(crate) const ONE_ASSIGNOR: &str = "this type of group has only its default assignor";
pub(super) const PATTERNS: &str =
    "patterns are matched again as soon as topics are created or deleted";
pub(super) const PLAIN_COUNTERS: &str =
    "metrics are exported as plain counters; rates are calculated by the monitoring system";
pub(super) const PREALLOCATED: &str =
    "segments are preallocated in steps that grow with the write rate of the partition";
pub(super) const QUORUM_BYTES: &str = "controllers choose the size of their fetches themselves";
pub(super) const QUORUM_TIMES: &str =
    "the timeouts of controllers are fixed: they elect a leader within two seconds";
pub(super) const SAMPLES: &str = "the processing times of the controller are available as metrics";
pub(super) const SHORT_WAIT: &str = "the size of a group limits its wait between two assignments";
pub(super) const SNAPSHOTS: &str =
    "the metadata log is truncated at each snapshot, and only contains later records";
pub(super) const SNAPSHOTS_BY_SIZE: &str =
    "snapshots only depend on metadata.log.max.record.bytes.between.snapshots";
pub(super) const SNAPSHOTS_TO_PRUNE: &str =
    "snapshots are written at share.coordinator.state.topic.prune.interval.ms";
pub(super) const UNCOMPRESSED: &str = "group records are small and are not compressed";
pub(super) const UNSTABLE: &str = "there are no unstable versions to enable";
pub(super) const WITH_RECOVERY_POINTS: &str =
    "this checkpoint has no timer of its own: it is written together with the recovery points";
pub(super) const REMOTE_BACKOFF: &str =
    "after an error, all uploads pause together for up to 30 seconds";
pub(super) const REMOTE_CACHE: &str = "indexes are cached in memory, within remote.cache.bytes";
pub(super) const REMOTE_METADATA: &str =
    "the metadata log records which objects belong to a partition";
pub(super) const REMOTE_RATES: &str = "the rates of uploads and remote reads are not sampled";
pub(super) const REMOTE_TASKS: &str = "requests to the store need no threads of their own";
pub(super) const TAIL_ONLY: &str = "a new follower always copies only the leader's local records";
pub(crate) const UPLOADS_BY_SIZE: &str =
    "records are uploaded as soon as they fill remote.object.bytes";
