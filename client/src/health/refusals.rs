//! The rule for clients that are refused. A program keeps trying, whereas a person or a port
//! scanner soon gives up.

use protocol::batch::validate::MISSING_KEY;
use protocol::extension::{Pipelines, Refusal};
use protocol::{ApiKey, ErrorCode};

use super::dismissal::Occurrence;
use super::problem::{Problem, ProblemKind};
use super::report::{Finding, Severity};
use super::{display, timing};

/// The shortest span of refusals that is a problem.
const SPAN_MIN_MS: i64 = 30_000;
/// The fewest seconds with a refusal that are a problem. A client that doubles its delay from one
/// second has six within that span.
const SECONDS_MIN: i64 = 5;

const LIST: &str = "`sapwood client list --errors` lists the refused clients.";

/// The requests with which clients join groups.
const JOINS: [ApiKey; 4] = [
    ApiKey::JoinGroup,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::ShareGroupHeartbeat,
    ApiKey::StreamsGroupHeartbeat,
];

/// Returns the refusals that have lasted, and still continue.
pub(super) fn persistent(reports: &[Pipelines]) -> Vec<&Refusal> {
    let is_persistent = |Refusal { timing, .. }: &&Refusal| {
        timing.span_ms >= SPAN_MIN_MS
            && timing.active_seconds >= SECONDS_MIN
            && !timing::has_ended(timing)
    };
    reports.iter().flat_map(|report| &report.refusals).filter(is_persistent).collect()
}

pub(super) fn problem(refusal: &Refusal) -> Problem {
    use ProblemKind as K;
    let code = code(refusal);
    let kind = kind(refusal);
    let (statement, remedy) = match kind {
        K::RefusedLogin => login(refusal, code),
        K::RefusedAccess => access(refusal, code),
        K::RefusedJoin => join(refusal, code),
        K::RefusedTopic if code == ErrorCode::InvalidTopicException => invalid_topic(refusal),
        K::RefusedTopic => missing_topic(refusal),
        _ => records(refusal, code),
    };
    // Anyone who reaches the port can be refused without the name of a user, or with one that every
    // cluster has, such as `admin`.
    let is_unidentified = refusal.client.principal.is_empty() || refusal.is_configured_user;
    let subject = display::client_subject(&refusal.client);
    let client = display::client(&refusal.client);
    let span = display::duration(refusal.timing.span_ms);
    let finding = Finding {
        severity: if is_unidentified || only_waits(refusal) {
            Severity::Warning
        } else {
            Severity::Error
        },
        cause: format!("Client {client} {statement}."),
        advice: format!("It has been refused for {span}. {remedy}"),
    };
    let lasted_ms = refusal.timing.span_ms.saturating_add(refusal.timing.idle_ms);
    let occurrence = Occurrence::of(&refusal.client.address, lasted_ms);
    Problem { kind, variant: refusal.error.code, subject, finding, occurrence }
}

fn code(refusal: &Refusal) -> ErrorCode {
    ErrorCode::from_code(refusal.error.code).unwrap_or(ErrorCode::UnknownServerError)
}

fn kind(refusal: &Refusal) -> ProblemKind {
    use ErrorCode as E;
    match (code(refusal), ApiKey::try_from(refusal.error.api)) {
        (_, Ok(ApiKey::SaslAuthenticate)) => ProblemKind::RefusedLogin,
        (
            E::TopicAuthorizationFailed
            | E::GroupAuthorizationFailed
            | E::TransactionalIdAuthorizationFailed
            | E::ClusterAuthorizationFailed,
            _,
        ) => ProblemKind::RefusedAccess,
        (_, Ok(api)) if JOINS.contains(&api) => ProblemKind::RefusedJoin,
        (E::UnknownTopicOrPartition, _) | (E::InvalidTopicException, Ok(ApiKey::Metadata)) => {
            ProblemKind::RefusedTopic
        }
        _ => ProblemKind::RefusedRecords,
    }
}

