//! Runs the requests of the API.
//!
//! ```text
//! pull ─► answer ─► no change: reply
//!  ▲        │
//!  │        ▼ under the broker's lock for changes
//!  │      pull ─► answer again, with the remembered checks ─► append if the log has not grown ─► reply
//!  │        ▲        │                                           │
//!  └────────┼────────┘ it needs another check                    │ the log has grown
//!           └────────────────────────────────────────────────────┘
//! ```
//!
//! Parsing and comparing never happen under the lock, so a costly schema delays no other change.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use protocol::acl::Operation;
use protocol::extension::{AppendSchemaLog, CallRegistry, RegistryReply};
use protocol::ids::TopicName;
use server::Broker;
use server::api::RegistryHandler;
use server::scheduling::{MemoryPool, Tenant, TenantLimiter, WorkQueue};
use server::schemas::{Caller, SchemaLogError, disabled_reply};
use server::telemetry::choices::MemoryCategory;
use tokio::time::{Instant, sleep};

use crate::api::{
    Answer, CallerPermissions, Checks, Context, Cost, Request, Unchecked, error_reply,
};
use crate::part::batch_of;
use crate::permissions::AuditedPermissions;
use crate::replica::{Replica, Snapshot};

/// The time for which a request waits for a leader, or competes with other changes.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The time after which a read gives up on a new leader, and uses the old copy.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause before the leader is asked again.
const BACKOFF: Duration = Duration::from_millis(100);
/// The longest pause, in microseconds, after another broker's change has come first. It is random,
/// so that the same broker does not always win.
const CONFLICT_BACKOFF_MICROS_MAX: u64 = 2_000;
/// The numbers of requests that may parse at once: those of all tenants, and those of one.
const WORKERS: usize = 8;
const WORKERS_PER_TENANT: usize = 2;
/// The rate at which a user may append. No storage quota applies to the topic, so compaction must
/// keep up.
const USER_BYTES_PER_SECOND: f64 = 1e6;
/// The number of copies of its body that a request holds while it waits.
const BODY_COPIES: usize = 3;
/// A tenant that holds no more than this is served even if the budget is exhausted.
const GUARANTEED_BYTES: usize = 4 << 20;

const NO_HEADROOM: &str =
    "This user has too many requests in progress, or too many unread responses";

/// The schema registry of one broker.
#[derive(Debug)]
pub struct SchemaRegistry {
    replica: Arc<Replica>,
    workers: WorkQueue,
    /// Orders this broker's changes, which would otherwise make each other's appends fail.
    change_limiter: TenantLimiter,
}

/// A request in progress.
struct Job {
    broker: Arc<Broker>,
    tenant: Tenant,
    request: Request,
    caller_permissions: AuditedPermissions,
    /// The principal to which new records are charged. An administrator of the cluster has no limit
    /// of its own.
    owner: Option<Arc<str>>,
    checks: Mutex<Checks>,
}

/// The reason why an attempt has no reply.
enum RetryReason {
    /// The catalog has changed, so that the remembered checks are not enough.
    Outdated,
    Log(SchemaLogError),
}

impl RegistryHandler for SchemaRegistry {
    fn handle<'a>(
        &'a self,
        broker: &'a Arc<Broker>,
        caller: Caller,
        call: CallRegistry,
    ) -> BoxFuture<'a, RegistryReply> {
        Box::pin(async move {
            if !is_served(broker) {
                return disabled_reply();
            }
            let memory_pool = broker.memory_pools().of(&caller.tenant);
            let bytes = BODY_COPIES * call.body.len();
            if !has_headroom(&memory_pool, bytes) {
                return error_reply(42901, NO_HEADROOM);
            }
            let mut reservation = memory_pool.reserve(MemoryCategory::Schemas, bytes);
            let reply = match Request::parse(&call) {
                Ok(request) => self.serve(&Job::new(Arc::clone(broker), caller, request)).await,
                Err(reply) => reply,
            };
            // Other methods may have made a change, and their replies are not much larger than
            // their requests.
            if call.method == "GET" && !has_headroom(&memory_pool, reply.body.len()) {
                return error_reply(42901, NO_HEADROOM);
            }
            reservation.resize(reply.body.len());
            RegistryReply { body: reservation.attach(reply.body), ..reply }
        })
    }
}

