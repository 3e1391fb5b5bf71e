//! `/topics/{topic}/settings` and `/settings`: the configuration of a topic or broker, and a form that changes a key.

use axum::extract::Path;
use axum::response::Redirect;
use client::Error;
use client::admin::{ConfigChange, ConfigEntry, ConfigSource, Resource};
use maud::{Markup, html};
use protocol::acl::{Operation, ResourceType};
use protocol::ids::NodeId;

use super::controls::{Permission, on_cluster, tabs};
use super::form::{Done, Form};
use super::layout::{in_path, layout, scrolling_table};
use super::topic::heading;
use super::visit::{Refusal, Visit};
use crate::config::catalogue::{self, Owner};
use crate::config::{Class, Update};
use crate::console::guard::Mode;
use crate::console::inquiry::sentence;
use crate::console::submissions::Fields;

/// The page of one resource's settings.
struct Sheet<'a> {
    visit: &'a Visit,
    /// The path of the page and of its form.
    path: String,
    owner: Owner,
    /// The source of the values that are set on this resource.
    source: ConfigSource,
    needs: Permission<'a>,
}

pub(super) async fn of_topic(Path(name): Path<String>, visit: Visit) -> Result<Markup, Refusal> {
    let inquiry = visit.inquire().await?;
    inquiry.topic(&name).await?;
    let resource = Resource::Topic(name.clone());
    let entries = inquiry.ask(inquiry.admin.describe_configs_with_synonyms(&resource)).await;
    let sheet = Sheet {
        visit: &visit,
        path: format!("/topics/{name}/settings"),
        owner: Owner::Topic,
        source: ConfigSource::Topic,
        needs: (Operation::AlterConfigs, ResourceType::Topic, &name),
    };
    let needs = (Operation::Delete, ResourceType::Topic, name.as_str());
    let content = html! {
        (heading(&name, "Settings"))
        (sheet.render(entries))
        (visit.deletion(&format!("/topics/{name}/delete"), needs, "All records of the topic are deleted on all brokers."))
    };
    Ok(layout(&name, "/topics", &content))
}

pub(super) async fn of_broker(visit: Visit) -> Result<Markup, Refusal> {
    let (inquiry, id) = (visit.inquire().await?, broker(&visit.fields)?);
    let resource = Resource::Broker(id);
    let mut entries = inquiry.ask(inquiry.admin.describe_configs_with_synonyms(&resource)).await;
    if let (Ok(entries), None) = (&mut entries, id) {
        add_unset(entries);
    }
    let sheet = Sheet {
        visit: &visit,
        path: "/settings".into(),
        owner: Owner::Broker,
        source: if id.is_some() { ConfigSource::Broker } else { ConfigSource::AllBrokers },
        needs: on_cluster(Operation::AlterConfigs),
    };
    let label = |id: Option<NodeId>| id.map_or("All brokers".into(), |id| format!("Broker {id}"));
    let image = visit.broker.image();
    let ids = [None].into_iter().chain(image.brokers().iter().map(|broker| Some(broker.id)));
    let pages: Vec<_> = ids.map(|id| (broker_page(id), label(id))).collect();
    let content =
        html! { h1 { "Broker settings" } (tabs(&pages, &label(id))) (sheet.render(entries)) };
    Ok(layout("Broker settings", "/settings", &content))
}

/// Returns the broker that the fields name; `None` stands for all brokers.
fn broker(fields: &Fields) -> Result<Option<NodeId>, Error> {
    Ok(fields.number("broker")?.map(NodeId))
}

fn broker_page(id: Option<NodeId>) -> String {
    id.map_or("/settings".into(), |id| format!("/settings?broker={id}"))
}

/// Adds the keys that can be set for all brokers but are not. DescribeConfigs returns only those that are set.
fn add_unset(entries: &mut Vec<ConfigEntry>) {
    let rows = catalogue::pages().filter(|page| page.owner == Owner::Broker).map(|page| page.row);
    for row in rows.filter(|row| row.update == Update::ClusterWide && row.class == Class::Supported)
    {
        if entries.iter().all(|entry| entry.name != row.key) {
            entries.push(ConfigEntry {
                name: row.key.into(),
                value: None,
                source: ConfigSource::Unknown,
                read_only: false,
                sensitive: false,
                documentation: None,
                synonyms: Vec::new(),
            });
        }
    }
}

