//! `/topics/{topic}/send`: a form that writes a record.

use axum::extract::Path;
use axum::response::Redirect;
use bytes::Bytes;
use client::Error;
use client::producer::{Producer, ProducerOptions, Record};
use maud::{Html, html};
use protocol::acl::{Operation, ResourceType};
use protocol::ids::{PartitionIndex, TopicName};

use super::context::{PageContext, PageError};
use super::form::{Done, Form};
use super::layout::{layout, percent_encode};
use super::topic::heading;
use crate::query::require_topic;
use crate::sessions::CHANGE_TIME;
use crate::submissions::Fields;

pub(super) async fn page(
    Path(name): Path<String>,
    context: PageContext,
) -> Result<Html, PageError> {
    context.begin_query().await?.topic(&name).await?;
    let kinds = [
        ("text", "Text"),
        ("json", "JSON, checked"),
        ("hex", "Hexadecimal"),
        ("null", "Null (a tombstone)"),
    ];
    let controls = html! {
        (context.input("Key", "key", "null"))
        (context.number("Partition", "partition", 0, "by key"))
        (context.select("Value format", "format", &kinds))
        (context.lines("Value", "value", 8, ""))
        (context.lines("Headers, one on each line (optional)", "headers", 2, "source=console"))
        button.primary { "Send record" }
    };
    let needs = (Operation::Write, ResourceType::Topic, name.as_str());
    let content = html! {
        (heading(&name, "Send"))
        div.panel { (context.form(&format!("/topics/{name}/send"), Some(needs), &controls)) }
    };
    Ok(layout(&name, "/topics", &content))
}

pub(super) async fn send(Path(name): Path<String>, form: Form) -> Redirect {
    let change = async {
        let topic = require_topic(form.admin.cluster(), &name).await?;
        let record = record(&topic.name, &form.fields)?;
        // The producer gives up before the form does, so that the user learns why.
        let options = ProducerOptions {
            create_topics: false,
            delivery_timeout: CHANGE_TIME / 2,
            ack_timeout: CHANGE_TIME / 2,
            ..ProducerOptions::default()
        };
        let written = Producer::new(form.admin.cluster().clone(), options)?.write(record).await?;
        let index = written.partition.partition;
        let offset =
            written.offset.map(|offset| format!(" at offset {offset}")).unwrap_or_default();
        let message = format!("Wrote the record to partition {index}{offset}.");
        Ok(Done { message, next: format!("/topics/{name}/records") })
    };
    form.finish(&format!("/topics/{}/send", percent_encode(&name)), change).await
}

fn record(topic: &TopicName, fields: &Fields) -> Result<Record, Error> {
    let key = fields.text("key");
    let text = fields.text("value");
    let value = match fields.text("format") {
        "null" => None,
        "hex" => Some(from_hex(text)?),
        "json" => {
            let checked = serde_json::from_str::<serde::de::IgnoredAny>(text);
            checked.map_err(|error| Error::Invalid(format!("the value is not JSON: {error}")))?;
            Some(text.into())
        }
        _ => Some(text.into()),
    };
    let record = Record {
        partition: fields.number("partition")?.map(PartitionIndex),
        key: (!key.is_empty()).then(|| key.to_owned().into()),
        value: value.map(Bytes::from),
        ..Record::tombstone(topic.clone())
    };
    let headers = fields.pairs("headers")?.into_iter();
    Ok(headers.fold(record, |record, (key, value)| record.header(key, value)))
}

fn from_hex(text: &str) -> Result<Vec<u8>, Error> {
    let digits = text.trim().trim_start_matches("0x").chars().filter(|c| !c.is_whitespace());
    let digits: Option<Vec<u32>> = digits.map(|digit| digit.to_digit(16)).collect();
    let digits = digits.filter(|digits| digits.len().is_multiple_of(2));
    let reason = "the value must consist of pairs of hexadecimal digits, such as 00 ff 1a";
    let digits = digits.ok_or(Error::Invalid(reason.into()))?;
    Ok(digits.chunks(2).map(|pair| (pair[0] * 16 + pair[1]) as u8).collect())
}
