//! `kafka-consumer-groups --describe`: shows the offsets, members and states of groups.

use client::admin::GroupDescription;

use super::options::{MEMBERS, OFFSETS, STATE, VERBOSE};
use super::rows::Row;
use super::{GroupKind, Invocation, MISSING, print_error};
use crate::kafka_scripts::table::{Width, columns, lines};
use crate::kafka_scripts::{JavaException, Output, Stop};

impl Invocation<'_> {
    /// Prints the requested information about each group, sorted by name.
    pub(super) async fn describe(&self, output: &mut Output) -> Result<(), Stop> {
        let names = self.groups(output).await?;
        let mut groups =
            self.descriptions(&names, output).await.map_err(JavaException::in_execution)?;
        groups.sort_by(|a, b| a.group.cmp(&b.group));
        let offsets = self.parsed.has(OFFSETS) || self.parsed.count(&[MEMBERS, STATE]) == 0;
        if offsets {
            let mut rows = Vec::new();
            for group in &groups {
                rows.push(self.rows(group).await?);
            }
            for (group, rows) in groups.iter().zip(&rows) {
                self.print_offsets(group, rows, output);
            }
        } else if self.parsed.has(MEMBERS) {
            for group in groups.iter() {
                self.print_members(group, output);
            }
        } else {
            for group in groups.iter() {
                self.print_state(group, output);
            }
        }
        Ok(())
    }

    /// Describes groups. Throws an exception if one does not exist.
    pub(super) async fn descriptions(
        &self,
        names: &[String],
        output: &mut Output,
    ) -> Result<Vec<GroupDescription>, JavaException> {
        self.client.reach("describeConsumerGroups(api=FIND_COORDINATOR)", output).await?;
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let each = match self.group_kind {
            GroupKind::Consumer => self.client.admin.describe_groups(&names).await?,
            GroupKind::Share => self.client.admin.describe_share_groups(&names).await?,
            GroupKind::Streams => self.client.admin.describe_streams_groups(&names).await?,
        };
        let found = |(name, group): (String, Result<GroupDescription, _>)| {
            group.map_err(|error| {
                if self.group_kind == GroupKind::Consumer {
                    not_found(&name, error)
                } else {
                    JavaException::from(error)
                }
            })
        };
        each.into_iter().map(found).collect()
    }

    /// Formats a table as lines. Leaves out the columns with these headings, unless `--verbose` is
    /// given.
    pub(super) fn table_lines(
        &self,
        layout: &[(&str, Width)],
        verbose_only: &[&str],
        mut rows: Vec<Vec<String>>,
    ) -> Vec<String> {
        let mut layout = layout.to_vec();
        while let Some(at) = layout
            .iter()
            .position(|(heading, _)| verbose_only.contains(heading) && !self.parsed.has(VERBOSE))
        {
            layout.remove(at);
            for row in rows.iter_mut() {
                drop(row.remove(at));
            }
        }
        lines(&layout, &rows)
    }

    /// Returns whether there are rows to print. Prints a notice if the group is not stable.
    pub(super) fn print_notice(group: &GroupDescription, rows: usize, output: &mut Output) -> bool {
        let name = &group.group;
        match group.state.as_str() {
            "Dead" => print_error(output, &format!("Consumer group '{name}' does not exist.")),
            "Empty" => {
                output.error(format!("\nConsumer group '{name}' has no active members."));
            }
            "PreparingRebalance" | "CompletingRebalance" | "Assigning" | "Reconciling" => {
                output.error(format!("\nWarning: Consumer group '{name}' is rebalancing."));
            }
            _ => {}
        }
        group.state != "Dead" && rows > 0
    }

    fn print_offsets(&self, group: &GroupDescription, rows: &[Row], output: &mut Output) {
        if !Self::print_notice(group, rows.len(), output) {
            return;
        }
        let verbose = self.parsed.has(VERBOSE);
        let mut header = vec![
            "GROUP",
            "TOPIC",
            "PARTITION",
            "LEADER-EPOCH",
            "CURRENT-OFFSET",
            "LOG-END-OFFSET",
            "LAG",
            "CONSUMER-ID",
            "HOST",
            "CLIENT-ID",
        ];
        if !verbose {
            header.remove(3);
        }
        let widest =
            |width_of: fn(&Row) -> usize| rows.iter().map(width_of).max().unwrap_or(0).max(15);
        let mut widths =
            vec![widest(|row| row.group.len()), widest(|row| row.partition.topic.len()), 10];
        widths.extend(if verbose { vec![15; 4] } else { vec![15; 3] });
        widths.extend([widest(|row| row.consumer.len()), widest(|row| row.host.len()), 0]);
        let header = header.into_iter().map(str::to_owned).collect();
        for cells in std::iter::once(header).chain(rows.iter().map(|row| row.cells(verbose))) {
            output.text(format!("\n{}", columns(&cells, &widths)));
        }
        output.line("");
    }

    pub(super) fn coordinator_address(&self, group: &GroupDescription) -> String {
        let view = self.client.admin.cluster().view();
        view.brokers
            .get(&group.coordinator)
            .map(|broker| broker.address.to_string())
            .unwrap_or_default()
    }

    fn print_state(&self, group: &GroupDescription, output: &mut Output) {
        if !Self::print_notice(group, 1, output) {
            return;
        }
        let coordinator = format!("{}  ({})", self.coordinator_address(group), group.coordinator);
        let strategy = if group.assignor.is_empty() { MISSING } else { &group.assignor };
        let count = group.members.len().to_string();
        let epochs = group.epochs.map(|(group, target)| (group.to_string(), target.to_string()));
        let epochs = epochs.unwrap_or((MISSING.into(), MISSING.into()));
        let mut header = vec!["GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE"];
        let mut row = vec![&group.group, coordinator.as_str(), strategy, &group.state];
        let mut widths = vec![group.group.len().max(15), coordinator.len().max(25), 20, 20];
        if self.parsed.has(VERBOSE) {
            header.extend(["GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH"]);
            row.extend([epochs.0.as_str(), &epochs.1]);
            widths.extend([15, 25]);
        }
        header.push("#MEMBERS");
        row.push(&count);
        widths.push(0);
        output.text(format!("\n{}\n{}", columns(&header, &widths), columns(&row, &widths)));
        output.line("");
    }
}

/// Formats a value that may be missing.
pub(super) fn or_missing(value: Option<impl ToString>) -> String {
    value.map_or_else(|| MISSING.into(), |value| value.to_string())
}

/// Converts an error. For a group that does not exist, uses Kafka's message instead of the
/// broker's.
fn not_found(name: &str, error: client::error::Error) -> JavaException {
    let exception = JavaException::from(error);
    if exception.is_a("GroupIdNotFoundException") {
        JavaException::kafka("GroupIdNotFoundException", format!("Group {name} not found."))
    } else {
        exception
    }
}
