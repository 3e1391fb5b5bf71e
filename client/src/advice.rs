//! Plain explanations of error codes, and advice on how to fix them.
//!
//! Only codes that users are likely to see have an explanation; the others show only Kafka's name
//! for the code.

use protocol::ErrorCode;
use protocol::ErrorCode as E;

use crate::error::Kind;

/// Returns an explanation of the code, for responses without an error message.
pub(crate) fn meaning(code: ErrorCode) -> &'static str {
    match code {
        E::OffsetOutOfRange => "the partition has no such offset",
        E::CorruptMessage => "the records are corrupt",
        E::UnknownTopicOrPartition => "the topic or partition does not exist",
        E::LeaderNotAvailable => "the partition has no leader at the moment",
        E::NotLeaderOrFollower => "the leader of the partition has moved",
        E::RequestTimedOut => "the request timed out on the broker",
        E::MessageTooLarge => "the batch is larger than the topic allows",
        E::CoordinatorLoadInProgress => "the coordinator is still loading",
        E::CoordinatorNotAvailable => "the coordinator is not available at the moment",
        E::NotCoordinator => "the coordinator has moved to another broker",
        E::InvalidTopicException => "invalid topic name",
        E::NotEnoughReplicas | E::NotEnoughReplicasAfterAppend => {
            "fewer replicas are in sync than min.insync.replicas requires"
        }
        E::IllegalGeneration => "the group has rebalanced, and this generation is outdated",
        E::UnknownMemberId => "the group no longer knows this member",
        E::RebalanceInProgress => "the group is rebalancing",
        E::TopicAuthorizationFailed => "not authorized to access the topic",
        E::GroupAuthorizationFailed => "not authorized to access the group",
        E::ClusterAuthorizationFailed => "not authorized to access the cluster",
        E::TransactionalIdAuthorizationFailed => "not authorized to use the transactional id",
        E::DelegationTokenAuthorizationFailed => "not authorized to access the delegation token",
        E::InvalidTimestamp => "a record's timestamp is outside the range that the topic allows",
        E::SaslAuthenticationFailed => "wrong user name or password",
        E::UnsupportedSaslMechanism => "the listener does not support this SASL mechanism",
        E::IllegalSaslState => {
            "the listener does not use SASL, or the client is already authenticated"
        }
        E::UnsupportedVersion => "the broker does not support this API version or feature",
        E::TopicAlreadyExists => "a topic with this name already exists",
        E::InvalidPartitions => "invalid partition count",
        E::InvalidReplicationFactor => "invalid replication factor",
        E::NotController => "the controller has moved",
        E::NonEmptyGroup => "the group has members",
        E::GroupIdNotFound => "the group does not exist",
        E::KafkaStorageError => "the broker cannot store or read the records",
        E::FencedInstanceId => "another member uses the same group.instance.id",
        E::ProducerFenced | E::InvalidProducerEpoch => {
            "a newer producer with the same transactional.id has taken over, or the transaction exceeded transaction.timeout.ms"
        }
        E::TransactionAbortable => {
            "the transaction must be aborted: a part of it failed, or it exceeded transaction.timeout.ms"
        }
        E::TransactionalIdNotFound => "no producer has used this transactional id",
        E::TransactionCoordinatorFenced => "a newer transaction coordinator has taken over",
        E::OutOfOrderSequenceNumber => "an earlier batch of this producer is missing",
        E::ThrottlingQuotaExceeded => "the quota is exceeded",
        E::UnknownServerError => "the broker failed with an unknown error",
        _ => "the broker rejected the request",
    }
}

