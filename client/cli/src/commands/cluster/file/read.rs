//! Reads a file. Anything that is not understood is an error, since an ignored typo could prune
//! what it was meant to keep.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read;
use std::path::Path;

use client::admin::{Acl, QuotaEntity};
use client::sasl::scram::ScramHash;
use protocol::acl::{ANY, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, is_host};
use protocol::ids::{NodeId, TopicName};
use regex::Regex;

use super::node::Node;
use super::state::{
    DEFAULT_ENTITY, ENTITY_FIELDS, ESCAPED_ENTITY, Password, Scope, State, Topic, User, Values,
};
use super::write::spelled;
use crate::commands::{acl, quota};
use crate::failure::Failure;
use crate::yaml;

/// The maximum size of a file.
const FILE_BYTES_MAX: u64 = 64 << 20;

/// Reads the state that a file describes.
pub(super) fn read(path: &Path) -> Result<State, Failure> {
    let parsed = match yaml::read(&read_text(path)?) {
        Ok(document) if document.is_null() => Err(Failure::usage("the file is empty")),
        Ok(document) => state(&Node::root(&document)),
        Err(reason) => Err(Failure::usage(reason)),
    };
    parsed.map_err(|failure| failure.context(format!("{} is invalid", path.display())))
}

fn read_text(path: &Path) -> Result<String, Failure> {
    let operation = format!("read {}", path.display());
    let mut text = String::new();
    let read =
        File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_string(&mut text));
    if read.map_err(|error| Failure::other(&operation, &error))? as u64 > FILE_BYTES_MAX {
        let reason = format!("it is larger than {FILE_BYTES_MAX} bytes");
        return Err(Failure::failed(format!("cannot {operation}")).because(reason));
    }
    Ok(text)
}

fn state(root: &Node<'_>) -> Result<State, Failure> {
    root.check_keys(&["brokers", "topics", "groups", "users", "acls", "quotas", "keep_topics"])?;
    let patterns = |list: &Node<'_>| list.items()?.iter().map(pattern).collect();
    Ok(State {
        brokers: root.optional("brokers", brokers)?,
        topics: root.optional("topics", |list| unique(list, topic))?,
        groups: root.optional("groups", |list| unique(list, group))?,
        users: root.optional("users", |list| unique(list, user))?,
        acls: root.optional("acls", acls)?,
        quotas: root.optional("quotas", |list| unique(list, quota))?,
        keep_topics: root.optional("keep_topics", patterns)?.unwrap_or_default(),
    })
}

/// Parses a list in which every item describes a different thing.
fn unique<K: Ord, V>(
    list: &Node<'_>,
    parse: fn(&Node<'_>) -> Result<(K, V), Failure>,
) -> Result<BTreeMap<K, V>, Failure> {
    let mut all = BTreeMap::new();
    for item in list.items()? {
        let (key, value) = parse(&item)?;
        if all.insert(key, value).is_some() {
            return Err(item.invalid("an earlier item has the same name").advise("merge the two"));
        }
    }
    Ok(all)
}

fn brokers(map: &Node<'_>) -> Result<BTreeMap<Scope, Values>, Failure> {
    let broker = |(key, config): (&str, Node<'_>)| {
        let id = key.parse::<i32>().ok().filter(|id| *id >= 0 && id.to_string() == key);
        if id.is_none() && key != "default" {
            let failure = map.invalid(format!("{key:?} is not a broker"));
            return Err(failure.advise("put settings under `default`, or under the id of a broker"));
        }
        Ok((id.map(NodeId), config.values()?))
    };
    map.fields()?.into_iter().map(broker).collect()
}

fn topic(item: &Node<'_>) -> Result<(TopicName, Topic), Failure> {
    item.check_keys(&["name", "partitions", "replicas", "config"])?;
    let name = item.required("name", |name| {
        let text = name.text()?;
        TopicName::new(text).map_err(|error| name.invalid(format!("{text:?}: {error}")))
    })?;
    let topic = Topic {
        partitions: item.optional("partitions", |count| count.count(i32::MAX))?,
        replicas: item.optional("replicas", |count| count.count(i16::MAX))?,
        config: item.optional("config", Node::values)?.unwrap_or_default(),
        is_internal: false,
    };
    Ok((name, topic))
}

fn pattern(item: &Node<'_>) -> Result<Regex, Failure> {
    client::pattern::trusted(item.text()?).map_err(|error| item.invalid(error.to_string()))
}

fn group(item: &Node<'_>) -> Result<(String, Values), Failure> {
    item.check_keys(&["name", "config"])?;
    let config = item.optional("config", Node::values)?.unwrap_or_default();
    Ok((item.required("name", Node::name)?, config))
}

fn user(item: &Node<'_>) -> Result<(String, User), Failure> {
    item.check_keys(&["name", "mechanisms", "password_file", "password_env"])?;
    let mechanism = |node: &Node<'_>| {
        let text = node.text()?;
        let known =
            ScramHash::ALL.into_iter().find(|one| one.mechanism().eq_ignore_ascii_case(text));
        known.ok_or_else(|| {
            node.unknown("mechanism", text, &ScramHash::ALL.map(ScramHash::mechanism))
        })
    };
    let mechanisms = item.optional("mechanisms", |list| list.some(mechanism))?;
    let mechanisms = mechanisms
        .map(|listed| ScramHash::ALL.into_iter().filter(|one| listed.contains(one)).collect());
    let file = item.optional("password_file", Node::name)?.map(|path| Password::File(path.into()));
    let variable = item.optional("password_env", Node::name)?.map(Password::Variable);
    if file.is_some() && variable.is_some() {
        return Err(item
            .invalid("it has both password_file and password_env")
            .advise("remove one"));
    }
    Ok((item.required("name", Node::name)?, User { mechanisms, password: file.or(variable) }))
}