/// Returns whether the client waits for its group, or for a topic to exist. It may be a consumer,
/// or a producer that has nothing more to send.
pub(super) fn only_waits(refusal: &Refusal) -> bool {
    match kind(refusal) {
        ProblemKind::RefusedJoin => true,
        ProblemKind::RefusedTopic => refusal.error.api == ApiKey::Metadata as i16,
        _ => false,
    }
}

/// Returns the statement about a topic that does not exist, and its remedy.
fn missing_topic(Refusal { error, colliding_topic, .. }: &Refusal) -> (String, String) {
    let topic = display::resource("topic", &error.topic);
    if !colliding_topic.is_empty() {
        let other = display::name(colliding_topic);
        return (
            format!("cannot use {topic}, whose name collides with that of topic {other}"),
            format!(
                "Two names must differ in more than '.' and '_'. Let the client use {other}, or another name."
            ),
        );
    }
    if !error.reason.is_empty() {
        let reason = display::phrase(error.reason.trim_end_matches('.'));
        let remedy = "Remove that cause. The client's next request then creates the topic.";
        return (format!("cannot use {topic}, which cannot be created: {reason}"), remedy.into());
    }
    let remedy = format!(
        "Correct the name in the client, or run `sapwood topic create {}`. \
        If the topic was deleted, `sapwood topic list --deleted` shows whether it can return.",
        display::argument(&error.topic, "TOPIC")
    );
    (format!("cannot use {topic}, which does not exist"), remedy)
}

/// Returns the statement about a name that no topic can have, and its remedy.
fn invalid_topic(Refusal { error, .. }: &Refusal) -> (String, String) {
    let topic = display::resource("topic", &error.topic);
    let remedy = "Correct the name in the client. `sapwood topic list` shows the topics.";
    (format!("cannot use {topic}, whose name is invalid"), remedy.into())
}

/// Returns the statement about a failed login, and its remedy.
fn login(refusal: &Refusal, code: ErrorCode) -> (String, String) {
    let Refusal { client, error, .. } = refusal;
    let remedy = match code {
        ErrorCode::SaslAuthenticationFailed if client.principal.is_empty() => {
            format!("Check its user name and its credentials. {LIST}")
        }
        ErrorCode::SaslAuthenticationFailed if refusal.is_configured_user => format!(
            "If you know the client, give it the user's password from the brokers' sasl.jaas.config. {LIST}"
        ),
        ErrorCode::SaslAuthenticationFailed => format!(
            "Give it the user's current password, or set a new one with `sapwood user passwd {}`.",
            display::argument(display::user(client), "USER")
        ),
        ErrorCode::NetworkException => format!(
            "Check its security.protocol, its certificate and the authorities that it trusts. {LIST}"
        ),
        _ => format!("Check its security.protocol and sasl.mechanism. {LIST}"),
    };
    (format!("cannot log in: {}", display::phrase(&error.reason)), remedy)
}

/// Returns the statement about a missing permission, and its remedy.
fn access(Refusal { client, error, group, .. }: &Refusal, code: ErrorCode) -> (String, String) {
    let topic = display::resource("topic", &error.topic);
    let on_topic = format!("--topic {}", display::argument(&error.topic, "TOPIC"));
    let (action, options) = match (code, ApiKey::try_from(error.api)) {
        (ErrorCode::GroupAuthorizationFailed, _) => (
            format!("join {}", display::resource("group", group)),
            format!("--operation read --group {}", display::argument(group, "GROUP")),
        ),
        (ErrorCode::TransactionalIdAuthorizationFailed, _) => {
            ("use its transactional id".into(), "--operation write --transactional-id ID".into())
        }
        (ErrorCode::ClusterAuthorizationFailed, _) => {
            ("write to any topic".into(), format!("--producer {on_topic}"))
        }
        (_, Ok(ApiKey::Produce)) => (format!("write to {topic}"), format!("--producer {on_topic}")),
        (_, Ok(ApiKey::Metadata)) => (format!("use {topic}"), format!("--producer {on_topic}")),
        _ => (format!("read {topic}"), format!("--operation read {on_topic}")),
    };
    let user = display::argument(&client.principal, "USER");
    let mut remedy =
        format!("If it should, allow it with `sapwood acl create --allow {user} {options}`.");
    // Producers and consumers both begin with this request.
    if error.api == ApiKey::Metadata as i16 {
        remedy += " A consumer needs `--consumer` instead.";
    }
    (format!("may not {action}"), remedy)
}

