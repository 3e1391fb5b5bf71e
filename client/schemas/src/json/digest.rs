//! The digest of a subschema, by which the comparison finds equal branches.

use std::hash::{BuildHasher, Hash, Hasher, RandomState};
use std::mem;
use std::sync::LazyLock;

use serde_json::Value;

/// The key is random, so that an attacker cannot craft two subschemas with the same digest.
static KEY: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// Hashes the text of a subschema, whatever the order of its keys. The result is valid only in this
/// process.
pub(super) fn of(subschema: &Value) -> u64 {
    let mut hasher = KEY.build_hasher();
    write(subschema, &mut hasher);
    hasher.finish()
}

/// The hash of `Value` itself confuses numbers that have the same bits, such as -1 and `u64::MAX`.
fn write(value: &Value, hasher: &mut impl Hasher) {
    mem::discriminant(value).hash(hasher);
    match value {
        Value::Number(number) => number.to_string().hash(hasher),
        Value::Array(items) => {
            items.len().hash(hasher);
            for item in items.iter() {
                write(item, hasher);
            }
        }
        Value::Object(entries) => {
            let mut entries: Vec<_> = entries.iter().collect();
            entries.sort_by_key(|(key, _)| *key);
            entries.len().hash(hasher);
            for (key, value) in entries {
                key.hash(hasher);
                write(value, hasher);
            }
        }
        Value::Null | Value::Bool(_) | Value::String(_) => value.hash(hasher),
    }
}