impl SchemaRegistry {
    /// Creates the registry of a broker. Nothing is loaded or started before the first request.
    pub fn new(broker: &Broker) -> Self {
        let workers = &broker.platform().workers;
        Self {
            replica: Arc::default(),
            workers: WorkQueue::with_tenant_limit(workers, WORKERS, WORKERS_PER_TENANT),
            change_limiter: TenantLimiter::new(1, 1),
        }
    }

    async fn serve(&self, job: &Arc<Job>) -> RegistryReply {
        let reply = match self.look_up(job).await {
            Some(reply) => reply,
            None => self.retry_until_reply(job).await,
        };
        job.caller_permissions.audit();
        reply
    }

    /// Answers a lookup by id without asking the leader, if this broker has the schema.
    async fn look_up(&self, job: &Arc<Job>) -> Option<RegistryReply> {
        if !job.request.is_by_id() {
            return None;
        }
        let recent = self.replica.recent(&job.broker);
        self.find(
            job,
            recent.filter(|snapshot| !job.request.names_unknown_subject(&snapshot.catalog))?,
        )
        .await
    }

    /// Makes attempts until one has a reply, or the time is up.
    async fn retry_until_reply(&self, job: &Arc<Job>) -> RegistryReply {
        let began = Instant::now();
        let mut last_outage = None;
        loop {
            match self.attempt(job, began + TIMEOUT).await {
                Ok(reply) => return reply,
                Err(RetryReason::Log(SchemaLogError::ReadOnly(reason))) => {
                    return error_reply(42205, reason);
                }
                Err(RetryReason::Log(SchemaLogError::Unavailable(reason))) => {
                    if let Some(reply) = self.fall_back(job, began.elapsed()).await {
                        return reply;
                    }
                    if began.elapsed() >= TIMEOUT {
                        return error_reply(50004, reason);
                    }
                    last_outage = Some(reason);
                    sleep(BACKOFF).await;
                }
                Err(RetryReason::Outdated) if began.elapsed() < TIMEOUT => {}
                Err(RetryReason::Outdated) => {
                    // An outage may have used up the time, so that the last attempt never began.
                    return match last_outage {
                        Some(reason) => error_reply(50004, reason),
                        None => error_reply(50002, "Too many other changes came first; try again"),
                    };
                }
            }
        }
    }

    /// Falls back to the old copy if there is no leader. That copy may be stale, so all requests
    /// except lookups by id wait for a failover.
    async fn fall_back(&self, job: &Arc<Job>, waited: Duration) -> Option<RegistryReply> {
        let is_due =
            job.request.is_by_id() || (!job.request.may_change() && waited >= FAILOVER_TIMEOUT);
        self.find(job, self.replica.current().filter(|_| is_due)?).await
    }

    /// Returns the reply from an old copy if it is a successful read. A "not found" from that copy
    /// may be outdated.
    async fn find(&self, job: &Arc<Job>, old: Arc<Snapshot>) -> Option<RegistryReply> {
        let Answer { reply, entries } = self.answer(job, old).await.ok()?;
        (reply.status == 200 && entries.is_empty()).then_some(reply)
    }

    async fn attempt(
        &self,
        job: &Arc<Job>,
        deadline: Instant,
    ) -> Result<RegistryReply, RetryReason> {
        let snapshot = self.replica.pull(&job.broker).await?;
        let bytes = match self.answer(job, snapshot).await? {
            Answer { reply, entries } if entries.is_empty() => return Ok(reply),
            Answer { entries, .. } => {
                entries.iter().flat_map(|entry| &entry.value).map(Bytes::len).sum::<usize>()
            }
        };
        let tenant_permit = self.change_limiter.acquire_tenant(&job.tenant).await;
        // The pause for the rate limit delays only this tenant's other changes.
        if job.owner.is_some() {
            sleep(Duration::from_secs_f64(bytes as f64 / USER_BYTES_PER_SECOND)).await;
        }
        let _permit = self.change_limiter.acquire_shared(tenant_permit).await;
        self.change(job, deadline).await
    }

    async fn answer(&self, job: &Arc<Job>, snapshot: Arc<Snapshot>) -> Result<Answer, Unchecked> {
        match job.request.cost(&snapshot.catalog) {
            Cost::ById | Cost::Small => job.answer(&snapshot, false),
            Cost::Large => {
                let shared_job = Arc::clone(job);
                self.workers.run(&job.tenant, move || shared_job.answer(&snapshot, false)).await
            }
        }
    }

