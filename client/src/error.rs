//! Errors: what failed, why, and how to fix it.
//!
//! The whole client uses one enum. It has a variant for each way in which a caller may react: give
//! up, retry, find another broker, or tell the user how the cluster is misconfigured. Causes are
//! stored as text, so that an error can be cloned for every record of a failed batch.

use std::fmt;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::ids::NodeId;

use crate::address::Address;
use crate::advice;

/// The failure of a call to a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// None of the addresses accepts connections, or no name resolves. Nothing was sent.
    Unreachable {
        /// The addresses that were tried, as given by the user.
        address: String,
        /// The operating system's message for the last of them.
        cause: String,
    },
    /// A broker answered at `bootstrap`, but the address that it advertises for itself or another
    /// broker is not reachable from here: `advertised.listeners` is meant for another network.
    Advertised {
        /// The address that answered.
        bootstrap: Address,
        /// The broker that cannot be reached.
        node: NodeId,
        /// The address that the cluster advertises for it.
        advertised: Address,
        /// The operating system's message.
        cause: String,
    },
    /// The connection broke while the request was in flight. It may or may not have been carried
    /// out.
    Disconnected {
        /// The peer.
        address: Address,
        /// The way in which the connection ended.
        cause: String,
    },
    /// No response came in time. The request may or may not have been carried out.
    TimedOut {
        /// The operation, as a phrase that follows "while": "waiting for Metadata from
        /// 127.0.0.1:9092".
        operation: String,
        /// The time limit.
        after: Duration,
    },
    /// The broker and this client have no common version of an API.
    Unsupported {
        /// The broker.
        address: Address,
        /// The API, and the versions that each side supports.
        what: String,
    },
    /// The peer is a controller, not a broker: it only serves admin requests (KIP-919).
    Controller {
        /// The address of the controller.
        address: Address,
    },
    /// The broker answered with an error code.
    Refused {
        /// The operation, as a phrase: `create topic "x"`.
        operation: String,
        /// Kafka's error code.
        code: ErrorCode,
        /// The broker's message, if it sent one.
        message: Option<String>,
    },
    /// The peer violated Kafka's protocol.
    Malformed {
        /// The peer.
        address: Address,
        /// The reason why its data is invalid.
        cause: String,
    },
    /// The caller's request is invalid, for example because a record exceeds the size limit or a
    /// partition does not exist.
    Invalid(String),
    /// The producer, consumer or connection was closed before this was done.
    Closed,
}

/// A rough classification of errors, for callers that only distinguish a few cases (such as exit
/// codes).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The requested item does not exist.
    NotFound,
    /// The item to create already exists.
    AlreadyExists,
    /// The caller is not authorized.
    Denied,
    /// No broker was reachable, or none answered in time.
    Unreachable,
    /// The request was invalid.
    Invalid,
    /// Any other failure.
    Failed,
}

impl Error {
    /// Creates an error from an error code in a response, and the operation that failed.
    pub fn refused(operation: impl Into<String>, code: ErrorCode, message: Option<&str>) -> Self {
        let message = message.filter(|text| !text.is_empty()).map(str::to_owned);
        Self::Refused { operation: operation.into(), code, message }
    }

    /// Returns `Ok` if `code` is 0. An unknown code becomes UNKNOWN_SERVER_ERROR, with the code in
    /// the message.
    pub fn check(
        code: i16,
        message: Option<&str>,
        operation: impl FnOnce() -> String,
    ) -> Result<(), Self> {
        match ErrorCode::from_code(code) {
            Some(ErrorCode::None) => Ok(()),
            Some(code) => Err(Self::refused(operation(), code, message)),
            None => {
                let unknown = format!("the broker returned the unknown error code {code}");
                let code = ErrorCode::UnknownServerError;
                Err(Self::refused(operation(), code, Some(message.unwrap_or(&unknown))))
            }
        }
    }

