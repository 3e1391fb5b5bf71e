//! The tone of every state that a command shows.

use super::paint::{Tone, paint};

/// Returns the word for a state in its tone. `key` is the name of its field in JSON.
pub fn paint_state(key: &str, word: &str) -> String {
    tone_of(key, word).map_or_else(|| word.to_owned(), |tone| paint(tone, word))
}

/// Returns the tone of a field's text. The key decides too, so a topic named `stuck` has no colour.
pub(super) fn tone_of(key: &str, text: &str) -> Option<Tone> {
    let tone = match (key, text) {
        ("leader", "-") => Tone::Bad,
        (_, "-") | ("source", "default") => Tone::Dim,
        ("state", state) => return of_state(state),
        ("trend", "caught up" | "reading") => Tone::Good,
        ("trend", "stopped" | "stuck" | "rebalancing") => Tone::Bad,
        ("trend", _) => Tone::Warning,
        ("ok" | "passed" | "possible" | "current", "yes") => Tone::Good,
        ("ok" | "passed" | "possible", "no") | ("fenced", "yes") => Tone::Bad,
        ("passed", "forced") | ("cordoned" | "paused", "yes" | "partly") => Tone::Warning,
        ("controller", "yes") | ("role", "leader") => Tone::Bold,
        ("status", "ok") => Tone::Good,
        ("status" | "severity", "warning") | ("impact", "action") => Tone::Warning,
        ("status" | "severity", "error") | ("impact", "blocker") => Tone::Bad,
        ("permission", "ALLOW") | ("action", "create") => Tone::Good,
        ("permission", "DENY") | ("action", "delete") => Tone::Bad,
        ("action", "set" | "unset") => Tone::Warning,
        ("last_error" | "problem" | "offline_replicas", _) => Tone::Bad,
        (_, "0" | "0s") => return None,
        ("problems" | "deleted_unread" | "known_to_be_lost", _) => Tone::Bad,
        ("throttled_ms" | "blocked", _) => Tone::Warning,
        _ => return None,
    };
    Some(tone)
}

/// Returns the tone for the state of a group, a transaction, a link or a replica.
fn of_state(state: &str) -> Option<Tone> {
    let tone = match state {
        "Stable" | "Ongoing" | "CompleteCommit" => Tone::Good,
        "copying" | "switched" | "would lead" => Tone::Good,
        "PreparingRebalance" | "CompletingRebalance" | "Assigning" | "Reconciling" | "NotReady" => {
            Tone::Warning
        }
        "PrepareCommit" | "PrepareAbort" | "PrepareEpochFence" | "CompleteAbort" => Tone::Warning,
        "unknown" => Tone::Warning,
        "Dead" | "down" => Tone::Bad,
        "Empty" => Tone::Dim,
        _ => return None,
    };
    Some(tone)
}
