//! `/groups/{group}/reset`: resets the offsets of a group. The form commits exactly the offsets
//! that its preview shows.

use std::collections::BTreeMap;

use axum::extract::Path;
use axum::response::Redirect;
use client::Error;
use client::admin::{Committed, CommittedOffset, Isolation, OffsetAt};
use client::health::unread;
use maud::{Html, html};
use protocol::ErrorCode;
use protocol::acl::{Operation, ResourceType};
use protocol::ids::{Offset, PartitionIndex, TopicName, TopicPartition};

use super::context::{PageContext, PageError, with_notes};
use super::form::{Done, Form};
use super::group::{find, heading};
use super::layout::{percent_encode, scrolling_table};
use super::numbers;
use crate::consumers::GroupLag;
use crate::query::{ClusterQuery, sentence};
use crate::submissions::Fields;

const TARGETS: [(&str, &str); 5] = [
    ("start", "The start"),
    ("end", "The end"),
    ("time", "A time"),
    ("offset", "An offset"),
    ("shift", "Current + a number"),
];

const ACTIVE: &str =
    "the group has active members, which would overwrite the new offsets: stop its consumers first";

/// The change of one committed offset.
struct OffsetChange {
    partition: TopicPartition,
    from: Option<Offset>,
    to: Offset,
    /// The lag after the change.
    lag: i64,
}

pub(super) async fn page(
    Path(name): Path<String>,
    context: PageContext,
) -> Result<Html, PageError> {
    let cluster_query = context.begin_query().await?;
    let group = find(&context, &cluster_query, &name).await?;
    let steps = match context.fields.get("to") {
        Some(_) => Some(plan(&cluster_query, &group, &context.fields).await),
        None => None,
    };
    let topics = group.topics().into_iter().map(|topic| (topic.as_str(), topic.as_str()));
    let topics: Vec<_> = [("", "All")].into_iter().chain(topics).collect();
    let is_active = !group.description.members.is_empty();
    let content = html! {
        (heading(&name, "Reset offsets"))
        @if is_active && !context.has_failed { p.message.partial { (sentence(&Error::Invalid(ACTIVE.into()))) } }
        form.fields.panel method="get" action={ "/groups/" (percent_encode(&name)) "/reset" } {
            (context.select("Topic", "topic", &topics))
            (context.number("Partition", "partition", 0, "all"))
            (context.select("Move to", "to", &TARGETS))
            (context.time("Time", "time"))
            (context.input("Offset or number", "number", "such as 1200 or -10"))
            button { "Preview" }
        }
        @match &steps {
            Some(Ok(steps)) => {
                h2 { "Preview" }
                (preview(steps))
                @if !is_active { (confirmation(&context, &name, steps)) }
            }
            Some(Err(error)) => p.message.failed role="alert" { (sentence(error)) },
            None => p.quiet { "Nothing changes until you confirm the preview." },
        }
    };
    Ok(with_notes(&cluster_query, &name, "/groups", &content))
}

