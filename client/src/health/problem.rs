//! A problem of a pipeline: a finding about one client, topic or group.

use std::cmp::Reverse;

use super::dismissal::Occurrence;
use super::display;
use super::report::{Finding, Severity};
use crate::wording::{NAMED_MAX, grouped};

/// A finding about one client, topic or group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The rule that has found it.
    pub kind: ProblemKind,
    /// Distinguishes the causes within a kind, such as the error codes of refusals.
    pub(super) variant: i16,
    /// The name of the client, topic or group, which is safe to print. It has no quotes.
    pub subject: String,
    /// The text for an operator.
    pub finding: Finding,
    /// `None` if it is unknown when the cause began.
    pub(super) occurrence: Option<Occurrence>,
}

/// The rules for pipelines, with causes before their effects. Silence comes last, because it is
/// often intended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProblemKind {
    /// A broker refuses clients, because they have used up one of its limits.
    LimitReached,
    /// Clients have used most of one of a broker's limits.
    LimitNear,
    /// A client keeps failing to log in, or to complete a TLS handshake.
    RefusedLogin,
    /// A client keeps asking for something that the ACLs do not allow.
    RefusedAccess,
    /// A client keeps asking for a topic that does not exist.
    RefusedTopic,
    /// A client keeps sending records that the broker does not accept.
    RefusedRecords,
    /// A client keeps failing to join its group.
    RefusedJoin,
    /// The members of a group keep losing their membership, and joining again.
    RebalanceLoop,
    /// Records were deleted before a group had committed them.
    DeletedUnread,
    /// The dead letters of a share group cannot be written.
    FailingDeadLetters,
    /// Most jobs of a share group are rejected, or reach the delivery limit.
    FailingJobs,
    /// A group has members and waiting records, but no committed offset in their partition.
    NeverCommitted,
    /// A group has members and waiting records, but an offset does not advance.
    StuckGroup,
    /// A group has waiting records, but no members.
    StoppedGroup,
    /// A group has waiting records in a topic, but its members read only other topics.
    UnreadTopic,
    /// A consumer spends most of its time waiting for its offset commits.
    SlowCommits,
    /// A group reads, but too slowly: it is an hour behind, or is about to lose records.
    FallingBehind,
    /// A topic had steady writes, and gets none now.
    SilentTopic,
    /// A steady writer has stopped, while others still write to its topic.
    SilentClient,
}

impl ProblemKind {
    /// All kinds.
    pub const ALL: [Self; 19] = [
        Self::LimitReached,
        Self::LimitNear,
        Self::RefusedLogin,
        Self::RefusedAccess,
        Self::RefusedTopic,
        Self::RefusedRecords,
        Self::RefusedJoin,
        Self::RebalanceLoop,
        Self::DeletedUnread,
        Self::FailingDeadLetters,
        Self::FailingJobs,
        Self::NeverCommitted,
        Self::StuckGroup,
        Self::StoppedGroup,
        Self::UnreadTopic,
        Self::SlowCommits,
        Self::FallingBehind,
        Self::SilentTopic,
        Self::SilentClient,
    ];

    /// Returns the name in metrics, such as `refused_login`.
    pub const fn name(self) -> &'static str {
        self.name_and_summary().0
    }

    /// Returns its name, and the statement about several of its subjects.
    const fn name_and_summary(self) -> (&'static str, &'static str) {
        match self {
            Self::LimitReached => ("limit_reached", "limits refuse clients"),
            Self::LimitNear => ("limit_near", "limits are nearly reached"),
            Self::SlowCommits => ("slow_commits", "groups are limited by their commits"),
            Self::RefusedLogin => ("refused_login", "clients cannot log in"),
            Self::RefusedAccess => ("refused_access", "clients lack a permission"),
            Self::RefusedTopic => ("refused_topic", "clients need a topic that does not exist"),
            Self::RefusedRecords => ("refused_records", "clients have their records refused"),
            Self::RefusedJoin => ("refused_join", "clients cannot join their groups"),
            Self::RebalanceLoop => ("rebalance_loop", "groups keep losing members"),
            Self::FallingBehind => ("falling_behind", "groups are falling behind"),
            Self::DeletedUnread => ("deleted_unread", "groups have lost unread records"),
            Self::FailingDeadLetters => {
                ("failing_dead_letters", "groups cannot write their dead letters")
            }
            Self::FailingJobs => ("failing_jobs", "groups keep failing their jobs"),
            Self::SilentTopic => ("silent_topic", "topics have gone silent"),
            Self::SilentClient => ("silent_client", "clients have stopped writing"),
            Self::NeverCommitted => ("never_committed", "groups have never committed"),
            Self::StuckGroup => ("stuck_group", "groups are stuck"),
            Self::StoppedGroup => ("stopped_group", "groups have stopped"),
            Self::UnreadTopic => ("unread_topic", "groups no longer read a topic"),
        }
    }
}

impl Problem {
    /// Merges adjacent problems of the same kind, variant and severity, so that any number of
    /// problems gives a few findings. A merged finding names the first subjects with their causes,
    /// and has the advice for the very first.
    pub fn merged(problems: &[Self]) -> Vec<(ProblemKind, Finding)> {
        Self::alike(problems).map(|alike| (alike[0].kind, merge(alike))).collect()
    }

    /// Returns the problems behind each finding of [`Self::merged`].
    pub fn alike(problems: &[Self]) -> impl Iterator<Item = &[Self]> {
        problems.chunk_by(|a, b| a.rank() == b.rank())
    }

    /// Returns its sort key. Problems with the same key can be merged.
    pub(super) fn rank(&self) -> (Reverse<Severity>, bool, ProblemKind, i16) {
        (Reverse(self.finding.severity), self.is_dismissed(), self.kind, self.variant)
    }

    /// Returns whether an operator has to act.
    pub fn needs_attention(&self) -> bool {
        self.finding.severity > Severity::Notice
    }
}

fn merge(alike: &[Problem]) -> Finding {
    let mut finding = summarize(alike);
    if alike[0].is_dismissed() {
        finding.cause.insert_str(0, "Dismissed: ");
    }
    finding
}

fn summarize(alike: &[Problem]) -> Finding {
    let Problem { kind, finding: first, .. } = &alike[0];
    if alike.len() == 1 {
        return first.clone();
    }
    let names =
        display::listed(&Vec::from_iter(alike.iter().map(|problem| problem.subject.as_str())));
    let others = alike[1..].iter().take(NAMED_MAX - 1);
    let others = Vec::from_iter(others.map(|problem| problem.finding.cause.as_str())).join(" ");
    Finding {
        severity: first.severity,
        cause: format!("{} {}: {names}.", grouped(alike.len() as u64), kind.name_and_summary().1),
        advice: format!("{} {} {others}", first.cause, first.advice),
    }
}