    /// Returns Kafka's error code, if a broker answered with one.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Refused { code, .. } => Some(*code),
            _ => None,
        }
    }

    /// Returns whether a retry may succeed, possibly with another broker.
    pub fn is_retriable(&self) -> bool {
        match self {
            Self::Refused { code, .. } => code.is_retriable(),
            Self::Unreachable { .. } | Self::Disconnected { .. } | Self::TimedOut { .. } => true,
            // Only a change of the broker's configuration can fix this, so waiting does not help.
            Self::Advertised { .. } => false,
            Self::Unsupported { .. }
            | Self::Controller { .. }
            | Self::Malformed { .. }
            | Self::Invalid(_)
            | Self::Closed => false,
        }
    }

    /// Returns whether a commit has failed because the group is rebalancing, or has removed the
    /// member.
    pub fn ends_generation(&self) -> bool {
        matches!(
            self.code(),
            Some(
                ErrorCode::IllegalGeneration
                    | ErrorCode::UnknownMemberId
                    | ErrorCode::RebalanceInProgress
                    | ErrorCode::FencedInstanceId
            )
        )
    }

    /// Returns whether the error indicates that the cached metadata (leaders, coordinators, topic
    /// ids) is stale.
    pub fn wants_metadata(&self) -> bool {
        use ErrorCode as E;
        match self {
            Self::Unreachable { .. } | Self::Disconnected { .. } | Self::TimedOut { .. } => true,
            Self::Refused { code, .. } => matches!(
                code,
                E::UnknownTopicOrPartition
                    | E::LeaderNotAvailable
                    | E::NotLeaderOrFollower
                    | E::ReplicaNotAvailable
                    | E::KafkaStorageError
                    | E::FencedLeaderEpoch
                    | E::UnknownLeaderEpoch
                    | E::UnknownTopicId
                    | E::InconsistentTopicId
                    | E::NotController
                    | E::NotCoordinator
                    | E::CoordinatorNotAvailable
                    | E::ListenerNotFound
            ),
            _ => false,
        }
    }

    /// Returns whether a broker accepted the connection, but one side rejected the other's TLS
    /// certificate.
    pub fn is_about_certificate(&self) -> bool {
        matches!(self, Self::Unreachable { cause, .. } if cause.contains("certificate"))
    }

    /// Returns the kind of failure.
    pub fn kind(&self) -> Kind {
        match self {
            Self::Refused { code, .. } => advice::kind(*code),
            Self::Unreachable { .. }
            | Self::Advertised { .. }
            | Self::Disconnected { .. }
            | Self::TimedOut { .. } => Kind::Unreachable,
            Self::Invalid(_) => Kind::Invalid,
            Self::Unsupported { .. }
            | Self::Controller { .. }
            | Self::Malformed { .. }
            | Self::Closed => Kind::Failed,
        }
    }

    /// Returns the first part of the message: what failed.
    pub fn what(&self) -> String {
        match self {
            Self::Unreachable { address, .. } => format!("cannot reach {address}"),
            Self::Advertised { bootstrap, advertised, .. } => {
                format!(
                    "{bootstrap} answered, but it advertises {advertised}, which is unreachable"
                )
            }
            Self::Disconnected { address, .. } => format!("lost the connection to {address}"),
            Self::TimedOut { operation, after } => {
                format!("timed out after {} while {operation}", Seconds(*after))
            }
            Self::Unsupported { address, .. } => {
                format!("{address} is incompatible with this client")
            }
            Self::Controller { address } => format!("{address} is a controller, not a broker"),
            Self::Refused { operation, .. } => format!("cannot {operation}"),
            Self::Malformed { address, .. } => format!("{address} does not speak Kafka's protocol"),
            Self::Invalid(what) => what.clone(),
            Self::Closed => "the client was closed before the operation finished".into(),
        }
    }

    /// Returns the second part: why it failed, with Kafka's error name and code if a broker sent
    /// one.
    pub fn reason(&self) -> Option<String> {
        match self {
            Self::Unreachable { cause, .. }
            | Self::Disconnected { cause, .. }
            | Self::Malformed { cause, .. } => Some(cause.clone()),
            Self::Advertised { node, cause, .. } => {
                Some(format!("connecting to broker {node} from this host: {cause}"))
            }
            Self::Unsupported { what, .. } => Some(what.clone()),
            Self::Refused { code, message, .. } => {
                let reason = message.as_deref().unwrap_or_else(|| advice::meaning(*code));
                let reason = reason.trim_end().trim_end_matches('.');
                Some(format!("{reason} ({}, {})", code.name(), code.code()))
            }
            Self::TimedOut { .. } | Self::Controller { .. } | Self::Invalid(_) | Self::Closed => {
                None
            }
        }
    }

    /// Returns the third part: how to fix it, if there is advice.
    pub fn advice(&self) -> Option<String> {
        let advice = match self {
            _ if self.is_about_certificate() => {
                "check the certificate in the broker's ssl.keystore.location, and the ssl.* settings of this client"
            }
            Self::Unreachable { .. } => {
                "is a broker running there? `sapwood dev` starts one; -b HOST:PORT or \
                 SAPWOOD_BROKERS selects another"
            }
            Self::Advertised { node, .. } => {
                return Some(format!(
                    "set advertised.listeners on broker {node} to an address that clients can reach"
                ));
            }
            Self::Disconnected { .. } => {
                "check the broker's log; it may have stopped or reached a limit of connections, or its listener may require TLS"
            }
            Self::TimedOut { .. } => {
                "is the broker overloaded, is a quota too low, or does a firewall drop packets? \
                 Use --timeout to wait longer"
            }
            // The name may be valid: the code also protects the brokers' own topics. The message
            // has the reason.
            Self::Refused { code: ErrorCode::InvalidTopicException, message: Some(_), .. } => {
                return None;
            }
            Self::Refused { code, .. } => return advice::advice(*code).map(str::to_owned),
            Self::Malformed { .. } => {
                "is this the port of a Kafka listener without TLS? A TLS listener or an HTTP \
                 server answers like this"
            }
            Self::Controller { .. } => "use the port of a broker's listener for clients",
            Self::Unsupported { .. } | Self::Invalid(_) | Self::Closed => return None,
        };
        Some(advice.into())
    }
}