    /// Decides a change on the newest copy, and appends it.
    async fn change(
        &self,
        job: &Arc<Job>,
        deadline: Instant,
    ) -> Result<RegistryReply, RetryReason> {
        let broker = &job.broker;
        while Instant::now() < deadline {
            let shared_job = Arc::clone(job);
            let snapshot = self.replica.pull(broker).await?;
            let after = snapshot.cursor;
            let leader_epoch = snapshot.leadership.epoch;
            let answered = broker.blocking(move |_| shared_job.answer(&snapshot, true)).await;
            let Answer { reply, entries } = answered.unwrap_or(Err(Unchecked))?;
            if entries.is_empty() {
                return Ok(reply);
            }
            job.caller_permissions.audit();
            let batch = batch_of(&entries, broker.wall_time());
            match broker.schema_log().append(AppendSchemaLog { after, leader_epoch, batch }).await {
                Ok(true) => {
                    if job.request.is_deletion() {
                        // Lookups by id do not ask the leader, and would still find the schema.
                        drop(self.replica.pull(broker).await);
                    }
                    return Ok(reply);
                }
                Ok(false) => {}
                // The append may have happened. A second deletion of the latest version would then
                // delete another one.
                Err(SchemaLogError::Unavailable(reason)) if job.request.is_deletion() => {
                    let reason = format!("The deletion may or may not have happened: {reason}");
                    return Ok(error_reply(50002, reason));
                }
                Err(error) => return Err(error.into()),
            }
            sleep(Duration::from_micros(
                broker.platform().random.seed() % CONFLICT_BACKOFF_MICROS_MAX,
            ))
            .await;
        }
        Err(RetryReason::Outdated)
    }
}

/// Returns whether the registry answers requests. A broker that has a port for it, or whose cluster
/// has taken over `_schemas`, answers reads even without `schema.registry.enable`.
fn is_served(broker: &Broker) -> bool {
    let config = broker.config();
    config.schemas.enable
        || config.schemas.listener.address.is_some()
        || broker.image().is_registry_topic(TopicName::SCHEMAS)
}

fn has_headroom(memory_pool: &MemoryPool, bytes: usize) -> bool {
    let held = memory_pool.held(MemoryCategory::Schemas);
    held <= GUARANTEED_BYTES || memory_pool.can_retain(held + bytes)
}

impl Job {
    fn new(broker: Arc<Broker>, caller: Caller, request: Request) -> Arc<Self> {
        let Caller { tenant, permissions } = caller;
        let principal = permissions.principal().map(Arc::from);
        let caller_permissions = AuditedPermissions::new(permissions);
        let owner = principal.filter(|_| !caller_permissions.may(Operation::Alter, None));
        Arc::new(Self {
            broker,
            tenant,
            request,
            caller_permissions,
            owner,
            checks: Mutex::default(),
        })
    }

    fn answer(&self, snapshot: &Snapshot, is_frozen: bool) -> Result<Answer, Unchecked> {
        let config = self.broker.config();
        let context = Context {
            catalog: &snapshot.catalog,
            caller_permissions: &self.caller_permissions,
            owner: self.owner.as_ref(),
            leadership: snapshot.leadership,
            bytes_max: config.schemas.max_bytes,
            bytes_per_owner_max: config.schemas.max_bytes_per_user,
            cluster_id: self.broker.cluster_id(),
        };
        let mut checks = self.checks.lock();
        checks.set_frozen(is_frozen);
        self.caller_permissions.discard();
        // The libraries were not written for hostile schemas.
        let answer = catch_unwind(AssertUnwindSafe(|| self.request.answer(&context, &mut checks)));
        checks.release();
        answer.unwrap_or_else(|_| {
            let reason =
                "The registry failed to process this request; the broker's log has the details";
            Ok(Answer { reply: error_reply(50001, reason), entries: Vec::new() })
        })
    }
}

impl From<SchemaLogError> for RetryReason {
    fn from(error: SchemaLogError) -> Self {
        Self::Log(error)
    }
}

impl From<Unchecked> for RetryReason {
    fn from(_: Unchecked) -> Self {
        Self::Outdated
    }
}
