//! The steps of a plan, and the table that shows them.

use client::admin::{Acl, NewTopic, QuotaEntity, Resource};
use client::sasl::scram::ScramHash;
use client::settings::Settings;
use protocol::acl::{ANY, PatternType, ResourceType};
use protocol::ids::TopicName;

use super::state::Password;
use super::write::{entity_fields, operation_name, spelled};
use crate::output::{Cell, Column, Listing, counted};

/// A change to the cluster. Most steps take one request.
#[derive(Debug)]
pub(super) enum Step {
    /// Changes the number of partitions. The executor refuses a reduction.
    Partitions {
        topic: TopicName,
        from: i32,
        to: i32,
    },
    /// Changes the replication factor. `from` is `None` if it differs between partitions.
    Replicas {
        topic: TopicName,
        from: Option<i16>,
        to: i16,
    },
    Configure(Resource, Vec<Edit>),
    CreateTopics(Vec<NewTopic>),
    AlterQuotas(QuotaEntity, Vec<Edit>),
    CreateAcls(Vec<Acl>),
    SetPassword {
        user: String,
        hashes: Vec<ScramHash>,
        password: Option<Password>,
        is_new: bool,
    },
    DeleteTopics(Vec<TopicName>),
    DeleteCredentials {
        user: String,
        hashes: Vec<ScramHash>,
        are_all: bool,
    },
    DeleteAcls(Vec<Acl>),
}

/// A change to a setting or a limit.
#[derive(Debug)]
pub(super) struct Edit {
    pub(super) key: String,
    /// The current value; `Some(None)` for a secret.
    pub(super) before: Option<Option<String>>,
    /// The new value; `None` unsets the key.
    pub(super) after: Option<String>,
}

const COLUMNS: &[Column] = &[
    Column::text("name"),
    Column::text("kind"),
    Column::text("action"),
    Column::text("key"),
    Column::prose("before"),
    Column::prose("after"),
];

/// The key that keeps a topic's old records only in the object store.
pub(super) const TIERING: &str = "remote.storage.enable";
/// The key that allows a topic's records in the object store.
pub(super) const BACKUP: &str = "remote.backup.enable";

/// The text in place of a secret.
const SECRET: &str = "(secret)";

/// A line of the plan, which is one change.
#[derive(Debug, Default)]
struct Row {
    name: String,
    kind: &'static str,
    action: &'static str,
    key: Option<String>,
    before: Option<String>,
    after: Option<String>,
}

/// Returns a table with a row for each change.
pub(super) fn listing(steps: &[Step]) -> Listing {
    let mut listing = Listing::new(COLUMNS).unabridged();
    for Row { name, kind, action, key, before, after } in steps.iter().flat_map(Step::rows) {
        let [before, after] = [before, after]
            .map(|value| Cell::setting(key.as_deref().unwrap_or_default(), value.as_deref()));
        listing.row([name.into(), kind.into(), action.into(), key.into(), before, after]);
    }
    listing
}

/// Returns the number of changes, which is that of the rows in the table.
pub(super) fn count(steps: &[Step]) -> usize {
    steps.iter().map(|step| step.rows().len()).sum()
}

/// Returns the topics whose records the steps delete from the object store.
pub(super) fn remote_losses(steps: &[Step]) -> impl Iterator<Item = &str> {
    steps.iter().filter_map(|step| match step {
        Step::Configure(Resource::Topic(name), edits) => {
            edits.iter().any(Edit::deletes_remote_records).then_some(name.as_str())
        }
        _ => None,
    })
}

/// Describes an ACL without its principal: `allow Read on topic orders`.
pub(super) fn describe_acl(acl: &Acl) -> String {
    let permission = spelled(acl.permission.name());
    let operation = operation_name(acl.operation);
    let kind = spelled(acl.resource.name());
    let name = &acl.name;
    let resource = match (acl.resource, acl.pattern) {
        (ResourceType::Cluster, _) => "the cluster".into(),
        (_, PatternType::Literal) => format!("{kind} {name}"),
        (_, PatternType::Prefixed) => format!("{kind} prefix {name}"),
    };
    let from = if acl.host == ANY { String::new() } else { format!(" from {}", acl.host) };
    format!("{permission} {operation} on {resource}{from}")
}

