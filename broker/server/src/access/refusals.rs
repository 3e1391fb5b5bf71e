//! The clients that this broker refuses, with the timing of each refusal.
//!
//! Anyone who reaches a listener can fail to log in, under any name. Failed logins therefore have a
//! table of their own, each address has a small share of a table, and a new entry never displaces a
//! refusal that is still recurring. A user name is kept only if that user exists, because people
//! type passwords into the wrong field.
//!
//! In the other tables each user has limits of its own, and so cannot hide the refusals of another.
//! These tables count in no memory pool: an unauthenticated client with many addresses would use up
//! the budget of the legitimate clients.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use engine::machine::Instant;
use engine::metadata::Image;
use parking_lot::Mutex;
use protocol::acl::{Operation, ResourceType};
use protocol::extension::{ClientActivity, ClientError, ClientName, Refusal};
use protocol::{ApiKey, ErrorCode};

use super::audit::{Client, Interface};
use super::clients::OTHERS;
use super::event_timing::TimingMeter;
use super::permissions::Denial;
use super::writers::is_broker;

/// The maximum number of addresses of one owner in a table.
const ADDRESSES_MAX: usize = 512;
/// The number of entries of one user at one address, beyond which they lose the names that the
/// client has chosen.
pub(crate) const NAMED_MAX: usize = 8;
/// The maximum number of entries of one address. The last [`NAMED_MAX`] are reserved for those
/// without names.
const ENTRIES_MAX: usize = 3 * NAMED_MAX;
/// The length after which a name is truncated, in bytes. A topic's name always fits.
const NAME_BYTES_MAX: usize = 249;
/// The longest pause within a series. Clients wait for up to a minute before they retry.
const PAUSE_MAX: Duration = Duration::from_secs(90);
/// The time for which a refusal that has ended stays in the list, unless the table is nearly full.
const KEPT_FOR: Duration = Duration::from_secs(600);

/// The requests that producers and consumers cannot work without.
const ESSENTIAL: [ApiKey; 11] = [
    ApiKey::Metadata,
    ApiKey::Produce,
    ApiKey::InitProducerId,
    ApiKey::Fetch,
    ApiKey::FindCoordinator,
    ApiKey::JoinGroup,
    ApiKey::OffsetCommit,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::StreamsGroupHeartbeat,
    ApiKey::ShareGroupHeartbeat,
    ApiKey::ShareFetch,
];

/// The errors of a write that a new leader or a new producer epoch does not resolve.
const PERSISTENT_WRITE_ERRORS: [ErrorCode; 12] = [
    ErrorCode::MessageTooLarge,
    ErrorCode::RecordListTooLarge,
    ErrorCode::CorruptMessage,
    ErrorCode::InvalidRecord,
    ErrorCode::InvalidTimestamp,
    ErrorCode::InvalidRequiredAcks,
    ErrorCode::InvalidTopicException,
    ErrorCode::UnsupportedCompressionType,
    ErrorCode::UnsupportedForMessageFormat,
    ErrorCode::PolicyViolation,
    ErrorCode::KafkaStorageError,
    ErrorCode::NotEnoughReplicas,
];

/// The join errors that persist after a rebalance or a change of coordinator.
const PERSISTENT_JOIN_ERRORS: [ErrorCode; 14] = [
    ErrorCode::InvalidSessionTimeout,
    ErrorCode::InconsistentGroupProtocol,
    ErrorCode::UnsupportedAssignor,
    ErrorCode::GroupMaxSizeReached,
    ErrorCode::FencedInstanceId,
    ErrorCode::UnreleasedInstanceId,
    ErrorCode::InvalidGroupId,
    ErrorCode::GroupIdNotFound,
    ErrorCode::InvalidRegularExpression,
    ErrorCode::InvalidRequest,
    ErrorCode::UnsupportedVersion,
    ErrorCode::StreamsInvalidTopology,
    ErrorCode::StreamsInvalidTopologyEpoch,
    ErrorCode::StreamsTopologyFenced,
];

