//! Request metering: charges a request to the client's quotas, and determines how long the client
//! is throttled.

use std::sync::Arc;
use std::time::Duration;

use engine::controller::ApiError;
use engine::machine::Instant;
use engine::metadata::{Image, QuotaKey};
use protocol::ErrorCode;
use protocol::ids::TopicId;
use uuid::Uuid;

use super::call::Call;
use super::peer::ThrottleTime;
use crate::Broker;
use crate::access::audit_writer;
use crate::access::client_quotas::AppliedQuota;
use crate::access::clients::Activity;
use crate::logs::searches::QuotaCharge;
use crate::peers::is_client_id_of_peer;
use crate::scheduling::Tenant;
use crate::scheduling::work_queue::WorkQueue;

/// The client whose quotas are charged for work that continues after its handler has returned.
#[derive(Clone, Debug)]
pub(super) struct QuotaOwner {
    pub(super) tenant: Tenant,
    meter: Option<QuotaMeter>,
}

impl QuotaOwner {
    pub(super) fn new(call: &Call<'_>, meter: Option<QuotaMeter>) -> Self {
        Self { tenant: call.peer.tenant(), meter }
    }

    /// Runs a job in the queue, as the client's tenant, and charges its time to
    /// `request_percentage`.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        queue: &WorkQueue,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        let meter = self.meter.clone();
        let metered = move || {
            let meter = meter.map(|meter| QuotaMeter {
                arrived_at: meter.broker.node.platform.clock.instant(),
                ..meter
            });
            let result = job();
            meter.inspect(QuotaMeter::charge_time);
            result
        };
        queue.run(&self.tenant, metered).await
    }

    /// Returns a function that charges the jobs of a search to `request_percentage`.
    pub(super) fn time_charge(&self) -> Option<QuotaCharge> {
        let meter = self.meter.clone()?;
        Some(Arc::new(move |took: Duration| meter.charge_duration(took)))
    }

    /// See [`QuotaMeter::storage_quota_error`].
    pub(super) fn storage_quota_error(&self, topic: &str, factor: f64) -> Option<String> {
        self.meter.as_ref()?.storage_quota_error(topic, factor)
    }

    /// Charges bytes that were read for the client, but not sent, to `consumer_byte_rate`.
    pub(super) fn charge_discarded(&self, bytes: usize) {
        if let Some(meter) = &self.meter {
            meter.charge(QuotaKey::Fetched, meter.client_quota(QuotaKey::Fetched), bytes);
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct QuotaMeter {
    broker: Arc<Broker>,
    image: Arc<Image>,
    principal: Arc<str>,
    client: String,
    /// True if the client is a broker. It works for all tenants, so only the quotas of topics apply
    /// to it.
    is_broker: bool,
    pause: ThrottleTime,
    activity: Option<Arc<Activity>>,
    arrived_at: Instant,
}

impl QuotaMeter {
    /// Returns the meter for a client, or `None` if there are no quotas at all.
    pub(super) fn of(call: &Call<'_>) -> Option<Self> {
        let image = call.broker.node.controller.peek_image();
        (!image.quotas().is_empty()).then(|| Self {
            broker: Arc::clone(call.broker),
            image: Arc::clone(&image),
            principal: call.peer.principal(),
            client: call.client_id().to_owned(),
            is_broker: is_broker(call),
            pause: call.peer.pause.clone(),
            activity: call.peer.activity(),
            arrived_at: call.broker.node.platform.clock.instant(),
        })
    }

    /// Charges the bytes written to or read from these topics, which are given by name or id. A
    /// topic's quota does not pause a consumer, because [fetches leave that topic
    /// out](Self::fetch_delay) and serve the others.
    pub(super) fn charge_topics<'a>(
        &self,
        key: QuotaKey,
        topics: impl Iterator<Item = (&'a str, Uuid, usize)>,
    ) {
        let quotas = self.image.quotas();
        let mut all = 0;
        for (name, id, used) in topics {
            all += used;
            let name = self.image.topics().by_id(TopicId(id)).map_or(name, |topic| &topic.name);
            for quota in quotas.of_topic(key, name) {
                let pause = self.record(key, quota, used);
                if key != QuotaKey::Fetched {
                    self.pause.at_least(pause);
                }
            }
        }
        self.charge(key, self.client_quota(key), all);
    }

    /// Charges the time since the request arrived. Classic heartbeats are exempt, so that members
    /// can show that they are alive.
    pub(super) fn charge_time(&self) {
        self.charge_duration(self.broker.node.platform.clock.instant().since(self.arrived_at));
    }

    fn charge_duration(&self, took: Duration) {
        let key = QuotaKey::RequestTime;
        let micros = took.as_micros();
        self.charge(key, self.client_quota(key), usize::try_from(micros).unwrap_or(usize::MAX));
    }

    fn charge(&self, key: QuotaKey, quota: Option<AppliedQuota>, used: usize) {
        if let Some(quota) = quota {
            self.pause.at_least(self.record(key, quota, used));
        }
    }

    /// Charges a quota, and returns the time until it allows more.
    fn record(&self, key: QuotaKey, quota: AppliedQuota, used: usize) -> Duration {
        let now = self.broker.node.platform.clock.instant();
        let pause = self.broker.access.quotas.charge(key, quota, used, now);
        for activity in self.activity.iter() {
            activity.record_pause(pause, now);
        }
        pause
    }

    /// Shortens the pause of a client whose locks would otherwise expire. It still gets no records
    /// until it is within its quota.
    pub(super) fn pause_at_most(&self, limit: Duration) {
        if let Some(pause) = self.pause.take() {
            self.pause.at_least(pause.min(limit));
        }
    }

    /// Returns the time for which the client gets no records of a topic, because it or the topic is
    /// over a quota.
    pub(super) fn fetch_delay(&self, topic: &str) -> Duration {
        let key = QuotaKey::Fetched;
        let quotas = self.image.quotas().of_topic(key, topic).chain(self.client_quota(key));
        quotas.map(|quota| self.record(key, quota, 0)).max().unwrap_or_default()
    }

    /// Returns why a topic accepts no more records, if it has used up a storage quota this many
    /// times on this broker.
    pub(super) fn storage_quota_error(&self, topic: &str, factor: f64) -> Option<String> {
        let (quota, entity) = self
            .image
            .quotas()
            .of_topic(QuotaKey::Storage, topic)
            .find(|quota| self.broker.access.quotas.is_full(quota, factor))?;
        let limit = quota.limit();
        let broker = self.broker.node.id;
        Some(format!(
            "{entity} has reached its quota storage_bytes of {limit} bytes on broker {broker}; delete records, or raise the quota"
        ))
    }

    /// Charges the creation or deletion of partitions to the client's quota. A client that is over
    /// its quota gets `THROTTLING_QUOTA_EXCEEDED`, or is only throttled if it does not support that
    /// error (KIP-599).
    pub(super) fn admit_mutations(
        meter: Option<&Self>,
        partitions: usize,
        supports_error: bool,
    ) -> Result<(), ApiError> {
        let Some(meter) = meter else { return Ok(()) };
        let Some(quota) = meter.client_quota(QuotaKey::Mutations) else { return Ok(()) };
        if !supports_error {
            meter.charge(QuotaKey::Mutations, Some(quota), partitions);
            return Ok(());
        }
        let now = meter.broker.node.platform.clock.instant();
        let admitted = meter.broker.access.quotas.admit_mutations(quota, partitions, now);
        admitted.map_err(|wait| {
            meter.pause.at_least(wait);
            let message = format!(
                "the client has exceeded its quota {}; retry in {} ms",
                QuotaKey::Mutations.name(),
                wait.as_millis()
            );
            ApiError::new(ErrorCode::ThrottlingQuotaExceeded, message)
        })
    }

    /// Returns the quota that applies to the client, and the entity that identifies the clients
    /// sharing that quota.
    fn client_quota(&self, key: QuotaKey) -> Option<AppliedQuota> {
        if self.is_broker {
            return None;
        }
        let user = self.principal.strip_prefix("User:").unwrap_or(&self.principal);
        self.image.quotas().find(key, user, &self.client)
    }

    /// Returns the throttle time of an optional meter.
    pub(super) fn throttle_time_of(meter: Option<&Self>) -> i32 {
        meter.map_or(0, Self::throttle_time)
    }

    /// Returns the client's throttle time for the response.
    pub(super) fn throttle_time(&self) -> i32 {
        i32::try_from(self.pause.millis()).unwrap_or(i32::MAX)
    }
}

/// Returns whether a request says that it comes from a broker, and has the permission of one.
/// Without an authorizer every client has that permission, so the id of the audit log, which an
/// application may have by chance, does not count then.
fn is_broker(call: &Call<'_>) -> bool {
    let id = call.client_id();
    let is_audit_log = id == audit_writer::CLIENT_ID && call.broker.authorizer().is_some();
    (is_client_id_of_peer(id) || is_audit_log) && call.permissions.may_act_as_node()
}
