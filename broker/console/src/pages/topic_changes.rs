//! Changes to an existing topic: adding partitions, moving a leader, and deleting the topic.

use axum::extract::Path;
use axum::response::Redirect;
use client::Error;
use client::admin::{Admin, Election};
use client::cluster::Topic;
use maud::{Html, html};
use protocol::ErrorCode;
use protocol::acl::{Operation, ResourceType};
use protocol::ids::{NodeId, PartitionIndex, TopicPartition};

use super::context::PageContext;
use super::controls::on_cluster;
use super::form::{Done, Form};
use super::layout::percent_encode;
use crate::query::require_topic;

/// Renders the forms that belong below the table of partitions.
pub(super) fn partition_forms(context: &PageContext, topic: &Topic) -> Html {
    let name = &topic.name;
    let count = topic.partitions.len() as i64;
    let add = html! {
        p.whole { "Partitions cannot be removed again, and new records may go to another partition than older ones with the same key." }
        (context.number("New total", "count", count + 1, &format!("more than {count}")))
        button.primary { "Add partitions" }
    };
    let needs = (Operation::Alter, ResourceType::Topic, name.as_str());
    let add = context.form(&format!("/topics/{name}/partitions"), Some(needs), &add);
    let leader = html! {
        p.whole { "The broker must have an in-sync replica. It becomes the preferred leader, and no data is copied." }
        (context.number("Partition", "partition", 0, &format!("0 to {}", count - 1)))
        (context.number("To broker", "leader", 0, "id"))
        button.primary { "Move leader" }
    };
    let needs = on_cluster(Operation::Alter);
    let leader = context.form(&format!("/topics/{name}/leader"), Some(needs), &leader);
    html! {
        (context.disclosure("Add partitions", "count", &add))
        @if topic.partitions.iter().any(|partition| partition.replicas.len() > 1) {
            (context.disclosure("Move a leader", "leader", &leader))
        }
    }
}

pub(super) async fn add_partitions(Path(name): Path<String>, form: Form) -> Redirect {
    let page = format!("/topics/{}", percent_encode(&name));
    let change = async {
        let count = form.fields.number("count")?;
        let count = count.ok_or(Error::Invalid("enter the new number of partitions".into()))?;
        let topic = require_topic(form.admin.cluster(), &name).await?;
        form.admin.create_partitions(&topic.name, count).await?;
        Ok(Done {
            message: format!("Topic {name} now has {count} partitions."),
            next: page.clone(),
        })
    };
    form.finish(&page, change).await
}

pub(super) async fn move_leader(Path(name): Path<String>, form: Form) -> Redirect {
    let page = format!("/topics/{}", percent_encode(&name));
    let change = async {
        let wanted = form.fields.number("partition")?.zip(form.fields.number("leader")?);
        let (index, leader) =
            wanted.ok_or(Error::Invalid("enter a partition and a broker".into()))?;
        let topic = require_topic(form.admin.cluster(), &name).await?;
        let message = if elect(&form.admin, &topic, PartitionIndex(index), NodeId(leader)).await? {
            format!("Broker {leader} now leads {name}-{index}.")
        } else {
            format!(
                "Broker {leader} will lead {name}-{index} when share groups have finished the records that they hold."
            )
        };
        Ok(Done { message, next: page.clone() })
    };
    form.finish(&page, change).await
}

/// Makes a broker the preferred leader of a partition, and elects it. Returns false if the election
/// is pending.
async fn elect(
    admin: &Admin,
    topic: &Topic,
    index: PartitionIndex,
    leader: NodeId,
) -> Result<bool, Error> {
    let topic_partition = TopicPartition { topic: topic.name.clone(), partition: index };
    // During a reassignment the replicas include the old and the new ones, and reordering them
    // would keep them all.
    if admin.reassignments().await?.contains_key(&topic_partition) {
        return Err(Error::Invalid(format!(
            "wait until the reassignment of {topic_partition} has finished"
        )));
    }
    // A reassignment may have finished since the topic was described.
    let topic = require_topic(admin.cluster(), &topic.name).await?;
    let partition = topic.partition(index);
    let partition = partition
        .ok_or_else(|| Error::Invalid(format!("there is no partition {topic_partition}")))?;
    if !partition.in_sync.contains(&leader) {
        let in_sync: Vec<String> = partition.in_sync.iter().map(NodeId::to_string).collect();
        let reason = format!(
            "broker {leader} has no in-sync replica of {topic_partition}: choose one of {}",
            in_sync.join(", ")
        );
        return Err(Error::Invalid(reason));
    }
    let mut replicas = partition.replicas.clone();
    replicas.sort_by_key(|id| *id != leader);
    admin.reassign(&[(topic_partition.clone(), replicas)]).await?;
    let elected = admin.elect_leaders(Election::Preferred, Some(&[topic_partition])).await?;
    let mut errors = elected.into_iter().filter_map(|(_, elected)| elected.err());
    match errors.find(|error| error.code() != Some(ErrorCode::ElectionNotNeeded)) {
        Some(error) if !Election::is_pending(&error) => Err(error),
        pending => Ok(pending.is_none()),
    }
}

pub(super) async fn delete(Path(name): Path<String>, form: Form) -> Redirect {
    let change = async {
        form.confirm(&name)?;
        let topic = require_topic(form.admin.cluster(), &name).await?;
        let deleted = form.admin.delete_topics(std::slice::from_ref(&topic.name)).await?;
        deleted.into_iter().try_for_each(|(_, deleted)| deleted)?;
        Ok(Done { message: format!("Deleted topic {name}."), next: "/topics".into() })
    };
    form.finish(&format!("/topics/{}/settings", percent_encode(&name)), change).await
}
