//! `kafka-consumer-groups --describe --members`: lists the members of a group.

use std::collections::BTreeMap;

use client::admin::{GroupDescription, GroupMember};
use protocol::ids::TopicPartition;

use super::options::VERBOSE;
use super::{Invocation, MISSING};
use crate::kafka_scripts::Output;
use crate::kafka_scripts::java::join;
use crate::kafka_scripts::table::columns;

/// The layout of a group's table.
struct Table {
    /// True if any member has a `group.instance.id`.
    instances: bool,
    verbose: bool,
    /// The width of each column. The last column is padded as well.
    widths: Vec<usize>,
}

impl Invocation<'_> {
    /// Prints the members of a group. Like Kafka's tool, prints the heading even if there are none.
    pub(super) fn print_members(&self, group: &GroupDescription, output: &mut Output) {
        Self::print_notice(group, group.members.len(), output);
        let table = Table::of(group, self.parsed.has(VERBOSE));
        output.text("\n");
        output.line(table.heading());
        for member in group.members.iter() {
            output.line(table.row(group, member));
        }
    }
}

impl Table {
    fn of(group: &GroupDescription, verbose: bool) -> Self {
        let members = &group.members;
        let widest = |least: usize, width_of: &dyn Fn(&GroupMember) -> usize| {
            members.iter().map(width_of).max().unwrap_or(0).max(least)
        };
        let instances = members.iter().any(|member| member.instance_id.is_some());
        let group_width = if members.is_empty() { 15 } else { group.group.len().max(15) };
        let mut widths = vec![group_width, widest(15, &|member| member.member_id.len())];
        if instances {
            widths.push(widest(17, &|member| member.instance_id.as_ref().map_or(0, String::len)));
        }
        widths.push(widest(15, &|member| member.host.len() + 1));
        widths.push(widest(15, &|member| member.client_id.len()));
        widths.push(15);
        if verbose {
            widths.extend([15, widest(20, &|member| assignment(&member.assignment).len()), 15, 20]);
        }
        Self { instances, verbose, widths }
    }

    fn heading(&self) -> String {
        let mut names = vec!["GROUP", "CONSUMER-ID"];
        if self.instances {
            names.push("GROUP-INSTANCE-ID");
        }
        names.extend(["HOST", "CLIENT-ID", "#PARTITIONS"]);
        if self.verbose {
            names.extend([
                "CURRENT-EPOCH",
                "CURRENT-ASSIGNMENT",
                "TARGET-EPOCH",
                "TARGET-ASSIGNMENT",
            ]);
        }
        self.line(&names.into_iter().map(str::to_owned).collect::<Vec<_>>())
    }

    fn row(&self, group: &GroupDescription, member: &GroupMember) -> String {
        let mut cells = vec![group.group.clone(), member.member_id.clone()];
        if self.instances {
            cells.push(member.instance_id.clone().unwrap_or_default());
        }
        cells.extend([format!("/{}", member.host), member.client_id.clone()]);
        cells.push(member.assignment.len().to_string());
        if self.verbose {
            let epochs = group.epochs.zip(member.target.as_ref());
            let (current, target_epoch, target) = match epochs {
                Some(((_, target_epoch), (epoch, target))) => {
                    (epoch.to_string(), target_epoch.to_string(), assignment(target))
                }
                None => (MISSING.into(), MISSING.into(), MISSING.into()),
            };
            cells.extend([current, assignment(&member.assignment), target_epoch, target]);
        }
        self.line(&cells)
    }

    /// Formats a line. Without `--verbose`, the last column is followed by a space.
    fn line(&self, cells: &[String]) -> String {
        let line = columns(cells, &self.widths);
        if self.verbose { line } else { format!("{line} ") }
    }
}

/// Formats an assignment as `topic:0,1;other:2`.
fn assignment(of: &[TopicPartition]) -> String {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    let mut assigned: Vec<&TopicPartition> = of.iter().collect();
    assigned.sort();
    for of in assigned {
        topics.entry(&of.topic).or_default().push(of.partition.get());
    }
    if topics.is_empty() {
        return MISSING.into();
    }
    let listed =
        |(topic, partitions): (&str, Vec<i32>)| format!("{topic}:{}", join(partitions, ","));
    let mut texts: Vec<String> = topics.into_iter().map(listed).collect();
    texts.sort();
    texts.join(";")
}
