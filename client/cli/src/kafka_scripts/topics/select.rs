//! Selecting the topics that the command line specifies.

use client::cluster::TopicSelection;
use protocol::ids::TopicName;
use regex::Regex;

use super::options::{EXCLUDE_INTERNAL, IF_EXISTS, TOPIC};
use crate::kafka_scripts::lazy_admin::LazyAdmin;
use crate::kafka_scripts::{JavaException, Output, Parsed};

/// The topics that always count as internal, even if the broker does not mark them as such.
const INTERNAL: &[&str] = &["__consumer_offsets", "__transaction_state", "__share_group_state"];

/// Returns the existing topics that match `--topic`, sorted by name.
pub(super) async fn topics(
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<Vec<TopicName>, JavaException> {
    let filter = parsed.value(TOPIC)?;
    client.reach("listTopics", output).await?;
    let view = client.admin.cluster().refresh(TopicSelection::All).await?;
    let exclude = parsed.has(EXCLUDE_INTERNAL);
    let filter = filter.as_deref().map(include_list).transpose()?;
    let wanted = |name: &str, internal: bool| {
        !(exclude && (internal || INTERNAL.contains(&name)))
            && filter.as_ref().is_none_or(|filter| filter.is_match(name))
    };
    let topics = view.topics.values().filter(|topic| wanted(&topic.name, topic.internal));
    Ok(topics.map(|topic| topic.name.clone()).collect())
}

/// Throws an exception if no topic matches `--topic`, unless `--if-exists` is given.
pub(super) fn ensure_found(parsed: &Parsed, found: &[TopicName]) -> Result<(), JavaException> {
    match parsed.value(TOPIC)? {
        Some(topic) if !topic.is_empty() && found.is_empty() && !parsed.has(IF_EXISTS) => Err(
            JavaException::illegal_argument(format!("Topic '{topic}' does not exist as expected")),
        ),
        _ => Ok(()),
    }
}

/// Converts a list of names or patterns to one regular expression, which must match the whole name.
pub(in crate::kafka_scripts) fn include_list(text: &str) -> Result<Regex, JavaException> {
    let plain = text.trim().replace(',', "|").replace(' ', "");
    let plain = plain.trim_matches(['"', '\'']);
    client::pattern::trusted(plain)
        .map_err(|_| JavaException::runtime(format!("{plain} is an invalid regex.")))
}
