//! The activity of clients, and their use of quotas. Rates are per second, and cover the last 10 to
//! 15 seconds.

use super::messages;

messages! {
    /// Asks a broker for its clients.
    #[derive(Debug, Default)]
    ListClients {}

    /// The activity of all connections that have the same user, address, client id and software.
    #[derive(Debug, Default)]
    ClientActivity {
        /// The principal, such as `User:ada`.
        principal: String,
        /// The IP address.
        address: String,
        /// The client id.
        client_id: String,
        /// The name and version of the client library, if it has sent them (KIP-511).
        software: String,
        /// The number of open connections.
        connections: i32,
        /// The rate of requests.
        requests: i64,
        /// The time since its last request, in milliseconds.
        idle_ms: i64,
        /// The time since it last wrote records, in milliseconds; `None` if it has written none.
        last_write_ms: Option<i64>,
        /// The weakest `acks` of its recent writes, after `min.acks`: 0, 1 or −1 (all). `None` if
        /// it has written none.
        acks: Option<i16>,
        /// The total time for which quotas have throttled it, in milliseconds.
        throttled_ms: i64,
        /// True if a quota has throttled it within the last 10 seconds.
        is_throttled: bool,
        /// The topics that it has written or read.
        topics: Vec<TopicActivity>,
        /// The last error in a response to it.
        last_error: Option<ClientError>,
        /// The memory that its tenant holds, in bytes for each purpose, such as `responses`. All
        /// clients of a tenant show the same.
        memory_usage: Vec<(String, i64)>,
    }

    /// The traffic between a client and a topic.
    #[derive(Debug, Default)]
    TopicActivity {
        /// The topic. Empty for all those that are not listed, or that the user may not describe.
        topic: String,
        /// The rate of bytes that the client writes.
        bytes_in: i64,
        /// The rate of bytes that it reads.
        bytes_out: i64,
    }

    /// An error that a client was sent.
    #[derive(Debug, Default)]
    ClientError {
        /// The key of the API.
        api: i16,
        /// Kafka's error code.
        code: i16,
        /// The topic, if it is known; otherwise empty.
        topic: String,
        /// The reason why a login has failed, such as `wrong password for PLAIN`, or why a record
        /// is invalid; otherwise empty.
        reason: String,
        /// The time since then, in milliseconds.
        age_ms: i64,
    }

    /// Asks a broker how its quotas are used.
    #[derive(Debug, Default)]
    DescribeQuotaUsage {}

    /// The use of one quota on one broker.
    #[derive(Debug, Default)]
    QuotaUsage {
        /// The user whose clients share the quota; empty if it applies regardless of the user. The
        /// next three fields are alike.
        user: String,
        /// The client id.
        client_id: String,
        /// The IP address.
        address: String,
        /// The topic, or a prefix that ends with `*`.
        topic: String,
        /// The name of the quota, such as `producer_byte_rate`.
        key: String,
        /// The limit, in thousandths of the quota's unit.
        limit_thousandths: i64,
        /// The current use, in the same unit.
        used_thousandths: i64,
        /// The total time for which it has throttled clients, in milliseconds.
        throttled_ms: i64,
    }
}

impl TopicActivity {
    /// Returns the name of the topic, or a word for all those without one.
    pub fn name(&self) -> &str {
        if self.topic.is_empty() { "(others)" } else { &self.topic }
    }
}

impl ClientActivity {
    /// Returns whether it has written or read records, was throttled, or was sent an error.
    pub fn is_notable(&self) -> bool {
        !self.topics.is_empty() || self.throttled_ms > 0 || self.last_error.is_some()
    }

    /// Returns the memory that its tenant holds, in bytes.
    pub fn held_bytes(&self) -> i64 {
        self.memory_usage.iter().fold(0, |sum: i64, (_, bytes)| sum.saturating_add(*bytes))
    }

    /// Returns the rates of bytes that it writes and reads, in all topics.
    pub fn bytes(&self) -> (i64, i64) {
        let add = |(written, read): (i64, i64), topic: &TopicActivity| {
            (written.saturating_add(topic.bytes_in), read.saturating_add(topic.bytes_out))
        };
        self.topics.iter().fold((0, 0), add)
    }
}

impl std::fmt::Display for ClientError {
    /// Writes the name of the error, and its reason, its topic or else its API.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let name = crate::ErrorCode::from_code(self.code)
            .map_or("an unknown error", crate::ErrorCode::name);
        match crate::ApiKey::try_from(self.api) {
            _ if !self.reason.is_empty() => write!(f, "{name}: {}", self.reason),
            Ok(api) if self.topic.is_empty() => write!(f, "{name} in {api:?}"),
            _ => write!(f, "{name} in {}", self.topic),
        }
    }
}

impl QuotaUsage {
    /// Describes the entity whose clients share the quota.
    pub fn entity(&self) -> String {
        let parts = [
            ("user", &self.user),
            ("client", &self.client_id),
            ("address", &self.address),
            ("topic", &self.topic),
        ];
        let named = parts.into_iter().filter(|(_, name)| !name.is_empty());
        named.map(|(kind, name)| format!("{kind} {name}")).collect::<Vec<_>>().join(", ")
    }

    /// Returns the limit and the current use, in the quota's unit.
    pub fn limit_and_use(&self) -> (f64, f64) {
        (self.limit_thousandths as f64 / 1000.0, self.used_thousandths as f64 / 1000.0)
    }
}
