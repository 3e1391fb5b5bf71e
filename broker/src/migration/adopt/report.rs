//! The output of the command. The field names are those of the JSON document, and must not change.

use std::collections::BTreeSet;
use std::io::{self, Write};

use cli::output::{self, OutputFormat, counted, fitted, paint_state, size};
use config::{BrokerConfig, Problem, Severity};
use raft::Adopted;
use serde::Serialize;
use serde_json::{Value, json};

use super::dirs::Dirs;
use super::replicas::Replicas;
use crate::migration::kraft::KafkaMetadata;

/// The report that `sapwood server adopt` prints.
pub(super) struct Report<'a> {
    /// True if nothing prevents a real run.
    pub(super) ok: bool,
    /// True if the dirs are Sapwood's now.
    pub(super) adopted: bool,
    /// `None` if Kafka's metadata could not be read.
    pub(super) kafka: Option<&'a Summary>,
    pub(super) problems: &'a [Problem],
}

/// The Kafka node and its data.
#[derive(Debug, Serialize)]
pub(super) struct Summary {
    metadata_version: String,
    cluster_id: String,
    node_id: i32,
    roles: Vec<&'static str>,
    nodes: usize,
    state: &'static str,
    snapshot_offset: Option<i64>,
    end_offset: i64,
    epoch: i32,
    topics: usize,
    partitions: usize,
    local_partitions: usize,
    local_bytes: u64,
    local_groups: usize,
    users: usize,
    acls: usize,
    quotas: usize,
    delegation_tokens: usize,
}

impl Report<'_> {
    /// Prints the report as JSON, YAML or text.
    pub(super) fn print(
        &self,
        format: OutputFormat,
        out: &mut (dyn Write + Send),
    ) -> io::Result<()> {
        match format {
            OutputFormat::Json => output::json(out, &self.to_json()),
            OutputFormat::Yaml => output::yaml(out, &self.to_json()),
            _ => self.print_text(out),
        }
    }

    fn to_json(&self) -> Value {
        let problem = |one: &Problem| json!({ "severity": label(one.severity), "what": one.what, "why": one.reason, "remedy": one.remedy });
        let problems: Vec<Value> = self.problems.iter().map(problem).collect();
        json!({ "ok": self.ok, "adopted": self.adopted, "kafka": self.kafka, "problems": problems })
    }

    fn print_text(&self, out: &mut (dyn Write + Send)) -> io::Result<()> {
        if let Some(summary) = self.kafka {
            summary.print(out)?;
        }
        for Problem { severity, what, reason, remedy } in self.problems {
            let padding = " ".repeat(12 - label(*severity).len());
            let label = paint_state("severity", label(*severity));
            writeln!(out, "{}", fitted(&format!("{label}{padding}{what}: {reason}"), 12))?;
            if *severity != Severity::Info {
                writeln!(out, "{}", fitted(&format!("{:<12}try: {remedy}", ""), 17))?;
            }
        }
        let conclusion = match (self.adopted, self.ok) {
            (true, _) => {
                "This node is adopted. When all nodes are adopted, run `sapwood server start`."
            }
            (false, true) => {
                "A real run renames one directory and writes a few small files. Nothing is copied."
            }
            (false, false) => return writeln!(out, "Nothing was changed."),
        };
        writeln!(out, "{}\nTo go back to Kafka: sapwood server release", fitted(conclusion, 0))
    }
}

impl Summary {
    /// Describes the node after the checks.
    pub(super) fn new(
        config: &BrokerConfig,
        kafka: &KafkaMetadata,
        adopted: &Adopted,
        dirs: &Dirs,
        replicas: &Replicas,
    ) -> Self {
        let image = &adopted.image;
        let roles = &config.node.process_roles;
        let roles = [(roles.controller, "controller"), (roles.broker, "broker")];
        let brokers = image.brokers().iter().map(|broker| broker.id);
        let nodes: BTreeSet<_> = brokers.chain(adopted.voters.iter().copied()).collect();
        Self {
            metadata_version: kafka.release_name().to_string(),
            cluster_id: dirs.cluster_id().to_owned(),
            node_id: config.cluster.node_id.get(),
            roles: roles.into_iter().filter_map(|(has, role)| has.then_some(role)).collect(),
            nodes: nodes.len(),
            state: match (dirs.is_in_use, replicas.recovery_bytes) {
                (true, _) => "running",
                (false, Some(_)) => "stopped uncleanly",
                (false, None) => "stopped cleanly",
            },
            snapshot_offset: kafka.snapshot.as_ref().map(|snapshot| snapshot.offset.get()),
            end_offset: adopted.end.offset.get(),
            epoch: adopted.end.epoch.get(),
            topics: image.topics().len(),
            partitions: image.topics().partition_count(),
            local_partitions: replicas.present.len(),
            local_bytes: replicas.bytes,
            local_groups: replicas.groups,
            users: image.users().iter().count(),
            acls: image.acls().iter().map(|(_, entries)| entries.len()).sum(),
            quotas: image.quotas().iter().map(|(_, values)| values.len()).sum(),
            delegation_tokens: image.tokens().iter().count(),
        }
    }

    fn print(&self, out: &mut (dyn Write + Send)) -> io::Result<()> {
        let Self { metadata_version, cluster_id, node_id, state, end_offset, epoch, .. } = self;
        let nodes = counted(self.nodes, "node");
        let roles = self.roles.join(" and ");
        writeln!(
            out,
            "Apache Kafka, metadata.version {metadata_version}, cluster {cluster_id} of {nodes}"
        )?;
        writeln!(out, "node        {node_id} ({roles}), {state}")?;
        let snapshot =
            self.snapshot_offset.map_or("no snapshot".into(), |at| format!("snapshot {at}"));
        writeln!(out, "metadata    {snapshot}, log to {end_offset}, epoch {epoch}")?;
        let kept = [
            counted(self.topics, "topic"),
            counted(self.partitions, "partition"),
            counted(self.users, "user"),
            counted(self.acls, "ACL"),
            counted(self.quotas, "quota"),
            counted(self.delegation_tokens, "delegation token"),
        ];
        writeln!(out, "kept        {}", kept.join(", "))?;
        let replicas = counted(self.local_partitions, "replica");
        let groups = counted(self.local_groups, "group");
        writeln!(out, "here        {replicas} ({}), {groups}", size(self.local_bytes))
    }
}

const fn label(severity: Severity) -> &'static str {
    match severity {
        Severity::Info => "changed",
        Severity::Warning => "warning",
        Severity::Error => "refused",
    }
}
