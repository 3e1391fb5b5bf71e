//! `/topics/{topic}/settings` and `/settings`: the configuration of a topic or broker, and a form
//! that changes a key.

use std::collections::BTreeMap;

use axum::extract::Path;
use axum::response::Redirect;
use client::Error;
use client::admin::{ConfigChange, ConfigEntry, ConfigSource, Resource};
use client::cluster::Topic;
use config::catalogue::{self, KeyInfo, Owner};
use config::{Class, Update};
use futures::future::join;
use maud::{Html, html};
use protocol::acl::{Operation, ResourceType};
use protocol::ids::NodeId;

use super::context::{PageContext, PageError};
use super::controls::{Permission, on_cluster, tabs};
use super::form::{Done, Form};
use super::layout::{layout, percent_encode, scrolling_table};
use super::topic::{heading, sizes};
use super::{numbers, words};
use crate::auth::Mode;
use crate::consumers;
use crate::query::{ClusterQuery, sentence};
use crate::submissions::Fields;

/// The number of groups that the form for deleting a topic names.
const GROUPS_NAMED: usize = 10;

/// The page of one resource's settings.
struct SettingsPage<'a> {
    context: &'a PageContext,
    /// The path of the page and of its form.
    path: String,
    owner: Owner,
    /// The source of the values that are set on this resource.
    source: ConfigSource,
    needs: Permission<'a>,
}

/// A setting with its documentation.
type Line<'a> = (&'a ConfigEntry, Option<&'a KeyInfo>);

pub(super) async fn of_topic(
    Path(name): Path<String>,
    context: PageContext,
) -> Result<Html, PageError> {
    let cluster_query = context.begin_query().await?;
    let topic = cluster_query.topic(&name).await?;
    let resource = Resource::Topic(name.clone());
    let entries = cluster_query.call(cluster_query.admin.describe_configs_with_synonyms(&resource));
    let (entries, warning) =
        Box::pin(join(entries, deletion_warning(&context, &cluster_query, &topic))).await;
    let settings_page = SettingsPage {
        context: &context,
        path: format!("/topics/{name}/settings"),
        owner: Owner::Topic,
        source: ConfigSource::Topic,
        needs: (Operation::AlterConfigs, ResourceType::Topic, &name),
    };
    let needs = (Operation::Delete, ResourceType::Topic, name.as_str());
    let content = html! {
        (heading(&name, "Settings"))
        (settings_page.render(entries))
        (context.deletion(&format!("/topics/{name}/delete"), needs, &warning))
    };
    Ok(layout(&name, "/topics", &content))
}

/// Names the cluster, the size and the groups that deleting `topic` affects, and says whether it
/// can be undone.
async fn deletion_warning(
    context: &PageContext,
    cluster_query: &ClusterQuery,
    topic: &Topic,
) -> String {
    let all: Vec<_> = topic.topic_partitions().collect();
    let may_see = |group: &str| context.may(Operation::Describe, ResourceType::Group, group);
    let (sizes, groups) = join(
        sizes(cluster_query, &all),
        consumers::groups(cluster_query, Some(&topic.name), may_see),
    )
    .await;
    let size = if sizes.len() == all.len() {
        numbers::bytes(sizes.values().sum::<i64>() as f64)
    } else {
        "an unknown size".into()
    };
    let mut names: Vec<_> = groups.iter().map(|group| group.description.group.clone()).collect();
    if names.len() > GROUPS_NAMED {
        names.splice(GROUPS_NAMED.., [format!("{} more", names.len() - GROUPS_NAMED)]);
    }
    let offsets = if names.is_empty() { "its groups".into() } else { words::list(names, "and") };
    let delay = context.broker.config().topics.topic_delete_delay_ms;
    let undo = if delay > 0 {
        format!(
            "An administrator can undelete it for {}, unless a disk needs the space.",
            numbers::milliseconds(delay)
        )
    } else {
        "This cannot be undone.".into()
    };
    format!(
        "The topic has {size}. It is deleted on all brokers of cluster {}, with the offsets of {offsets}. {undo}",
        context.broker.cluster_id()
    )
}