impl Sheet<'_> {
    fn render(&self, entries: Result<Vec<ConfigEntry>, Error>) -> Markup {
        let mut entries = match entries {
            Ok(entries) => entries,
            Err(error) => return html! { p.message.partial { (sentence(&error)) } },
        };
        let fields = &self.visit.fields;
        let editor = entries.iter().find(|entry| entry.name == fields.text("key"));
        let editor = editor.map(|entry| self.editor(entry));
        entries.retain(|entry| entry.name.contains(fields.text("q").trim()));
        let is_default = |source| matches!(source, ConfigSource::Default | ConfigSource::Unknown);
        entries.sort_by_cached_key(|one| {
            (one.source != self.source, is_default(one.source), one.name.clone())
        });
        html! {
            @if let Some(editor) = editor { (editor) }
            form.filter method="get" action=(self.path) role="search" {
                input type="search" name="q" value=(fields.text("q")) placeholder="Part of a key" aria-label="Part of a key";
                (self.broker_field())
                button { "Filter" }
            }
            (self.table(&entries))
        }
    }

    fn broker_field(&self) -> Markup {
        html! { @if let Some(id) = self.visit.fields.get("broker") { input type="hidden" name="broker" value=(id); } }
    }

    fn table(&self, entries: &[ConfigEntry]) -> Markup {
        let broker = self.visit.fields.get("broker").map(|id| format!("&broker={}", in_path(id)));
        let (operation, resource, name) = self.needs;
        let can_change =
            self.visit.mode == Mode::ReadWrite && self.visit.may(operation, resource, name);
        let head = html! {
            th scope="col" { "Key" }
            th scope="col" { "Value" }
            th.wide scope="col" { "Source" }
            th scope="col" { "Details" }
        };
        let body = html! {
            @for entry in entries {
                tr {
                    td.name.setting { code { (entry.name) } }
                    td.name.setting { (value(entry)) }
                    td.wide {
                        @if entry.source != ConfigSource::Unknown { span.state.good[entry.source == self.source] { (entry.source) } }
                    }
                    td {
                        a href={ (self.path) "?key=" (in_path(&entry.name)) (broker.as_deref().unwrap_or_default()) } {
                            @if can_change && !entry.read_only { "Change" } @else { "Explain" }
                        }
                    }
                }
            }
        };
        scrolling_table("Settings", &head, &body)
    }

    /// Renders the description of a key, and the form that changes it.
    fn editor(&self, entry: &ConfigEntry) -> Markup {
        let page = catalogue::find(&entry.name).into_iter().find(|page| page.owner == self.owner);
        let typed = self.visit.has_failed.then(|| self.visit.fields.text("value"));
        let controls = html! {
            input type="hidden" name="key" value=(entry.name);
            (self.broker_field())
            label {
                span { "Value" @if let Some(unit) = page.and_then(|page| page.unit()) { ", in " (unit) } }
                input name="value" type=(if entry.sensitive { "password" } else { "text" }) autocomplete="off"
                    value=[typed.or(entry.value.as_deref()).filter(|_| !entry.sensitive)];
            }
            button.primary { "Save" }
            @if entry.source == self.source { button name="reset" value="1" { "Reset to the default" } }
        };
        html! {
            section.panel {
                h2 { code { (entry.name) } }
                @if let Some(page) = page {
                    // Code spans are the only Markdown that is worth rendering here.
                    p { @for (at, part) in page.row.doc.split('`').enumerate() { @if at % 2 == 1 { code { (part) } } @else { (part) } } }
                    @if let Class::NoEffect(why) = page.row.class { p.bad { "This key has no effect. " (why) } }
                }
                @if entry.read_only {
                    p.quiet { "To change this key, edit the broker's configuration file and restart the broker." }
                } @else {
                    (self.visit.form(&self.path, Some(self.needs), &controls))
                }
            }
        }
    }
}

fn value(entry: &ConfigEntry) -> Markup {
    html! {
        @match entry.value.as_deref() {
            _ if entry.sensitive => i.quiet { "secret" },
            None => i.quiet { "not set" },
            Some("") => i.quiet { "empty" },
            Some(value) => code { (value) },
        }
    }
}

pub(super) async fn change_topic(Path(name): Path<String>, form: Form) -> Redirect {
    let page = format!("/topics/{}/settings", in_path(&name));
    form.finish(&page, change(&form, Resource::Topic(name), &page)).await
}

pub(super) async fn change_broker(form: Form) -> Result<Redirect, Refusal> {
    let id = broker(&form.fields)?;
    let page = broker_page(id);
    Ok(form.finish(&page, change(&form, Resource::Broker(id), &page)).await)
}

async fn change(form: &Form, resource: Resource, page: &str) -> Result<Done, Error> {
    let key = form.fields.text("key");
    let (verb, change) = match form.fields.get("reset") {
        Some(_) => ("Reset", ConfigChange::Delete),
        None => ("Changed", ConfigChange::Set(form.fields.text("value").to_owned())),
    };
    form.admin.alter_configs(&resource, &[(key.to_owned(), change)], false).await?;
    Ok(Done { message: format!("{verb} {key} of {resource}."), next: page.to_owned() })
}