/// Returns the statement about a group that refuses a member, and its remedy.
fn join(Refusal { group, .. }: &Refusal, code: ErrorCode) -> (String, String) {
    use ErrorCode as E;
    let (cause, remedy) = match code {
        E::InvalidSessionTimeout => (
            "its session timeout is out of range",
            "Set its session.timeout.ms between the brokers' group.min.session.timeout.ms and group.max.session.timeout.ms.",
        ),
        E::InconsistentGroupProtocol => (
            "it shares no protocol or assignor with the members",
            "Give it their partition.assignment.strategy, or another group.id.",
        ),
        E::UnsupportedAssignor => (
            "the brokers lack its assignor",
            "Set its group.remote.assignor to one of the brokers' group.consumer.assignors.",
        ),
        E::GroupMaxSizeReached => {
            ("the group is full", "Run fewer members, or raise the brokers' limit for groups.")
        }
        E::FencedInstanceId | E::UnreleasedInstanceId => {
            ("another member has its group.instance.id", "Give each member its own.")
        }
        E::GroupIdNotFound => ("the group has another type", "Give it another group.id."),
        E::InvalidGroupId => ("the id is invalid", "Give it another group.id."),
        _ => (crate::advice::meaning(code), "The client's log has the details."),
    };
    let group = display::resource("group", group);
    (format!("cannot join {group}: {cause} ({})", code.name()), format!("{remedy} {LIST}"))
}

/// Returns the statement about records that are not accepted, and its remedy.
fn records(Refusal { error, .. }: &Refusal, code: ErrorCode) -> (String, String) {
    let topic_word = display::argument(&error.topic, "TOPIC");
    let remedy = match code {
        ErrorCode::MessageTooLarge => format!(
            "Send smaller batches, or raise the limit with `sapwood topic alter {topic_word} -c max.message.bytes=SIZE`."
        ),
        ErrorCode::InvalidTimestamp => format!(
            "Check its clock, and the timestamps that it sets. `sapwood topic config list {topic_word}` shows the range, \
            in message.timestamp.before.max.ms and message.timestamp.after.max.ms."
        ),
        ErrorCode::InvalidRecord if error.reason == MISSING_KEY => format!(
            "Give each record a key, or use a topic without compaction. `sapwood topic config list {topic_word}` shows the cleanup.policy."
        ),
        ErrorCode::KafkaStorageError if error.reason.contains("client.memory.max.bytes") => {
            "Reuse producers, or raise client.memory.max.bytes.".to_owned()
        }
        ErrorCode::KafkaStorageError if error.reason.contains("storage_bytes") => format!(
            "`sapwood quota list --usage` shows the quota. Raise it, or delete records with \
            `sapwood topic trim {topic_word}`."
        ),
        ErrorCode::KafkaStorageError => {
            "`sapwood cluster health` finds full and failed disks.".to_owned()
        }
        ErrorCode::NotEnoughReplicas => {
            "`sapwood cluster health` finds the replicas that are missing.".to_owned()
        }
        _ => format!("The client's log has the details. {LIST}"),
    };
    let topic = display::resource("topic", &error.topic);
    let cause = match error.reason.as_str() {
        "" => crate::advice::meaning(code).to_owned(),
        reason => display::phrase(reason),
    };
    (format!("cannot write to {topic}: {cause} ({})", code.name()), remedy)
}
