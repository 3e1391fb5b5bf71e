//! `/new-topic`: a form that creates a topic.

use axum::response::Redirect;
use client::admin::NewTopic;
use maud::{Markup, html};

use super::form::{Done, Form};
use super::layout::{in_path, layout};
use super::visit::Visit;

pub(super) async fn page(visit: Visit) -> Markup {
    let controls = html! {
        (visit.input("Name", "name", "letters, digits, . _ -"))
        (visit.number("Partitions", "partitions", 1, "default"))
        (visit.number("Replication factor", "replicas", 1, "default"))
        (visit.lines("Settings, one on each line (optional)", "settings", 4, "retention.ms=86400000\ncleanup.policy=compact"))
        button.primary { "Create topic" }
    };
    // The permission depends on the name, so only the broker can check it.
    let content =
        html! { h1 { "Create a topic" } div.panel { (visit.form("/new-topic", None, &controls)) } };
    layout("Create a topic", "/topics", &content)
}

pub(super) async fn create(form: Form) -> Redirect {
    let name = form.fields.text("name").trim();
    let change = async {
        let topic = NewTopic {
            partitions: form.fields.number("partitions")?,
            replicas: form.fields.number("replicas")?,
            configs: form.fields.pairs("settings")?,
            ..NewTopic::new(name)
        };
        for (_, created) in form.admin.create_topics(&[topic], false).await? {
            created?;
        }
        Ok(Done {
            message: format!("Created topic {name}."),
            next: format!("/topics/{}", in_path(name)),
        })
    };
    form.finish("/new-topic", change).await
}
