//! The formatting of names and numbers in findings. Clients choose most names, so no name may
//! control a terminal, forge a command, or fill the screen.

use protocol::extension::ClientName;

use crate::untrusted::{is_plain_word, printable};
use crate::wording::{grouped, shortened};

/// The length after which a name is truncated, in bytes. A topic's name always fits.
const NAME_BYTES_MAX: usize = 249;

/// Returns a name for a sentence. It is always in quotes, because any word can be a name.
pub(super) fn name(text: &str) -> String {
    quoted(&phrase(text))
}

/// Encloses printable text in quotes, which the text itself cannot close.
pub(super) fn quoted(text: &str) -> String {
    // A backslash must not cancel the escape of a quote. Those of control characters stay single.
    let text = text.replace('\\', r"\\").replace(r"\\u", r"\u");
    format!("\"{}\"", text.replace('"', "\\\""))
}

/// Returns text from a client or a broker for a sentence, in which backticks would enclose a
/// command.
pub(super) fn phrase(text: &str) -> String {
    printable(&text[..text.floor_char_boundary(NAME_BYTES_MAX)]).replace('`', "'")
}

/// Returns a name for a command. A name that a shell or the command would interpret is replaced by
/// the placeholder.
pub(super) fn argument<'a>(name: &'a str, placeholder: &'a str) -> &'a str {
    let is_safe = is_plain_word(name) && !name.starts_with('-') && name.len() <= NAME_BYTES_MAX;
    if is_safe { name } else { placeholder }
}

/// Returns `topic "logs"`, or `a topic` if the name is unknown or hidden.
pub(super) fn resource(noun: &str, text: &str) -> String {
    if text.is_empty() { format!("a {noun}") } else { format!("{noun} {}", name(text)) }
}

pub(super) fn user(client: &ClientName) -> &str {
    client.principal.strip_prefix("User:").unwrap_or(&client.principal)
}

/// Returns `"logstash" at 10.0.0.7 (user "shipper")`, without the parts that are unknown.
pub(super) fn client(client: &ClientName) -> String {
    client_with(client, name)
}

/// Like [`client`], but without quotes, for the subject of a problem.
pub(super) fn client_subject(client: &ClientName) -> String {
    client_with(client, phrase)
}

fn client_with(client: &ClientName, name: fn(&str) -> String) -> String {
    let origin = match client.client_id.as_str() {
        "" => phrase(&client.address),
        id => format!("{} at {}", name(id), phrase(&client.address)),
    };
    match user(client) {
        "" | "ANONYMOUS" => origin,
        user => format!("{origin} (user {})", name(user)),
    }
}

/// Returns `"a" and "b"`, or `"a", "b", "c" and 7 more`.
pub(super) fn listed(names: &[&str]) -> String {
    let mut names = shortened(names.iter().copied().map(quoted).collect());
    let last = names.pop().unwrap_or_default();
    format!("{} and {}", names.join(", "), last.strip_prefix("and ").unwrap_or(&last))
}

pub(super) fn records(count: i64) -> String {
    format!("{} record{}", grouped(count.unsigned_abs()), if count == 1 { "" } else { "s" })
}

/// Returns `10/s`, in the shortest unit of time that has at least one record.
pub(super) fn rate(per_hour: i64) -> String {
    let per_hour = per_hour.max(0) as f64;
    let (count, unit) = match per_hour {
        3_600.0.. => (per_hour / 3_600.0, "s"),
        60.0.. => (per_hour / 60.0, "min"),
        _ => (per_hour, "h"),
    };
    if count < 9.95 {
        format!("{}/{unit}", (count * 10.0).round() / 10.0)
    } else {
        format!("{}/{unit}", grouped(count.round() as u64))
    }
}

/// Returns a duration in the largest unit of which it has at least two.
pub(super) fn duration(ms: i64) -> String {
    match ms / 1000 {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds @ 7_200..172_800 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}
