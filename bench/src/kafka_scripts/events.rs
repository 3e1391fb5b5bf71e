//! Events: the JSON lines that Kafka's system tests read to track a verifiable client.

use cli::kafka_scripts::Output;
use serde_json::{Value, json};

use crate::clock;

/// Prints an event: the time, the name, and its fields.
pub(super) fn print(output: &mut Output, name: &str, fields: Value) {
    let mut event = json!({"timestamp": clock::wall_ms(), "name": name});
    if let (Some(event), Value::Object(fields)) = (event.as_object_mut(), fields) {
        event.extend(fields);
    }
    output.line(event);
    output.flush();
}

/// Returns the class of an exception in the format that events use.
pub(super) fn class(exception: &cli::kafka_scripts::JavaException) -> String {
    format!("class {}", exception.class())
}