impl Step {
    fn rows(&self) -> Vec<Row> {
        let number = |topic: &TopicName, key: &str, before: String, after: String| {
            let edit = Edit { key: key.into(), before: Some(Some(before)), after: Some(after) };
            vec![edit.row("topic", topic)]
        };
        let mechanisms = |hashes: &[ScramHash]| {
            Some(hashes.iter().map(|hash| hash.mechanism()).collect::<Vec<_>>().join(","))
        };
        let acl_row = |action, acl: &Acl| Row::new(action, "acl", &acl.principal);
        match self {
            Self::Partitions { topic, from, to } => {
                number(topic, "partitions", from.to_string(), to.to_string())
            }
            Self::Replicas { topic, from, to } => {
                let from = from.map_or("mixed".into(), |from| from.to_string());
                number(topic, "replicas", from, to.to_string())
            }
            Self::Configure(resource, edits) => {
                let (kind, name) = match resource {
                    Resource::Topic(name) => ("topic", name.clone()),
                    Resource::Group(name) => ("group", name.clone()),
                    Resource::Broker(Some(id)) => ("broker", id.to_string()),
                    _ => ("broker", "default".into()),
                };
                edits.iter().map(|edit| edit.row(kind, &name)).collect()
            }
            Self::CreateTopics(topics) => topics.iter().flat_map(new_topic).collect(),
            Self::AlterQuotas(entity, edits) => {
                let fields = entity_fields(entity).map(|(field, name)| format!("{field}={name}"));
                let name = fields.collect::<Vec<_>>().join(",");
                edits.iter().map(|edit| edit.row("quota", &name)).collect()
            }
            Self::CreateAcls(acls) => {
                let row = |acl| Row { after: Some(describe_acl(acl)), ..acl_row("create", acl) };
                acls.iter().map(row).collect()
            }
            Self::DeleteAcls(acls) => {
                let row = |acl| Row { before: Some(describe_acl(acl)), ..acl_row("delete", acl) };
                acls.iter().map(row).collect()
            }
            Self::SetPassword { user, hashes, is_new, .. } => {
                let row = Row::new(if *is_new { "create" } else { "set" }, "user", user);
                vec![Row { key: Some("password".into()), after: mechanisms(hashes), ..row }]
            }
            Self::DeleteCredentials { user, hashes, are_all } => {
                let row = Row::new(if *are_all { "delete" } else { "unset" }, "user", user);
                vec![Row { key: Some("password".into()), before: mechanisms(hashes), ..row }]
            }
            Self::DeleteTopics(topics) => {
                topics.iter().map(|name| Row::new("delete", "topic", name)).collect()
            }
        }
    }
}

fn new_topic(topic: &NewTopic) -> Vec<Row> {
    let sizes = [(topic.partitions, "partition"), (topic.replicas.map(i32::from), "replica")];
    let sizes =
        sizes.into_iter().filter_map(|(count, noun)| Some(counted(count?.try_into().ok()?, noun)));
    let after = Some(sizes.collect::<Vec<_>>().join(", ")).filter(|sizes| !sizes.is_empty());
    let settings = topic.configs.iter().map(|(key, value)| {
        Edit { key: key.clone(), before: None, after: Some(value.clone()) }
            .row("topic", &topic.name)
    });
    [Row { after, ..Row::new("create", "topic", &topic.name) }]
        .into_iter()
        .chain(settings)
        .collect()
}

impl Edit {
    fn deletes_remote_records(&self) -> bool {
        let is = |value: Option<&str>, word: &str| {
            value.is_some_and(|text| text.trim().eq_ignore_ascii_case(word))
        };
        let before = self.before.as_ref().and_then(Option::as_deref);
        let after = self.after.as_deref();
        match self.key.as_str() {
            TIERING => is(before, "true") && !is(after, "true"),
            BACKUP => is(after, "false"),
            _ => false,
        }
    }

    fn row(&self, kind: &'static str, name: &str) -> Row {
        let is_secret = self.before == Some(None) || Settings::is_secret(&self.key);
        let shown = |value: Option<&String>| match value {
            Some(value) if !is_secret => value.clone(),
            _ => SECRET.into(),
        };
        Row {
            key: Some(self.key.clone()),
            before: self.before.as_ref().map(|before| shown(before.as_ref())),
            after: self.after.as_ref().map(|after| shown(Some(after))),
            ..Row::new(if self.after.is_some() { "set" } else { "unset" }, kind, name)
        }
    }
}

impl Row {
    fn new(action: &'static str, kind: &'static str, name: &str) -> Self {
        Self { name: name.into(), kind, action, ..Self::default() }
    }
}
