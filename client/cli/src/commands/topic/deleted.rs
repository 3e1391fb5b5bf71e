//! `sapwood topic undelete`, `topic purge` and `topic list --deleted`: the topics that were
//! deleted, but are still on disk.

use std::io::Write;

use clap::Args;
use client::admin::Admin;
use client::error::Kind;
use protocol::acl::Operation;
use protocol::extension::{DeletedTopic, ListDeletedTopics};
use protocol::ids::{NodeId, TimestampMs, TopicId, TopicName};

use super::name;
use crate::brokers::BrokerArgs;
use crate::confirm::ConfirmArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{Cell, Column, Listing, counted, shortened, size};
use crate::permissions;

/// The arguments of `undelete`.
#[derive(Debug, Args)]
pub struct Undelete {
    /// Name of the deleted topic
    topic: String,
    /// Id of the topic, if several deleted topics had this name
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    id: Option<String>,
    /// New name, for example because a producer has recreated the old one
    #[arg(long = "as", value_name = "NAME")]
    new_name: Option<String>,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

/// The arguments of `purge`.
#[derive(Debug, Args)]
pub struct Purge {
    /// Names of the deleted topics
    #[arg(value_name = "TOPIC", required_unless_present_any = ["all", "id"])]
    topics: Vec<String>,
    /// Only the deleted topic with this id
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    id: Option<String>,
    /// Purge all deleted topics
    #[arg(long, conflicts_with_all = ["topics", "id"])]
    all: bool,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[
    Column::text("name"),
    Column::number("partitions").minor(),
    Column::number("size_bytes"),
    Column::text("deleted").minor(),
    Column::text("kept_until").essential(),
    Column::text("id"),
];

/// Lists deleted topics.
pub(super) fn listing(topics: impl IntoIterator<Item = DeletedTopic>) -> Listing {
    let mut listing = Listing::new(COLUMNS);
    for topic in topics {
        let [deleted, purged] =
            [topic.deleted_at, topic.purged_at].map(|at| Cell::time(Some(TimestampMs(at))));
        listing.row([
            topic.name.into(),
            topic.partitions.into(),
            Cell::bytes(Some(topic.bytes)),
            deleted,
            purged,
            TopicId(topic.id).to_string().into(),
        ]);
    }
    listing
}

/// Returns the deleted topics with this name and id. Fails if there is none.
fn find<'a>(
    all: &'a [DeletedTopic],
    name: Option<&str>,
    id: Option<&str>,
) -> Result<Vec<&'a DeletedTopic>, Failure> {
    let matches = |deleted: &&DeletedTopic| {
        name.is_none_or(|name| deleted.name == name)
            && id.is_none_or(|id| TopicId(deleted.id).to_string() == id)
    };
    let found: Vec<_> = all.iter().filter(matches).collect();
    if found.is_empty() {
        let wanted = name
            .map(|name| format!("the name \"{name}\""))
            .into_iter()
            .chain(id.map(|id| format!("the id {id}")));
        return Err(Failure::missing(format!("no deleted topic has {}", wanted.collect::<Vec<_>>().join(" and ")))
            .because("it was never deleted, you lack Delete on it, or it has been purged: on request, after topic.delete.delay.ms, or because live topics needed its space")
            .advise("`sapwood topic list --deleted` lists the topics that can be undeleted"));
    }
    Ok(found)
}

fn describe(topic: &DeletedTopic) -> String {
    let partitions = counted(topic.partitions.unsigned_abs() as usize, "partition");
    format!(
        "topic \"{}\" with {partitions} ({} on all brokers)",
        topic.name,
        size(topic.bytes.unsigned_abs())
    )
}

