//! Labels with a small, fixed set of values, such as the reasons for closing a connection.

use protocol::extension::Limit;

use super::family::Choice;

impl Choice for Limit {
    const LABELS: &'static [&'static str] = &["limit"];
    const ALL: &'static [Self] = &Self::ALL;

    fn index(self) -> usize {
        self as usize
    }

    fn text(self) -> &'static str {
        self.name()
    }
}

macro_rules! choices {
    ($(#[$doc:meta])* $name:ident $label:literal { $( $(#[$variant_doc:meta])* $variant:ident = $text:literal, )+ }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $name { $( $(#[$variant_doc])* $variant, )+ }

        impl Choice for $name {
            const LABELS: &'static [&'static str] = &[$label];
            const ALL: &'static [Self] = &[$(Self::$variant,)+];

            fn index(self) -> usize {
                self as usize
            }

            fn text(self) -> &'static str {
                match self { $(Self::$variant => $text,)+ }
            }
        }
    };
}

choices! {
    /// The reason why a connection was closed.
    CloseReason "reason" {
        /// The client closed it.
        Client = "client",
        /// It was idle for `connections.max.idle.ms`.
        Idle = "idle",
        /// It sent no complete request within `connection.first.request.timeout.ms` while the
        /// broker was close to its connection limit.
        NoRequest = "no_request",
        /// It made no progress for `connection.stall.timeout.ms`, while connection slots were
        /// scarce or its tenant had no headroom.
        Stalled = "stalled",
        /// The data was not valid in Kafka's protocol, or larger than `socket.request.max.bytes`.
        Malformed = "malformed",
        /// The request is not supported, or a produce request with `acks=0` failed and closing is
        /// the only way to report that.
        Refused = "refused",
        /// The TLS handshake failed.
        Handshake = "handshake",
        /// The network failed.
        Network = "network",
        /// The broker is stopping.
        Shutdown = "shutdown",
    }
}

choices! {
    /// The reason why a connection was refused.
    RefuseReason "reason" {
        /// `max.connections` was reached.
        Total = "total",
        /// `max.connections.per.ip` was reached for its address.
        Address = "address",
        /// `max.connection.creation.rate` or the connection quota of its address was exceeded.
        Rate = "rate",
        /// The process has no file descriptors left.
        Descriptors = "descriptors",
    }
}

choices! {
    /// The purpose for which a tenant holds memory.
    MemoryCategory "category" {
        /// Requests that are arriving or in progress, and their decoded forms.
        Requests = "requests",
        /// Responses that have not been sent.
        Responses = "responses",
        /// The console's pages, searches and downloads.
        Console = "console",
        /// Fetch sessions, share sessions, and other state of connections.
        Sessions = "sessions",
        /// The delivery windows of share groups.
        Windows = "windows",
        /// Groups, their offsets, and transactional ids.
        Coordinators = "coordinators",
        /// The state of idempotent and transactional producers in partitions.
        Producers = "producers",
        /// The entries of the client list and of the health report.
        Activity = "activity",
        /// The schema registry's requests and responses, and the schemas that it parses for them.
        Schemas = "schemas",
    }
}

impl MemoryCategory {
    /// Returns whether the memory outlives the request that has caused it, and no log keeps it.
    pub(crate) fn is_lasting(self) -> bool {
        matches!(self, Self::Sessions | Self::Windows | Self::Activity)
    }

    /// Returns whether a log keeps the state. Such state has a budget of its own.
    pub(crate) fn is_stored(self) -> bool {
        matches!(self, Self::Coordinators | Self::Producers)
    }
}

choices! {
    /// The type of an acknowledgement, in the order of Kafka's numbers.
    Acknowledgement "type" {
        /// The offset has no record.
        Gap = "gap",
        /// The record was processed.
        Accept = "accept",
        /// The record should be delivered again.
        Release = "release",
        /// The record cannot be processed.
        Reject = "reject",
        /// The member needs more time.
        Renew = "renew",
    }
}

choices! {
    /// The reason why a record ended without a member's decision.
    AbandonReason "reason" {
        /// It was delivered `share.delivery.count.limit` times.
        DeliveryLimit = "delivery_limit",
        /// It was older than `share.record.ttl.ms`.
        Expired = "expired",
        /// Retention deleted it.
        Deleted = "deleted",
    }
}
