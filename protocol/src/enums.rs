//! Enumerations of the protocol that have a number for each value.
//!
//! Error codes have their own table ([`ErrorCode`](crate::ErrorCode)). Numbers used by only one
//! message are handled in its code.

use std::fmt;

/// Defines an enum whose variants have a number on the wire.
macro_rules! wire_enum {
    (
        $(#[$doc:meta])*
        $name:ident: $number:ty { $( $(#[$variant_doc:meta])* $variant:ident = $code:literal, )+ }
    ) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr($number)]
        pub enum $name { $( $(#[$variant_doc])* $variant = $code, )+ }

        impl $name {
            /// All variants, in the order of the table.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)+];

            /// Returns the number on the wire.
            pub const fn code(self) -> $number {
                self as $number
            }

            /// Returns the variant with this number, if it is known.
            pub const fn from_code(code: $number) -> Option<Self> {
                match code {
                    $($code => Some(Self::$variant),)+
                    _ => None,
                }
            }
        }
    };
}

pub(crate) use wire_enum;

wire_enum! {
    /// The replicas that must have the records before the broker acknowledges them.
    Acks: i16 {
        /// All in-sync replicas.
        All = -1,
        /// None: the producer does not wait for a response.
        None = 0,
        /// Only the leader.
        Leader = 1,
    }
}

impl Acks {
    /// Returns whether this acknowledgement promises more than `other`.
    pub fn is_stronger_than(self, other: Self) -> bool {
        matches!((self, other), (Self::All, Self::None | Self::Leader) | (Self::Leader, Self::None))
    }
}

impl Default for Acks {
    /// Returns the default of Kafka's producers since 3.0 (KIP-679).
    fn default() -> Self {
        Self::All
    }
}

wire_enum! {
    /// The records that a consumer can read (KIP-98).
    Isolation: i8 {
        /// All records up to the high watermark.
        ReadUncommitted = 0,
        /// All records up to the last stable offset, except those of aborted transactions.
        ReadCommitted = 1,
    }
}

impl Default for Isolation {
    /// Returns the default of Kafka's consumers.
    fn default() -> Self {
        Self::ReadUncommitted
    }
}

wire_enum! {
    /// The kind of resource that a configuration belongs to.
    ConfigResourceKind: i8 {
        /// A topic.
        Topic = 2,
        /// A broker, or the default for all brokers.
        Broker = 4,
        /// The log levels of a broker.
        BrokerLogger = 8,
        /// A client metrics subscription (KIP-714).
        ClientMetrics = 16,
        /// A group.
        Group = 32,
    }
}

wire_enum! {
    /// An operation on a configuration key (KIP-339).
    ConfigOperation: i8 {
        /// Set the value.
        Set = 0,
        /// Remove the value, so that the default applies.
        Delete = 1,
        /// Append to the list.
        Append = 2,
        /// Subtract from the list.
        Subtract = 3,
    }
}

wire_enum! {
    /// The source of a configuration value.
    ConfigSource: i8 {
        /// A source that this version of the protocol does not know.
        Unknown = 0,
        /// A topic-level override.
        Topic = 1,
        /// A dynamic value of this broker.
        Broker = 2,
        /// A dynamic default for all brokers.
        AllBrokers = 3,
        /// A value read at startup from the broker's file, environment or command line.
        Static = 4,
        /// The default value.
        Default = 5,
        /// A dynamic log level of the broker.
        BrokerLogger = 6,
        /// A value of the client metrics subscription.
        ClientMetrics = 7,
        /// A group-level override.
        Group = 8,
    }
}

impl fmt::Display for ConfigSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unknown => "unknown",
            Self::Topic => "topic",
            Self::Broker => "broker",
            Self::AllBrokers => "all brokers",
            Self::Static => "file",
            Self::Default => "default",
            Self::BrokerLogger => "broker logger",
            Self::ClientMetrics => "client metrics",
            Self::Group => "group",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_round_trip() {
        for acks in Acks::ALL {
            assert_eq!(Acks::from_code(acks.code()), Some(*acks));
        }
        assert_eq!(Acks::from_code(2), None);
    }
}