/// The recent refusals of this broker.
#[derive(Debug, Default)]
pub(crate) struct Refusals {
    logins: Mutex<Table>,
    requests: Mutex<Table>,
    /// Most of these end within seconds, and must not crowd out other refusals.
    missing_topics: Mutex<Table>,
}

/// A login that has failed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FailedLogin<'a> {
    pub(crate) address: IpAddr,
    pub(crate) client_id: &'a str,
    /// The user that the client has claimed to be, only if that user exists.
    pub(crate) user: Option<&'a str>,
    /// True if that user is in the broker's configuration.
    pub(crate) is_configured_user: bool,
    pub(crate) code: ErrorCode,
    /// A phrase that completes "cannot log in: ".
    pub(crate) reason: &'a str,
}

#[derive(Debug, Default)]
struct Table {
    /// By owner and address. The owner is the principal, or empty if the client has not logged in.
    by_address: BTreeMap<(String, IpAddr), BTreeMap<Key, Series>>,
    evicted_at: Instant,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    principal: String,
    client_id: String,
    api: i16,
    code: i16,
    topic: String,
    group: String,
    /// The reason why a login has failed.
    reason: String,
    is_configured_user: bool,
}

impl Key {
    fn of(client: &ClientName, api: ApiKey, code: ErrorCode, topic: &str) -> Self {
        Self {
            principal: client.principal.clone(),
            client_id: client.client_id.clone(),
            api: api as i16,
            code: code.code(),
            topic: truncate_name(topic),
            ..Self::default()
        }
    }
}

/// A series of equal refusals.
#[derive(Debug)]
struct Series {
    meter: TimingMeter,
    /// The cause of the last refusal, if its error has several. The text varies, so it is not part
    /// of the key.
    cause: Option<String>,
    /// True if a client with this name has logged in since the series began.
    has_logged_in: bool,
    /// True if a refusal has followed such a login. Several programs then share the name, and a
    /// login says nothing about the others.
    is_shared: bool,
}

impl Series {
    fn new(now: Instant) -> Self {
        Self { meter: TimingMeter::new(now), cause: None, has_logged_in: false, is_shared: false }
    }

    fn record(&mut self, now: Instant) {
        if self.meter.read(now).idle_ms > PAUSE_MAX.as_millis() as i64 {
            *self = Self::new(now);
        }
        self.is_shared |= self.has_logged_in;
        self.meter.record(now, PAUSE_MAX);
    }

    fn is_resolved(&self) -> bool {
        self.has_logged_in && !self.is_shared
    }
}

impl Refusals {
    pub(crate) fn record_failed_login(&self, login: FailedLogin<'_>, now: Instant) {
        let key = Key {
            principal: login
                .user
                .map(|user| truncate_name(&format!("User:{user}")))
                .unwrap_or_default(),
            client_id: truncate_name(login.client_id),
            api: ApiKey::SaslAuthenticate as i16,
            code: login.code.code(),
            reason: truncate_name(login.reason),
            is_configured_user: login.is_configured_user,
            ..Key::default()
        };
        self.logins.lock().record(login.address, key, now);
    }

    /// Hides the failed logins of a client that has now logged in, unless they continue.
    pub(crate) fn record_login(&self, client: &Client) {
        let owner_and_address = (String::new(), client.address.to_canonical());
        if let Some(known) = self.logins.lock().by_address.get_mut(&owner_and_address) {
            for (key, series) in known {
                series.has_logged_in |=
                    key.client_id == client.id && *key.principal == *client.principal;
            }
        }
    }

