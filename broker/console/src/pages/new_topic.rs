//! `/new-topic`: a form that creates a topic.

use axum::response::Redirect;
use client::Error;
use client::admin::NewTopic;
use maud::{Html, html};
use protocol::acl::{CLUSTER_NAME, Operation, ResourceType};
use protocol::replication::default_replication_factor;

use super::context::PageContext;
use super::form::{Done, Form};
use super::layout::{layout, percent_encode};
use super::widgets::title;

const POLICIES: [(&str, &str); 4] = [
    ("", "Default"),
    ("delete", "Delete"),
    ("compact", "Compact"),
    ("compact,delete", "Compact and delete"),
];

const RETENTIONS: [(&str, &str); 6] = [
    ("", "Default"),
    ("3600000", "1 hour"),
    ("86400000", "1 day"),
    ("604800000", "7 days"),
    ("2592000000", "30 days"),
    ("-1", "Unlimited"),
];

pub(super) async fn page(context: PageContext) -> Html {
    let config = context.broker.config();
    let may_see = context.may(Operation::DescribeConfigs, ResourceType::Cluster, CLUSTER_NAME);
    let default =
        |number: i32| if may_see { format!("default: {number}") } else { "default".into() };
    let of_cluster = default_replication_factor(context.broker.image().brokers().len());
    let replicas = config.topics.default_replication_factor.unwrap_or(of_cluster as i32);
    let controls = html! {
        (context.input("Name", "name", "letters, digits, . _ -"))
        (context.number("Partitions", "partitions", 1, &default(config.topics.num_partitions)))
        (context.number("Replication factor", "replicas", 1, &default(replicas)))
        (context.select("Cleanup policy", "cleanup.policy", &POLICIES))
        (context.select("Retention", "retention.ms", &RETENTIONS))
        (context.lines("Other settings, one on each line (optional)", "settings", 4, "max.message.bytes=4194304\nretention.bytes=1073741824"))
        button.primary { "Create topic" }
    };
    // The permission depends on the name, so only the broker can check it.
    let content = html! { (title("/topics", "Topics", "Create a topic")) div.panel { (context.form("/new-topic", None, &controls)) } };
    layout("Create a topic", "/topics", &content)
}

pub(super) async fn create(form: Form) -> Redirect {
    let name = form.fields.text("name").trim();
    let change = async {
        let mut configs = form.fields.pairs("settings")?;
        for key in ["cleanup.policy", "retention.ms"] {
            let Some(chosen) = form.fields.get(key) else { continue };
            if configs.iter().any(|(typed, _)| typed == key) {
                return Err(Error::Invalid(format!(
                    "{key} is set twice: remove it from the other settings"
                )));
            }
            configs.push((key.to_owned(), chosen.to_owned()));
        }
        for (key, value) in configs.iter_mut() {
            *value = client::quantity::without_unit(key, value);
        }
        let topic = NewTopic {
            partitions: form.fields.number("partitions")?,
            replicas: form.fields.number("replicas")?,
            configs,
            ..NewTopic::new(name)
        };
        for (_, created) in form.admin.create_topics(&[topic], false).await? {
            created?;
        }
        Ok(Done {
            message: format!("Created topic {name}."),
            next: format!("/topics/{}", percent_encode(name)),
        })
    };
    form.finish("/new-topic", change).await
}