pub(super) async fn of_broker(context: PageContext) -> Result<Html, PageError> {
    let cluster_query = context.begin_query().await?;
    let id = broker(&context.fields)?;
    let image = context.broker.image();
    let here = context.broker.node_id();
    let example = image.brokers().active().map(|one| one.id).min_by_key(|id| *id != here);
    let entries = match id {
        Some(_) => describe(&cluster_query, id).await,
        None => {
            let (set, own) =
                Box::pin(join(describe(&cluster_query, None), describe(&cluster_query, example)))
                    .await;
            set.map(|set| with_unset(set, &own.unwrap_or_default()))
        }
    };
    let settings_page = SettingsPage {
        context: &context,
        path: "/settings".into(),
        owner: Owner::Broker,
        source: if id.is_some() { ConfigSource::Broker } else { ConfigSource::AllBrokers },
        needs: on_cluster(Operation::AlterConfigs),
    };
    let label = |id: Option<NodeId>| id.map_or("All brokers".into(), |id| format!("Broker {id}"));
    let ids = [None].into_iter().chain(image.brokers().iter().map(|broker| Some(broker.id)));
    let pages: Vec<_> = ids.map(|id| (broker_page(id), label(id))).collect();
    let content = html! {
        h1 { "Broker settings" }
        (tabs(&pages, &label(id)))
        @if let (None, Some(example)) = (id, example) {
            p.quiet { "These keys can be changed for all brokers at once. Until then, they show the values of broker " (example) "." }
        }
        (settings_page.render(entries))
    };
    Ok(layout("Broker settings", "/settings", &content))
}

/// Returns the broker that the fields name; `None` stands for all brokers.
fn broker(fields: &Fields) -> Result<Option<NodeId>, Error> {
    Ok(fields.number("broker")?.map(NodeId))
}

fn broker_page(id: Option<NodeId>) -> String {
    id.map_or("/settings".into(), |id| format!("/settings?broker={id}"))
}

async fn describe(
    cluster_query: &ClusterQuery,
    id: Option<NodeId>,
) -> Result<Vec<ConfigEntry>, Error> {
    cluster_query
        .call(cluster_query.admin.describe_configs_with_synonyms(&Resource::Broker(id)))
        .await
}

/// Adds the keys that can be set for all brokers but are not, as one broker has them.
/// DescribeConfigs returns only those that are set.
fn with_unset(mut entries: Vec<ConfigEntry>, example: &[ConfigEntry]) -> Vec<ConfigEntry> {
    let definitions =
        catalogue::keys().filter(|info| info.owner == Owner::Broker).map(|info| info.definition);
    for definition in definitions.filter(|definition| {
        definition.update == Update::ClusterWide && definition.class == Class::Supported
    }) {
        if entries.iter().all(|entry| entry.name != definition.key) {
            let known = example.iter().find(|entry| entry.name == definition.key).cloned();
            entries.push(known.unwrap_or_else(|| ConfigEntry {
                name: definition.key.into(),
                value: None,
                source: ConfigSource::Unknown,
                read_only: false,
                sensitive: false,
                documentation: None,
                synonyms: Vec::new(),
            }));
        }
    }
    entries
}

