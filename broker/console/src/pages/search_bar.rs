//! The form of a search for records: one bar, with two menus that open without JavaScript.

use maud::{Html, html};

use super::context::PageContext;
use super::times;
use crate::submissions::Fields;

const FORMATS: [(&str, &str); 5] = [
    ("", "Automatic"),
    ("text", "Text"),
    ("json", "Indented JSON"),
    ("hex", "Hexadecimal"),
    ("avro", "Avro"),
];

/// The time ranges that take one click, each with its beginning.
const PRESETS: [(&str, &str); 8] = [
    ("-5m", "Last 5 minutes"),
    ("-15m", "Last 15 minutes"),
    ("-1h", "Last hour"),
    ("-6h", "Last 6 hours"),
    ("-24h", "Last 24 hours"),
    ("-7d", "Last 7 days"),
    ("-30d", "Last 30 days"),
    ("", "All time"),
];

/// The fields in the menu of options that add or hide records.
const SELECTING_OPTIONS: [&str; 4] = ["topics", "key", "partition", "offset"];

pub(super) fn form(context: &PageContext, topic: &str) -> Html {
    let fields = &context.fields;
    let text_box = |name: &str, label: &str, hint: &str| {
        html! { input name=(name) value=(fields.text(name)) aria-label=(label) placeholder=(hint) autocomplete="off" spellcheck="false"; }
    };
    let selecting = SELECTING_OPTIONS.iter().filter(|name| fields.get(name).is_some()).count();
    html! {
        form.search method="get" action={ "/topics/" (topic) "/records" } role="search" {
            // The Enter key presses the first button, which must not be a preset.
            button hidden {}
            (text_box("value", "Value contains", "Search for text"))
            (text_box("where", "Fields and headers match", "Filter: level=error status=500,503"))
            details.menu name="menu" { summary { span { (range_label(fields)) } } (time_range(context)) }
            details.menu name="menu" {
                summary { "Options" @if selecting > 0 { span.badge.planned { (selecting) } } }
                (options(context))
            }
            button.primary { "Search" }
        }
    }
}

fn range_label(fields: &Fields) -> Html {
    let preset = PRESETS.iter().find(|(since, _)| *since == fields.text("from"));
    let shown = |typed: &str, format: &str| match times::absolute(typed) {
        Some(at) => times::element(at, format),
        None => html! { (typed) },
    };
    let with_zone = |typed: &str| shown(typed, "%F %T\u{a0}UTC");
    match (fields.get("from"), fields.get("to"), preset) {
        (_, None, Some((_, label))) => html! { (label) },
        (Some(from), Some(to), _) => html! { (shown(from, "%F %T")) " to " (with_zone(to)) },
        (None, Some(to), _) => html! { "Before " (with_zone(to)) },
        (from, None, None) => html! { "Since " (with_zone(from.unwrap_or_default())) },
    }
}

fn time_range(context: &PageContext) -> Html {
    html! {
        div.fields {
            div.presets.whole { @for (since, label) in PRESETS { button name="since" value=(since) { (label) } } }
            (context.time_or_age("From", "from", "2026-01-31T14:30 or -2h"))
            (context.time_or_age("To", "to", "now"))
            button { "Apply" }
        }
    }
}

fn options(context: &PageContext) -> Html {
    html! {
        div.fields {
            (context.input("Also search these topics", "topics", "web-logs, db-logs"))
            (context.input("Key contains", "key", ""))
            (context.input("Columns", "columns", "message, host.name"))
            (context.number("Partition", "partition", 0, "all"))
            (context.number("Start at offset", "offset", 0, ""))
            (context.number("Records on a page", "limit", 1, "50"))
            (context.select("Order", "order", &[("", "Newest first"), ("oldest", "Oldest first")]))
            (format_fields(context, "Show values as"))
            p.whole.quiet {
                "A filter has words, " code { "\"phrases\"" } " and conditions, in any case: " code { "level=error" } " is the whole value, "
                code { "message:refused" } " a word in it, and " code { "message~fuse" } " any part. There are also " code { "!= !~ > >= < <=" }
                ", lists such as " code { "status=500,503" } ", the wildcard " code { "*" } ", " code { "AND OR NOT" } " and parentheses. "
                "A JSON field is named by its path, such as " code { "log.level" } ", or by its last part, and a header as " code { "header:trace-id" }
                ". The column " code { "-" } " shows whole values."
                " Open and aborted transactions are hidden."
            }
        }
    }
}

/// Renders the fields that choose the format of values.
pub(super) fn format_fields(context: &PageContext, label: &str) -> Html {
    let schema = "Avro writer schema. Container files and registered schemas need none.";
    html! {
        (context.select(label, "format", &FORMATS))
        (context.lines(schema, "schema", 3, r#"{"type": "record", "name": …}"#))
    }
}
