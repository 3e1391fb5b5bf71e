//! The reason why a search has found nothing.

use client::filter::{Explanation, Filter};
use tokio::time::timeout_at;

use super::selection::Selection;
use super::times;
use crate::query::ClusterQuery;
use crate::submissions::Fields;

/// The fields of a query that make its filter.
const FILTER_FIELDS: [&str; 5] = ["key", "value", "where", "from", "to"];

/// Returns a sentence for [`times::sentence`]; `None` if the search has no filter, or if the
/// leaders are too slow.
pub(super) async fn reason(
    cluster_query: &ClusterQuery,
    selection: &Selection,
    fields: &Fields,
    filter: &Filter,
    explanation: &Explanation,
) -> Option<String> {
    if FILTER_FIELDS.iter().all(|name| fields.text(name).is_empty()) {
        return None;
    }
    let partitions = selection.partitions(fields).ok()?;
    let text = explanation.text(filter, cluster_query.cluster(), &partitions, times::in_words);
    let mut text = timeout_at(cluster_query.step_deadline(), text).await.ok()?;
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    if !text.ends_with('?') {
        text.push('.');
    }
    Some(text)
}
