//! Events: the JSON lines that Kafka's system tests read to track a verifiable client.

use cli::kafka_scripts::Screen;
use serde_json::{Value, json};

use crate::clock;

/// Prints an event: the time, the name, and its fields.
pub(super) fn print(screen: &mut Screen, name: &str, fields: Value) {
    let mut event = json!({"timestamp": clock::wall_ms(), "name": name});
    if let (Some(event), Value::Object(fields)) = (event.as_object_mut(), fields) {
        event.extend(fields);
    }
    screen.line(event);
    screen.flush();
}

/// Returns the class of an exception in the format that events use.
pub(super) fn class(thrown: &cli::kafka_scripts::Thrown) -> String {
    format!("class {}", thrown.class())
}