    /// Records a denial, if it stops a producer or a consumer.
    pub(super) fn record_denial(
        &self,
        client: &Client,
        operation: Operation,
        (resource, name): (ResourceType, &str),
        now: Instant,
    ) {
        let Interface::Api(api) = client.interface else { return };
        let is_of_node = operation == Operation::ClusterAction;
        if is_of_node || !ESSENTIAL.contains(&api) {
            return;
        }
        let name_of = |wanted| if resource == wanted { truncate_name(name) } else { String::new() };
        let key = Key {
            principal: truncate_name(&client.principal),
            client_id: truncate_name(&client.id),
            api: api as i16,
            code: Denial::Unauthorized(operation, resource).code().code(),
            topic: name_of(ResourceType::Topic),
            group: name_of(ResourceType::Group),
            ..Key::default()
        };
        self.requests.lock().record(client.address, key, now);
    }

    /// Records the error of a write, unless clients recover from it by themselves. `cause` is its
    /// cause, if it has several.
    pub(crate) fn record_write(
        &self,
        client: &ClientName,
        (code, cause): (ErrorCode, Option<&str>),
        topic: &str,
        now: Instant,
    ) {
        let Some(address) =
            client.address.parse().ok().filter(|_| PERSISTENT_WRITE_ERRORS.contains(&code))
        else {
            return;
        };
        let key = Key::of(client, ApiKey::Produce, code, topic);
        if let Some(series) = self.requests.lock().record(address, key, now) {
            series.cause = cause.map(truncate_name);
        }
    }

    /// Records the error of a join or of a heartbeat that joins, unless clients recover from it by
    /// themselves.
    pub(crate) fn record_join(
        &self,
        client: &ClientName,
        (api, code): (ApiKey, ErrorCode),
        group: &str,
        now: Instant,
    ) {
        if PERSISTENT_JOIN_ERRORS.contains(&code)
            && let Ok(address) = client.address.parse()
        {
            let key = Key { group: truncate_name(group), ..Key::of(client, api, code, "") };
            self.requests.lock().record(address, key, now);
        }
    }

    /// Records that a client needs a topic that does not exist, or whose name is invalid.
    pub(crate) fn record_missing_topic(
        &self,
        client: &ClientName,
        (api, code): (ApiKey, ErrorCode),
        topic: &str,
        now: Instant,
    ) {
        let Some(address) = client.address.parse().ok().filter(|_| !is_broker(client)) else {
            return;
        };
        self.missing_topics.lock().record(address, Key::of(client, api, code, topic), now);
    }

    /// Records why a missing topic that a client has asked for could not be created on first use.
    pub(crate) fn record_failed_creation(
        &self,
        client: &ClientName,
        topic: &str,
        reason: &str,
        now: Instant,
    ) {
        let Ok(address) = client.address.parse() else { return };
        let key = Key::of(client, ApiKey::Metadata, ErrorCode::UnknownTopicOrPartition, topic);
        if let Some(series) = self.missing_topics.lock().record(address, key, now) {
            series.cause = Some(truncate_name(reason));
        }
    }

    /// Returns all refusals, except those for a missing topic that has since been created.
    pub(crate) fn list(&self, image: &Image, now: Instant) -> Vec<Refusal> {
        let mut all = self.logins.lock().list(now);
        all.extend(self.requests.lock().list(now));
        let missing = self.missing_topics.lock().list(now);
        let is_missing = |topic: &str| !topic.is_empty() && image.topic(topic).is_none();
        for mut refusal in missing.into_iter().filter(|refusal| is_missing(&refusal.error.topic)) {
            if let Some(other) = image.topics().colliding_with(&refusal.error.topic) {
                refusal.colliding_topic = other.to_string();
                // The reason has that name too, and not every reader may see it.
                refusal.error.reason.clear();
            }
            all.push(refusal);
        }
        // A finding must not present the shared entry as the name of a client.
        for refusal in all.iter_mut().filter(|refusal| refusal.client.client_id == OTHERS) {
            refusal.client.client_id.clear();
        }
        all
    }

    /// Returns the clients whose logins have failed, for the list of clients.
    pub(crate) fn failed_logins(
        &self,
        now: Instant,
    ) -> impl Iterator<Item = ClientActivity> + use<> {
        let refusals = self.logins.lock().list(now);
        refusals.into_iter().map(|Refusal { client, error, .. }| ClientActivity {
            principal: if client.principal.is_empty() {
                "(unknown)".into()
            } else {
                client.principal
            },
            address: client.address,
            client_id: client.client_id,
            idle_ms: error.age_ms,
            last_error: Some(error),
            ..ClientActivity::default()
        })
    }
}

