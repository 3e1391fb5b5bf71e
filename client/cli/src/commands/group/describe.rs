//! `sapwood group describe`: shows the members, offsets and lag of groups.

use std::io::Write;

use clap::Args;
use client::admin::{GroupDescription, GroupType};

use super::progress::{Progress, total_lag, unknown_end_failure};
use super::{find, queues};
use crate::brokers::BrokerArgs;
use crate::complete;
use crate::failure::{Failure, Outcome};
use crate::output::{Column, Listing, OutputArgs, Page};
use protocol::ids::TopicPartition;

/// The arguments of `sapwood group describe`.
#[derive(Debug, Args)]
pub struct Describe {
    /// Ids of the groups
    #[arg(required = true, value_name = "GROUP", add = complete::groups())]
    groups: Vec<String>,
    /// Only the members, with their full assignments
    #[arg(short, long)]
    members: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const PARTITIONS: &[Column] = &[
    Column::text("topic"),
    Column::number("partition").essential(),
    Column::number("committed_offset").titled("committed"),
    Column::number("start_offset").titled("start").wide(),
    Column::number("end_offset").titled("end"),
    Column::number("lag").essential(),
    Column::text("member_id").titled("member").minor(),
    Column::text("instance_id").titled("instance").minor(),
    Column::text("client_id").titled("client"),
    Column::text("host"),
    Column::prose("metadata").wide(),
];
const MEMBERS: &[Column] = &[
    Column::text("member_id").titled("member").minor(),
    Column::text("instance_id").titled("instance").minor(),
    Column::text("client_id").titled("client"),
    Column::text("host"),
    Column::number("partitions"),
    Column::prose("assignment").essential(),
];
const TASKS: &[Column] = &[
    Column::text("member_id").titled("member").minor(),
    Column::text("process_id").wide(),
    Column::text("client_id").titled("client"),
    Column::text("host"),
    Column::prose("active_tasks").titled("active").essential(),
    Column::prose("standby_tasks").titled("standby"),
    Column::prose("warmup_tasks").titled("warm-up"),
];

impl Describe {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let mut outcome = Outcome::default();
        let mut pages = Vec::new();
        for name in &self.groups {
            let group = match find(&admin, name).await {
                Ok(group) => group,
                Err(failure) => {
                    outcome.failed(failure);
                    continue;
                }
            };
            if group.is_share() {
                let queues = admin.queues(name).await;
                pages.push(
                    self.page(&group, queues.lag(), |page| queues::add(page, &group, &queues)),
                );
                outcome.record(queues.error.map_or(Ok(()), Err));
                continue;
            }
            let progress = Progress::of(&admin, &group).await?;
            pages.push(self.page(&group, total_lag(&progress), |page| {
                page.part("partitions", partitions(&progress))
            }));
            if let Some(failure) = unknown_end_failure(&admin, &progress) {
                outcome.failed(failure);
            }
        }
        self.output.print_pages(out, &pages)?;
        outcome.done()
    }

    fn page(
        &self,
        group: &GroupDescription,
        lag: Option<i64>,
        add_partitions: impl FnOnce(Page) -> Page,
    ) -> Page {
        let mut page = Page::new("group", group.group.as_str())
            .fact("type", group.group_type.name())
            .fact("state", group.state.as_str())
            .wide_fact("protocol_type", group.protocol_type.as_str())
            .fact("assignor", Some(group.assignor.as_str()).filter(|name| !name.is_empty()))
            .wide_fact("epoch", group.epochs.map(|(epoch, _)| epoch))
            .fact("coordinator", group.coordinator)
            .fact("member_count", group.members.len())
            .fact("lag", lag);
        let is_streams = matches!(group.group_type, GroupType::Streams(_));
        if is_streams {
            let [sources, internal] = group
                .topology()
                .map(|topics| Vec::from_iter(topics.into_iter().map(str::to_owned)));
            page = page.fact("source_topics", sources).fact("internal_topics", internal);
        }
        match (self.members, is_streams) {
            (true, true) => page.part("members", tasks(group)),
            (true, false) => page.part("members", members(group)),
            (false, _) => add_partitions(page),
        }
    }
}

fn partitions(progress: &[Progress<'_>]) -> Listing {
    let mut listing = Listing::new(PARTITIONS);
    for line in progress {
        let member = line.member;
        listing.row([
            (&line.partition.topic).into(),
            line.partition.partition.into(),
            line.committed.as_ref().map(|committed| committed.offset).into(),
            line.bounds.start.into(),
            line.bounds.end.into(),
            line.lag().into(),
            member.map(|member| member.member_id.as_str()).into(),
            member.and_then(|member| member.instance_id.as_deref()).into(),
            member.map(|member| member.client_id.as_str()).into(),
            member.map(|member| member.host.as_str()).into(),
            line.metadata().into(),
        ]);
    }
    listing
}

fn members(group: &GroupDescription) -> Listing {
    let mut listing = Listing::new(MEMBERS);
    for member in &group.members {
        let assignment: Vec<String> =
            member.assignment.iter().map(TopicPartition::to_string).collect();
        listing.row([
            member.member_id.as_str().into(),
            member.instance_id.as_deref().into(),
            member.client_id.as_str().into(),
            member.host.as_str().into(),
            assignment.len().into(),
            assignment.into(),
        ]);
    }
    listing
}

fn tasks(group: &GroupDescription) -> Listing {
    let mut listing = Listing::new(TASKS);
    for member in &group.members {
        let (process, tasks) = group.tasks_of(member).unwrap_or_default();
        let names = [&member.member_id, process, &member.client_id, &member.host];
        listing.row(names.into_iter().map(Into::into).chain(tasks.map(Into::into)));
    }
    listing
}
