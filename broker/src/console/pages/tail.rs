//! `/topics/{topic}/tail`: new records, as server-sent events.
//!
//! Each event contains the records appended since the previous event. If there are more than a person can read, some are skipped, and the
//! event says how many. Nothing is buffered for slow clients: the next read starts only after the previous event has been sent.
//! The id of an event holds the next offset of each partition, so that a browser that reconnects resumes where it left off.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures::stream::{self, Stream};
use protocol::ids::TopicName;
use serde::{Deserialize, Serialize};
use tokio::sync::OwnedSemaphorePermit;

use super::layout::{missing, starting};
use crate::console::newest::{self, DisplayRecord, Positions};
use crate::console::state::Console;
use crate::node::Broker;

/// The pause between reads.
const PAUSE: Duration = Duration::from_millis(500);
/// The maximum number of records in an event, unless the topic has more partitions than that.
const RECORDS: usize = 50;

struct Tail {
    broker: Arc<Broker>,
    topic: TopicName,
    positions: Positions,
    _permit: OwnedSemaphorePermit,
}

/// The query parameters.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Params {
    /// The offsets up to which the page has shown records.
    #[serde(default)]
    from: String,
}

#[derive(Serialize)]
struct Update {
    records: Vec<DisplayRecord>,
    passed_over: i64,
}

pub(super) async fn stream(
    State(console): State<Console>,
    Path(name): Path<String>,
    Query(params): Query<Params>,
    headers: HeaderMap,
) -> Response {
    let Some(broker) = console.broker() else { return starting() };
    let topics = broker.partitions.registry.topics();
    let Some(hosted) = topics.by_name(&name) else { return missing("topic", &name, "/topics") };
    let Ok(permit) = Arc::clone(&console.tails).try_acquire_owned() else {
        let message = "too many clients are following topics; try again later\n";
        return (StatusCode::SERVICE_UNAVAILABLE, message).into_response();
    };
    // A browser that reconnects sends the id of the last event.
    let last = headers.get("last-event-id").and_then(|id| id.to_str().ok());
    let mut positions = Positions::ends(hosted);
    positions.go_back(last.unwrap_or(&params.from));
    let (broker, topic) = (Arc::clone(broker), hosted.name.clone());
    let tail = Tail { broker, topic, positions, _permit: permit };
    Sse::new(events(tail)).keep_alive(KeepAlive::default()).into_response()
}

fn events(tail: Tail) -> impl Stream<Item = Result<Event, Infallible>> {
    stream::unfold(tail, |mut tail| async move {
        loop {
            tokio::time::sleep(PAUSE).await;
            // Reading may block on the disk.
            let read = move || {
                let Tail { broker, topic, positions, .. } = &mut tail;
                let (records, passed_over) = newest::since(broker, topic, positions, RECORDS);
                (tail, Update { records, passed_over })
            };
            let (back, update) = tokio::task::spawn_blocking(read).await.ok()?;
            tail = back;
            if !update.records.is_empty() {
                let event = Event::default().id(tail.positions.to_string());
                let event = event.json_data(update).ok()?;
                return Some((Ok(event), tail));
            }
        }
    })
}