fn truncate_name(name: &str) -> String {
    name[..name.floor_char_boundary(NAME_BYTES_MAX)].to_owned()
}

impl Table {
    /// Counts a refusal. Returns its series, or `None` if the table is full.
    fn record(&mut self, address: IpAddr, mut key: Key, now: Instant) -> Option<&mut Series> {
        self.evict_idle(now);
        let is_login = key.api == ApiKey::SaslAuthenticate as i16;
        let owner = if is_login { String::new() } else { key.principal.clone() };
        let owner_and_address = (owner, address.to_canonical());
        if !self.by_address.contains_key(&owner_and_address)
            && self.addresses_of(&owner_and_address.0) >= ADDRESSES_MAX
        {
            return None;
        }
        let known = self.by_address.entry(owner_and_address).or_default();
        let of_user = known.keys().filter(|other| other.principal == key.principal).count();
        let is_nearly_full = of_user >= NAMED_MAX || known.len() >= ENTRIES_MAX - NAMED_MAX;
        if is_nearly_full && !known.contains_key(&key) {
            key.client_id = OTHERS.into();
            key.topic.clear();
            key.group.clear();
        }
        if known.len() >= ENTRIES_MAX && !known.contains_key(&key) {
            return None;
        }
        let series = known.entry(key).or_insert_with(|| Series::new(now));
        series.record(now);
        Some(series)
    }

    fn addresses_of(&self, owner: &str) -> usize {
        let first = (owner.to_owned(), IpAddr::V4(Ipv4Addr::UNSPECIFIED));
        self.by_address.range(first..).take_while(|((other, _), _)| other == owner).count()
    }

    /// Drops old refusals, at most once per second. While the table is nearly full, they are
    /// dropped as soon as their series has ended.
    fn evict_idle(&mut self, now: Instant) {
        if now.since(self.evicted_at) < Duration::from_secs(1) {
            return;
        }
        self.evicted_at = now;
        let is_nearly_full = self.by_address.len() > ADDRESSES_MAX / 2;
        self.by_address.retain(|_, known| {
            let kept =
                if is_nearly_full || known.len() >= NAMED_MAX { PAUSE_MAX } else { KEPT_FOR };
            known.retain(|_, series| series.meter.read(now).idle_ms <= kept.as_millis() as i64);
            !known.is_empty()
        });
    }

    fn list(&mut self, now: Instant) -> Vec<Refusal> {
        self.evict_idle(now);
        let mut all = Vec::new();
        for ((_, address), known) in &self.by_address {
            for (key, series) in known.iter().filter(|(_, series)| !series.is_resolved()) {
                let Key {
                    principal,
                    client_id,
                    api,
                    code,
                    topic,
                    group,
                    reason,
                    is_configured_user,
                } = key.clone();
                let timing = series.meter.read(now);
                let reason = series.cause.clone().unwrap_or(reason);
                let client = ClientName { address: address.to_string(), principal, client_id };
                let error = ClientError { api, code, topic, reason, age_ms: timing.idle_ms };
                let colliding_topic = String::new();
                all.push(Refusal {
                    client,
                    error,
                    group,
                    colliding_topic,
                    is_configured_user,
                    timing,
                });
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_with_many_addresses_does_not_hide_the_refusals_of_another() {
        let mut table = Table::default();
        let mut is_recorded = |principal: &str, address: u32| {
            let key = Key { principal: principal.into(), ..Key::default() };
            table.record(Ipv4Addr::from(address).into(), key, Instant::default()).is_some()
        };
        let recorded = (0..1_000).filter(|address| is_recorded("User:eve", *address)).count();
        assert_eq!(recorded, ADDRESSES_MAX);
        assert!(is_recorded("User:ada", 1_000));
    }
}
