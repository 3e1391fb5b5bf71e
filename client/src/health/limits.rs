//! The rule for the limits of a broker. Clients see only a closed connection or an error that they
//! retry, so the finding has to name the limit, and the command that raises it.

use protocol::extension::{Limit, LimitUsage, Pipelines};

use super::display;
use super::problem::{Problem, ProblemKind};
use super::report::{Finding, Severity};
use crate::wording::grouped;

/// Returns a problem for each limit that a broker has reported.
pub(super) fn problems(reports: &[Pipelines]) -> Vec<Problem> {
    let mut problems = Vec::new();
    for usage in reports.iter().flat_map(|report| &report.limits) {
        // A newer broker may have further limits.
        if let Some(limit) = Limit::named(&usage.limit) {
            problems.push(problem(limit, usage));
        }
    }
    problems
}

fn problem(limit: Limit, usage: &LimitUsage) -> Problem {
    let broker = usage.broker;
    let tenant = display::name(&usage.tenant);
    let (refused, state) = description(limit, usage, &tenant);
    let mut kind = ProblemKind::LimitNear;
    let mut severity = Severity::Warning;
    let mut cause = format!("Broker {broker} will soon refuse {refused}: {state}.");
    if usage.is_refusing {
        kind = ProblemKind::LimitReached;
        // The other limits stop one client that misbehaves, as they should.
        if !matches!(limit, Limit::Requests | Limit::ConnectionsPerIp | Limit::ConnectionRate) {
            severity = Severity::Error;
        }
        cause = format!("Broker {broker} has refused {refused} within the last minute: {state}.");
    }
    let noun = limit.name().replace('_', " ");
    let subject = format!("{noun} of {} on broker {broker}", display::phrase(&usage.tenant));
    let finding = Finding { severity, cause, advice: remedy(limit, usage) };
    Problem { kind, variant: limit as i16, subject, finding, occurrence: None }
}

/// Returns what the limit refuses, and how much of it is used.
fn description(limit: Limit, usage: &LimitUsage, tenant: &str) -> (String, String) {
    let mebibytes = |bytes: i64| format!("{:.1} MiB", bytes as f64 / f64::from(1 << 20));
    let memory = format!("{} of {}", mebibytes(usage.used), mebibytes(usage.max));
    let used = grouped(usage.used.unsigned_abs());
    let count = format!("{used} of {}", grouped(usage.max.unsigned_abs()));
    match limit {
        Limit::StoredState => {
            let mut state = format!("they use {memory} of memory");
            if usage.used_by_others > usage.max {
                let others = mebibytes(usage.used_by_others);
                state += &format!(
                    ", because other tenants, and state from before a restart or a failover, take {others}"
                );
            }
            (format!("new groups, transactional ids or producers of {tenant}"), state)
        }
        Limit::Sessions => (
            format!("new share sessions or partitions of {tenant}"),
            format!("its sessions use {memory} of memory"),
        ),
        Limit::Requests => (
            format!("requests, or closed stalled connections, of {tenant}"),
            format!("its requests and unread responses need {memory} of memory"),
        ),
        Limit::Connections | Limit::FileDescriptors => {
            (format!("connections of {tenant}"), format!("{count} are open"))
        }
        Limit::ListenerConnections => {
            (format!("connections of {tenant}"), "their listener is full".into())
        }
        Limit::ConnectionsPerIp => (format!("connections of {tenant}"), format!("it has {count}")),
        Limit::ConnectionRate => {
            (format!("connections of {tenant}"), "they arrive too fast".into())
        }
    }
}

fn remedy(limit: Limit, usage: &LimitUsage) -> String {
    let doubled = usage.setting.max(1).saturating_mul(2);
    let raise = |key: &str| format!("`sapwood cluster config set {key}={doubled}`");
    let raise_memory = format!(
        "If the brokers have the memory, raise the limit with {}.",
        raise("client.memory.max.bytes")
    );
    let memory_usage = "`sapwood client list --all -o wide` shows what each client holds.";
    let clients = "`sapwood client list --all` shows the clients.";
    match limit {
        Limit::StoredState => format!(
            "{raise_memory} Otherwise, reuse ids, and delete the groups that `sapwood group list` \
            shows as empty and that are no longer needed."
        ),
        Limit::Sessions | Limit::Requests => format!("{raise_memory} {memory_usage}"),
        Limit::Connections => format!(
            "If the brokers have the memory, raise the limit with {}, and set max.connections.per.ip, \
            so that one address cannot take all. {clients}",
            raise("max.connections")
        ),
        Limit::ListenerConnections => {
            format!(
                "Raise listener.name.NAME.max.connections, where NAME is the listener. {clients}"
            )
        }
        Limit::ConnectionsPerIp => format!(
            "Raise the limit with {}, unless the address is in max.connections.per.ip.overrides. {clients}",
            raise("max.connections.per.ip")
        ),
        Limit::ConnectionRate => "Let the client keep its connections, or raise \
            max.connection.creation.rate. `sapwood quota list` shows the rates of addresses."
            .to_owned(),
        Limit::FileDescriptors => format!(
            "The process may open {} files. Raise that on its machine with prlimit \
            --nofile={doubled} --pid PID, and in its service's settings. {clients}",
            grouped(usage.setting.unsigned_abs())
        ),
    }
}