impl Undelete {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let name = name(self.new_name.as_ref().unwrap_or(&self.topic))?;
        let all = admin.deleted_topics().await?;
        let [topic] = find(&all, Some(&self.topic), self.id.as_deref())?[..] else {
            return Err(Failure::usage(format!(
                "several deleted topics had the name \"{}\"",
                self.topic
            ))
            .advise("choose one with --id; `sapwood topic list --deleted` shows their ids"));
        };
        let renamed = if *name == *topic.name { String::new() } else { format!(" as \"{name}\"") };
        if self.confirm.dry_run {
            let action = format!("undelete topic \"{name}\"");
            permissions::require_on_cluster(&admin, Operation::Alter, &action).await?;
            return Ok(writeln!(out, "would undelete {}{renamed}", describe(topic))?);
        }
        admin.undelete_topic(TopicId(topic.id), &name).await.map_err(|error| {
            match error.code() {
                Some(protocol::ErrorCode::TopicAlreadyExists) => Failure::from(error).advise(
                    "choose another name with --as NAME, or delete the topic that has this one",
                ),
                _ => error.into(),
            }
        })?;
        writeln!(out, "undeleted {}{renamed}", describe(topic))?;
        writeln!(out, "its retention.ms applies again in an hour, or when you change it")?;
        out.flush()?;
        let unavailable = |error| {
            Failure::from(error).context(format!("topic \"{name}\" is back, but not all of its partitions are available")).advise(format!(
                "start any brokers that are down, and free any disk that is full. If no broker has a complete copy, accept the loss with `sapwood topic elect --unclean {name}`"
            ))
        };
        match await_leaders(&admin, &name).await {
            // The permission to undelete a topic does not include the one to look at it.
            Err(error) if error.kind() == Kind::Denied => Ok(()),
            waited => waited.map_err(unavailable),
        }
    }
}

impl Purge {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let all = admin.deleted_topics().await?;
        let mut topics = match (self.all, self.topics.is_empty()) {
            (true, _) => all.iter().collect(),
            (false, true) => find(&all, None, self.id.as_deref())?,
            (false, false) => self
                .topics
                .iter()
                .map(|name| find(&all, Some(name), self.id.as_deref()))
                .collect::<Result<Vec<_>, _>>()?
                .concat(),
        };
        topics.sort_by_key(|topic| (topic.deleted_at, topic.id));
        topics.dedup();
        let described: Vec<_> = topics.iter().map(|topic| describe(topic)).collect();
        if topics.is_empty() {
            return Ok(writeln!(out, "there are no deleted topics")?);
        } else if self.confirm.dry_run {
            return Ok(described
                .iter()
                .try_for_each(|topic| writeln!(out, "would purge {topic}"))?);
        }
        self.confirm
            .ask(&self.brokers, &format!("erase {} permanently?", described.join(",\n  and ")))?;
        let purged = admin.purge_topics(topics.iter().map(|topic| TopicId(topic.id))).await?;
        let mut outcome = Outcome::default();
        for DeletedTopic { id, name, .. } in topics {
            if purged.contains(&TopicId(*id)) {
                writeln!(out, "purged topic \"{name}\"")?
            } else {
                outcome.failed(
                    Failure::missing(format!("cannot purge topic \"{name}\""))
                        .because("it was undeleted or purged meanwhile"),
                )
            }
        }
        outcome.done()
    }
}

/// Waits until each partition of a topic has a leader that responds. Another broker may not know
/// the topic yet.
async fn await_leaders(admin: &Admin, name: &TopicName) -> Result<(), client::Error> {
    let cluster = admin.cluster();
    let view = cluster.retrying(|| cluster.require(std::slice::from_ref(name))).await?;
    let partitions = view.topics.get(name).into_iter().flat_map(|topic| topic.topic_partitions());
    admin
        .describe_producers(partitions)
        .await?
        .into_iter()
        .try_for_each(|(_, result)| result.map(drop))
}

/// Warns of the deleted topics that have records on a broker that is being drained.
pub(crate) async fn warn_of_trash(
    admin: &Admin,
    id: NodeId,
    out: &mut (dyn Write + Send),
) -> Result<(), Failure> {
    let listed = admin.ask(id, &ListDeletedTopics {}, "list the deleted topics").await;
    let names: Vec<_> = listed
        .into_iter()
        .flatten()
        .filter(|topic| topic.bytes > 0)
        .map(|topic| topic.name)
        .collect();
    if !names.is_empty() {
        writeln!(
            out,
            "warning: deleted topics do not move off broker {id}; first undelete any that you need: {}",
            shortened(names).join(", ")
        )?;
    }
    Ok(())
}