impl SettingsPage<'_> {
    fn render(&self, entries: Result<Vec<ConfigEntry>, Error>) -> Html {
        let mut entries = match entries {
            Ok(entries) => entries,
            Err(error) => return html! { p.message.partial { (sentence(&error)) } },
        };
        let fields = &self.context.fields;
        let editor = entries.iter().find(|entry| entry.name == fields.text("key"));
        let editor = editor.map(|entry| self.editor(entry));
        entries.retain(|entry| entry.name.contains(fields.text("q").trim()));
        let infos = catalogue::keys().filter(|info| info.owner == self.owner);
        let infos: BTreeMap<_, _> = infos.map(|info| (info.definition.key, info)).collect();
        let mut lines: Vec<Line<'_>> =
            entries.iter().map(|entry| (entry, infos.get(&*entry.name))).collect();
        lines.sort_by_key(|line| {
            (section(line), line.0.source != self.source, line.0.name.as_str())
        });
        html! {
            @if let Some(editor) = editor { (editor) }
            form.filter method="get" action=(self.path) role="search" {
                input type="search" name="q" value=(fields.text("q")) placeholder="Part of a key" aria-label="Part of a key";
                (self.broker_field())
                button { "Filter" }
            }
            (self.table(&lines))
        }
    }

    fn broker_field(&self) -> Html {
        html! { @if let Some(id) = self.context.fields.get("broker") { input type="hidden" name="broker" value=(id); } }
    }

    fn table(&self, lines: &[Line<'_>]) -> Html {
        let broker =
            self.context.fields.get("broker").map(|id| format!("&broker={}", percent_encode(id)));
        let (operation, resource, name) = self.needs;
        let can_change =
            self.context.mode == Mode::ReadWrite && self.context.may(operation, resource, name);
        let head = html! {
            th scope="col" { "Key" }
            th scope="col" { "Value" }
            th.wide scope="col" { "Source" }
            th scope="col" { "Details" }
        };
        let body = html! {
            @for (at, line) in lines.iter().enumerate() {
                @let (entry, info) = line;
                @if at == 0 || section(&lines[at - 1]) != section(line) {
                    tr { th colspan="4" scope="colgroup" { (section(line).unwrap_or("Explicitly set")) } }
                }
                tr {
                    td.name.setting title=[info.map(|info| info.definition.doc.trim())] { code { (entry.name) } }
                    td.name.setting { (value(entry, *info)) }
                    td.wide {
                        @if entry.source != ConfigSource::Unknown { span.state.good[entry.source == self.source] { (entry.source) } }
                    }
                    td {
                        a href={ (self.path) "?key=" (percent_encode(&entry.name)) (broker.as_deref().unwrap_or_default()) } {
                            @if can_change && !entry.read_only { "Change" } @else { "Explain" }
                        }
                    }
                }
            }
        };
        scrolling_table("Settings", &head, &body)
    }

    /// Renders the description of a key, and the form that changes it.
    fn editor(&self, entry: &ConfigEntry) -> Html {
        let info = catalogue::find(&entry.name).into_iter().find(|info| info.owner == self.owner);
        let typed = self.context.has_failed.then(|| self.context.fields.text("value"));
        let controls = html! {
            input type="hidden" name="key" value=(entry.name);
            (self.broker_field())
            label {
                span { "Value" @if let Some(unit) = info.and_then(|info| info.unit()) { ", in " (unit) } }
                input name="value" type=(if entry.sensitive { "password" } else { "text" }) autocomplete="off"
                    value=[typed.or(entry.value.as_deref()).filter(|_| !entry.sensitive)];
            }
            button.primary { "Save" }
            @if entry.source == self.source { button name="reset" value="1" { "Reset to the default" } }
        };
        html! {
            section.panel {
                h2 { code { (entry.name) } }
                @if let Some(info) = info {
                    // Code spans are the only Markdown that is worth rendering here.
                    p { @for (at, part) in info.definition.doc.split('`').enumerate() { @if at % 2 == 1 { code { (part) } } @else { (part) } } }
                    @if let Class::NoEffect(reason) = info.definition.class { p.bad { "This key has no effect. " (reason) } }
                }
                @if entry.read_only {
                    p.quiet { "To change this key, edit the broker's configuration file and restart the broker." }
                } @else {
                    (self.context.form(&self.path, Some(self.needs), &controls))
                }
            }
        }
    }
}

/// Returns the heading above a key that has its default value; `None` if the key is set.
fn section((entry, info): &Line<'_>) -> Option<&'static str> {
    let section = info.filter(|info| info.owner == Owner::Broker).map(|info| info.section);
    let is_default = matches!(entry.source, ConfigSource::Default | ConfigSource::Unknown);
    is_default.then(|| section.unwrap_or("Defaults"))
}

fn value(entry: &ConfigEntry, info: Option<&KeyInfo>) -> Html {
    let readable = |value: &str| numbers::setting(&entry.name, value.parse().ok()?, info?.unit());
    html! {
        @match entry.value.as_deref() {
            _ if entry.sensitive => i.quiet { "secret" },
            None => i.quiet { "not set" },
            Some("") => i.quiet { "empty" },
            Some(value) => { code { (value) } @if let Some(readable) = readable(value) { " " span.readable { (readable) } } }
        }
    }
}

pub(super) async fn change_topic(Path(name): Path<String>, form: Form) -> Redirect {
    let page = format!("/topics/{}/settings", percent_encode(&name));
    form.finish(&page, change(&form, Resource::Topic(name), &page)).await
}

pub(super) async fn change_broker(form: Form) -> Result<Redirect, PageError> {
    let id = broker(&form.fields)?;
    let page = broker_page(id);
    Ok(form.finish(&page, change(&form, Resource::Broker(id), &page)).await)
}

async fn change(form: &Form, resource: Resource, page: &str) -> Result<Done, Error> {
    let key = form.fields.text("key");
    let (verb, change) = match form.fields.get("reset") {
        Some(_) => ("Reset", ConfigChange::Delete),
        None => (
            "Changed",
            ConfigChange::Set(client::quantity::without_unit(key, form.fields.text("value"))),
        ),
    };
    form.admin.alter_configs(&resource, &[(key.to_owned(), change)], false).await?;
    Ok(Done { message: format!("{verb} {key} of {resource}."), next: page.to_owned() })
}
