//! The metrics of links. A broker without links reports none of them.

use std::collections::BTreeMap;

use protocol::link::{LinkDescription, LinkState};

use super::describe;
use crate::Broker;
use crate::telemetry::Page;
use crate::telemetry::rows::{
    LINK_COPY_BACK_LAG, LINK_LAG, LINK_PROBLEMS, LINK_STOPPED_TOPICS, LINK_TOPICS,
};

/// Adds the metrics of all links.
pub fn observe(broker: &Broker, page: &mut Page) {
    for link in describe::here(broker, None).unwrap_or_default() {
        if let Ok(source) = broker.link_source(&link.spec.name) {
            source.metrics.report(&link.spec.name, page);
        }
        states(&link, page);
        lags(&link, page);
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

fn lags(link: &LinkDescription, page: &mut Page) {
    let name = link.spec.name.as_str();
    for topic in &link.topics {
        for partition in &topic.partitions {
            let (row, lag) = if topic.state.is_copy() {
                (&LINK_LAG, partition.lag())
            } else {
                let end = partition.source_high_watermark;
                let lag = end.map(|end| partition.high_watermark.saturating_sub(end).max(0));
                (&LINK_COPY_BACK_LAG, lag)
            };
            if let Some(lag) = lag {
                page.sample(row, &[name, &topic.name, &partition.index.to_string()], lag as f64);
            }
        }
    }
}