impl fmt::Display for Error {
    /// Writes what failed and why, on one line, without [`Error::advice`].
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what())?;
        match self.reason() {
            Some(reason) => write!(f, ": {reason}"),
            None => Ok(()),
        }
    }
}

impl std::error::Error for Error {}

/// A duration that is printed in seconds: `1.5 s`, `30 s`.
struct Seconds(Duration);

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tenths = self.0.as_millis().div_ceil(100);
        match tenths % 10 {
            0 => write!(f, "{} s", tenths / 10),
            tenth => write!(f, "{}.{tenth} s", tenths / 10),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_the_operation_the_cause_and_kafkas_code() {
        let code = ErrorCode::TopicAlreadyExists.code();
        let error =
            Error::check(code, Some("Topic 'x' already exists."), || "create topic \"x\"".into())
                .expect_err("the code is not 0");
        assert_eq!(
            error.to_string(),
            "cannot create topic \"x\": Topic 'x' already exists (TOPIC_ALREADY_EXISTS, 36)"
        );
        assert_eq!(error.kind(), Kind::AlreadyExists);
    }

    #[test]
    fn an_unknown_error_code_is_an_error() {
        let error = Error::check(9999, None, || "x".into()).expect_err("the code is not 0");
        assert_eq!(error.code(), Some(ErrorCode::UnknownServerError));
        assert!(error.to_string().contains("9999"));
    }

    #[test]
    fn durations_are_printed_in_seconds() {
        assert_eq!(Seconds(Duration::from_millis(1500)).to_string(), "1.5 s");
        assert_eq!(Seconds(Duration::from_secs(30)).to_string(), "30 s");
    }
}
