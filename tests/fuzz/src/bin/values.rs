//! Decodes and encodes a value with a schema. After the schema, the input has one value as JSON,
//! and then bytes that modify its encoding.
//!
//! What `topic produce` encodes, `topic consume` must decode.
#![no_main]

use sapwood_fuzz::{take_section, take_source};
use schemas::Schema;
use serde_json::Value;

sapwood_fuzz::target!(check);

fn check(mut input: &[u8]) -> Option<()> {
    let schema = Schema::parse(&take_source(&mut input)?).ok()?;
    let mut payload = Vec::new();
    if let Ok(value) = serde_json::from_slice(take_section(&mut input)) {
        payload = encode(&schema, &value).unwrap_or_default();
    }

    // Mutating a valid encoding covers more of the decoder than random bytes do.
    if payload.len() < input.len() {
        payload.resize(input.len(), 0);
    }
    for (byte, change) in payload.iter_mut().zip(input) {
        *byte ^= change;
    }
    let value = schema.decode(&payload).ok()?;
    encode(&schema, &value)?;
    Some(())
}

/// Returns the encoding of a value, if the schema allows the value.
fn encode(schema: &Schema, value: &Value) -> Option<Vec<u8>> {
    let payload = schema.encode(value, None).ok()?;
    if let Err(reason) = schema.decode(&payload) {
        panic!("{value} is encoded, but not decoded: {reason}");
    }
    Some(payload)
}