/// Parses one of the enumerations of ACLs.
macro_rules! word {
    ($type:ident, $kind:literal) => {
        |node: &Node<'_>| {
            let text = node.text()?;
            $type::from_name(text).ok_or_else(|| {
                let known: Vec<String> = $type::ALL.iter().map(|one| spelled(one.name())).collect();
                node.unknown($kind, text, &known.iter().map(String::as_str).collect::<Vec<_>>())
            })
        }
    };
}

/// Parses all ACLs. Items may overlap. Brokers cannot validate an ACL without creating it, so their
/// rules are checked here.
fn acls(list: &Node<'_>) -> Result<BTreeSet<Acl>, Failure> {
    let mut all = BTreeSet::new();
    for item in list.items()? {
        let keys = ["principal", "operations", "resource", "name", "pattern", "host", "permission"];
        item.check_keys(&keys)?;
        let (resource, name, pattern) = resource(&item)?;
        let principal = item.required("principal", |node| {
            acl::principal(&node.name()?).map_err(|reason| node.invalid(reason))
        })?;
        let host = item.optional("host", |node| match node.text()? {
            host if is_host(host) => Ok(host),
            host => Err(node.invalid(format!("{host:?} is not an address, a range or {ANY}"))),
        })?;
        let permission = item.optional("permission", word!(Permission, "permission"))?;
        let operations =
            item.required("operations", |all| all.some(word!(Operation, "operation")))?;
        all.extend(operations.into_iter().map(|operation| Acl {
            resource,
            name: name.clone(),
            pattern,
            principal: principal.clone(),
            host: host.unwrap_or(ANY).to_owned(),
            operation,
            permission: permission.unwrap_or(Permission::Allow),
        }));
    }
    Ok(all)
}

fn resource(item: &Node<'_>) -> Result<(ResourceType, String, PatternType), Failure> {
    let resource = item.required("resource", word!(ResourceType, "resource"))?;
    let pattern = item.optional("pattern", word!(PatternType, "pattern"))?;
    let pattern = pattern.unwrap_or(PatternType::Literal);
    if resource != ResourceType::Cluster {
        return Ok((resource, item.required("name", Node::name)?, pattern));
    }
    let name = item.optional("name", Node::text)?.unwrap_or(CLUSTER_NAME);
    if name != CLUSTER_NAME || pattern != PatternType::Literal {
        let failure = item.invalid(format!("the cluster has the literal name {CLUSTER_NAME}"));
        return Err(failure.advise("remove name and pattern"));
    }
    Ok((resource, name.to_owned(), pattern))
}

fn quota(item: &Node<'_>) -> Result<(QuotaEntity, Values), Failure> {
    item.check_keys(&[&ENTITY_FIELDS.map(|(field, _)| field)[..], &["limits"]].concat())?;
    let mut entity = QuotaEntity::new();
    for (field, kind) in ENTITY_FIELDS {
        let name = match item.optional(field, Node::text)? {
            None => continue,
            Some(DEFAULT_ENTITY) => None,
            Some(ESCAPED_ENTITY) => Some(DEFAULT_ENTITY),
            Some(name) => Some(name),
        };
        entity.push((kind.to_owned(), name.map(str::to_owned)));
    }
    if entity.is_empty() {
        return Err(item.invalid("it needs a user, a client_id, an ip or a topic"));
    }
    entity.sort();
    Ok((entity, item.required("limits", limits)?))
}

fn limits(map: &Node<'_>) -> Result<Values, Failure> {
    map.check_keys(&quota::KEYS)?;
    let limits = map.values()?;
    let is_rate = |text: &str| text.parse::<f64>().is_ok_and(|rate| rate.is_finite() && rate > 0.0);
    match limits.iter().find(|(_, limit)| !limit.as_deref().is_none_or(is_rate)) {
        Some((key, _)) => Err(map.invalid(format!("{key} must be a number above 0"))),
        None => Ok(limits),
    }
}