/// Computes the new offset of every selected partition of the group's topics. It is always within
/// the partition's log.
async fn plan(
    cluster_query: &ClusterQuery,
    group: &GroupLag,
    fields: &Fields,
) -> Result<Vec<OffsetChange>, Error> {
    let view = cluster_query.cluster().view();
    let only = fields.number("partition")?.map(PartitionIndex);
    let mut topics = group.topics();
    topics.retain(|topic| fields.get("topic").is_none_or(|wanted| wanted == topic.as_str()));
    let topics = topics.into_iter().filter_map(|topic| view.topics.get(topic));
    let mut partitions: Vec<_> = topics.flat_map(|topic| topic.topic_partitions()).collect();
    partitions.retain(|topic_partition| only.is_none_or(|only| only == topic_partition.partition));
    let needs = |what: &str| Error::Invalid(format!("enter {what}"));
    let at_time = match fields.text("to") {
        "time" => {
            let at = OffsetAt::Timestamp(
                fields.time("time", cluster_query.now)?.ok_or(needs("a time"))?,
            );
            let wanted: BTreeMap<_, _> =
                partitions.iter().map(|topic_partition| (topic_partition.clone(), at)).collect();
            cluster_query
                .call(cluster_query.admin.list_offsets(&wanted, Isolation::ReadUncommitted))
                .await?
        }
        _ => BTreeMap::new(),
    };
    let extents = cluster_query.extents(&partitions, Isolation::ReadUncommitted).await;
    let committed: BTreeMap<_, _> =
        group.positions.iter().map(|at| (&at.partition, at.committed)).collect();
    let mut steps = Vec::new();
    for partition in partitions {
        let unknown = || Error::Invalid(format!("the leader of {partition} does not answer"));
        let (start, end) = *extents.get(&partition).ok_or_else(unknown)?;
        let from = committed.get(&partition).copied();
        let number = || fields.number::<i64>("number")?.ok_or(needs("an offset or a number"));
        let to = match (fields.text("to"), from) {
            ("start", _) => start,
            ("end", _) => end,
            ("time", _) => {
                at_time.get(&partition).ok_or_else(unknown)?.clone()?.offset.unwrap_or(end)
            }
            ("offset", _) => Offset(number()?),
            ("shift", Some(from)) => Offset(from.get().saturating_add(number()?)),
            ("shift", None) => continue,
            _ => return Err(needs("the position to move to")),
        };
        let to = to.clamp(start, end);
        steps.push(OffsetChange { partition, from, to, lag: unread(to, (start, end)) });
    }
    if steps.is_empty() {
        return Err(Error::Invalid("no partition of the group's topics is selected".into()));
    }
    Ok(steps)
}

fn preview(steps: &[OffsetChange]) -> Html {
    let head = html! {
        th scope="col" { "Partition" }
        th.number scope="col" { "Offset now" }
        th.number scope="col" { "New offset" }
        th.wide scope="col" { "Effect" }
        th.number scope="col" { "New lag" }
    };
    let body = html! {
        @for step in steps {
            tr {
                td.name { (step.partition) }
                td.number { @match step.from { Some(from) => (numbers::whole(from.get())), None => "–" } }
                td.number { strong { (numbers::whole(step.to.get())) } }
                td.wide {
                    @match step.from.map(|from| step.to.get() - from.get()) {
                        Some(0) => span.quiet { "none" },
                        Some(ahead @ 1..) => { "skips " (numbers::whole(ahead)) }
                        Some(back) => { "reads " (numbers::whole(-back)) " again" }
                        None => "first offset",
                    }
                }
                td.number { (numbers::whole(step.lag)) }
            }
        }
    };
    scrolling_table("Preview", &head, &body)
}

fn confirmation(context: &PageContext, group: &str, steps: &[OffsetChange]) -> Html {
    let entry = |step: &OffsetChange| {
        format!("{}:{}:{}", step.partition.topic, step.partition.partition, step.to)
    };
    let controls = html! {
        input type="hidden" name="offsets" value=(steps.iter().map(entry).collect::<Vec<_>>().join(","));
        button.primary { "Reset these offsets" }
    };
    let needs = (Operation::Read, ResourceType::Group, group);
    html! { div.below { (context.form(&format!("/groups/{}/reset", percent_encode(group)), Some(needs), &controls)) } }
}

pub(super) async fn apply(Path(name): Path<String>, form: Form) -> Redirect {
    let page = format!("/groups/{}", percent_encode(&name));
    let change = async {
        let offsets: Option<Committed> =
            form.fields.text("offsets").split(',').map(entry).collect();
        let offsets = offsets.ok_or(Error::Invalid("the list of offsets is invalid".into()))?;
        let is_share =
            form.admin.describe_any_group(&name).await.is_ok_and(|group| group.is_share());
        form.admin.set_positions(&name, is_share, &offsets).await.map_err(|error| {
            match error.code() {
                Some(ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup) => {
                    Error::Invalid(ACTIVE.into())
                }
                _ => error,
            }
        })?;
        Ok(Done { message: format!("Reset the offsets of group {name}."), next: page.clone() })
    };
    form.finish(&format!("{page}/reset"), change).await
}

fn entry(text: &str) -> Option<(TopicPartition, CommittedOffset)> {
    let mut parts = text.splitn(3, ':');
    let topic = TopicName::new(parts.next()?).ok()?;
    let partition = PartitionIndex(parts.next()?.parse().ok()?);
    let offset = parts.next()?.parse().ok().filter(|offset| *offset >= 0)?;
    Some((TopicPartition { topic, partition }, CommittedOffset::at(Offset(offset))))
}
