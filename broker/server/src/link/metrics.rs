//! The metrics of links. A broker without links reports none of them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use protocol::link::{LinkDescription, LinkState};

use super::LinkManager;
use super::describe;
use crate::telemetry::definitions::{LINK_LAG, LINK_PROBLEMS, LINK_STOPPED_TOPICS, LINK_TOPICS};
use crate::telemetry::{OTHERS, Page};

/// Adds the metrics of all links.
pub fn observe(manager: &LinkManager, page: &mut Page) {
    for link in describe::local_view(manager, None).unwrap_or_default() {
        if let Ok(source) = manager.source(&link.spec.name) {
            source.metrics.report(&link.spec.name, page);
        }
        states(&link, page);
        lags(&link, manager.node.config().telemetry.metrics_partitions_max, page);
    }
}

fn states(link: &LinkDescription, page: &mut Page) {
    let name = link.spec.name.as_str();
    let mut counts: BTreeMap<LinkState, u32> =
        LinkState::ALL.iter().map(|state| (*state, 0)).collect();
    for topic in &link.topics {
        *counts.entry(topic.state).or_default() += 1;
    }
    for (state, count) in counts {
        page.sample(&LINK_TOPICS, &[name, &state.to_string()], f64::from(count));
    }
    let stopped = link.topics.iter().filter(|topic| topic.stopped.is_some()).count();
    page.sample(&LINK_STOPPED_TOPICS, &[name], stopped as f64);
    let partitions = link.topics.iter().flat_map(|topic| &topic.partitions);
    let paused = partitions.filter(|partition| partition.problem.is_some()).count();
    page.sample(&LINK_PROBLEMS, &[name], (link.problems.len() + paused) as f64);
}

/// The lag of a partition, after its topic and its index.
type Lag<'a> = (&'a str, i32, i64);

fn lags(link: &LinkDescription, listed_max: usize, page: &mut Page) {
    let mut lags = Vec::new();
    for topic in link.topics.iter().filter(|topic| topic.state.is_copy()) {
        for partition in &topic.partitions {
            if let Some(lag) = partition.lag() {
                lags.push((topic.name.as_str(), partition.index, lag));
            }
        }
    }
    largest(&link.spec.name, &mut lags, listed_max, page);
}

/// Adds the largest lags, and the sum of the others.
fn largest(link: &str, lags: &mut [Lag<'_>], listed_max: usize, page: &mut Page) {
    lags.sort_by_key(|(.., lag)| Reverse(*lag));
    let (listed, omitted) = lags.split_at(listed_max.min(lags.len()));
    for &(topic, index, lag) in listed {
        page.sample(&LINK_LAG, &[link, topic, &index.to_string()], lag as f64);
    }
    if !omitted.is_empty() {
        page.sample(
            &LINK_LAG,
            &[link, OTHERS, OTHERS],
            omitted.iter().map(|(.., lag)| *lag as f64).sum(),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::telemetry::definitions::DROPPED_SERIES;

    #[test]
    fn beyond_the_limit_the_smaller_lags_are_summed() {
        let mut page = Page::new(&[]);
        largest("old", &mut [("a", 0, 1), ("a", 1, 9), ("b", 0, 2)], 1, &mut page);
        let text = page.finish(&DROPPED_SERIES);
        let lags = text.lines().filter_map(|line| line.strip_prefix("sapwood_link_lag_records"));
        let expected = [
            r#"{link="old",topic="a",partition="1"} 9"#,
            r#"{link="old",topic="(others)",partition="(others)"} 3"#,
        ];
        assert_eq!(Vec::from_iter(lags), expected);
    }
}