/// Returns advice on how to fix the error, if there is any.
pub(crate) fn advice(code: ErrorCode) -> Option<&'static str> {
    Some(match code {
        E::UnknownTopicOrPartition => {
            "`sapwood topic list` lists the topics; `sapwood topic create` creates one"
        }
        E::OffsetOutOfRange => "start from `-o start` or `-o end`",
        E::MessageTooLarge => "raise the topic's max.message.bytes, or send smaller records",
        E::InvalidTopicException => {
            "use 1 to 249 ASCII letters, digits, '.', '_' and '-', but not '.' or '..' alone"
        }
        E::TopicAlreadyExists => "--if-not-exists ignores existing topics",
        E::InvalidReplicationFactor => "use -r with a number from 1 to the number of live brokers",
        E::InvalidPartitions => "use -p with a number of 1 or more",
        E::NotEnoughReplicas | E::NotEnoughReplicasAfterAppend => {
            "start the missing brokers, or lower the topic's min.insync.replicas"
        }
        E::NonEmptyGroup => "stop the group's consumers first",
        E::GroupIdNotFound => "`sapwood group list` lists the groups",
        E::TransactionalIdNotFound => "`sapwood txn list` lists the transactional ids",
        E::TopicAuthorizationFailed => {
            "an administrator can grant access: `sapwood acl create --allow USER --topic TOPIC`, with --producer, or --consumer and a --group"
        }
        E::GroupAuthorizationFailed => {
            "an administrator can grant access: `sapwood acl create --allow USER --operation read --group GROUP`"
        }
        E::ClusterAuthorizationFailed => {
            "an administrator can grant access: `sapwood acl create --allow USER --cluster --operation OPERATION`, such as describe, describe-configs or alter"
        }
        E::TransactionalIdAuthorizationFailed => {
            "an administrator can grant access: `sapwood acl create --allow USER --operation write --transactional-id ID`"
        }
        E::DelegationTokenAuthorizationFailed => "only administrators can create tokens for others",
        E::SaslAuthenticationFailed => "check sasl.username and sasl.password",
        E::IllegalSaslState => {
            "remove security.protocol, or use the port of a listener that uses SASL"
        }
        E::KafkaStorageError => {
            "`sapwood doctor` shows failed and full disks and exhausted memory, and `sapwood quota list --usage` the storage quotas"
        }
        _ => return None,
    })
}

/// Returns the kind of failure that the code stands for.
pub(crate) fn kind(code: ErrorCode) -> Kind {
    match code {
        E::UnknownTopicOrPartition
        | E::UnknownTopicId
        | E::GroupIdNotFound
        | E::ResourceNotFound
        | E::TransactionalIdNotFound => Kind::NotFound,
        E::TopicAlreadyExists | E::DuplicateResource => Kind::AlreadyExists,
        E::TopicAuthorizationFailed
        | E::GroupAuthorizationFailed
        | E::ClusterAuthorizationFailed
        | E::TransactionalIdAuthorizationFailed
        | E::DelegationTokenAuthorizationFailed
        | E::SaslAuthenticationFailed => Kind::Denied,
        E::RequestTimedOut
        | E::BrokerNotAvailable
        | E::CoordinatorNotAvailable
        | E::LeaderNotAvailable => Kind::Unreachable,
        E::InvalidTopicException | E::InvalidConfig | E::InvalidPartitions => Kind::Invalid,
        _ => Kind::Failed,
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Write;
    use std::path::Path;

    use super::*;

    /// The text before the table of codes in docs/reference/errors.md.
    const MARK: &str = "<!-- codes -->\n";

    /// Formats a table of all codes that have an explanation.
    fn table() -> String {
        let mut text = String::from(
            "\n| error | code | what it means | retried | what to do |\n|---|---:|---|---|---|\n",
        );
        let other = meaning(ErrorCode::UnknownLeaderEpoch);
        for code in ErrorCode::ALL {
            let meaning = meaning(*code);
            let advice = advice(*code).unwrap_or_default();
            if meaning == other && advice.is_empty() {
                continue;
            }
            let retried = if code.is_retriable() { "yes" } else { "no" };
            let name = code.name();
            let number = code.code();
            writeln!(text, "| `{name}` | {number} | {meaning} | {retried} | {advice} |")
                .expect("writing to a string cannot fail");
        }
        text
    }

    #[test]
    fn the_error_index_has_every_code_with_its_meaning() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/errors.md");
        let page = std::fs::read_to_string(&path).expect("the page is committed");
        let (before, committed) = page.split_once(MARK).expect("the page has the mark");
        if std::env::var_os("SAPWOOD_REGENERATE").is_some() {
            let page = format!("{before}{MARK}{}", table());
            std::fs::write(&path, page).expect("the page can be written");
            return;
        }
        assert!(committed == table(), "docs/reference/errors.md differs from advice.rs");
    }
}
