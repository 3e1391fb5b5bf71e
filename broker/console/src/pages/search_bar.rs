//! The form of a search for records: one bar, with two menus that open without JavaScript.

use maud::{Markup, html};

use super::context::PageContext;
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

/// The fields in the menu of options that hide records.
const NARROWING_OPTIONS: [&str; 3] = ["key", "partition", "offset"];

pub(super) fn form(context: &PageContext, topic: &str) -> Markup {
    let fields = &context.fields;
    let text_box = |name: &str, label: &str, hint: &str| {
        html! { input name=(name) value=(fields.text(name)) aria-label=(label) placeholder=(hint) autocomplete="off" spellcheck="false"; }
    };
    let narrowing = NARROWING_OPTIONS.iter().filter(|name| fields.get(name).is_some()).count();
    html! {
        form.search method="get" action={ "/topics/" (topic) "/records" } role="search" {
            // The Enter key presses the first button, which must not be a preset.
            button hidden {}
            (text_box("value", "Value contains", "Search for text"))
            (text_box("where", "Fields and headers match", "Filter: log.level=error status>=500"))
            details.menu name="menu" { summary { (range_label(fields)) } (times(context)) }
            details.menu name="menu" {
                summary { "Options" @if narrowing > 0 { span.badge.planned { (narrowing) } } }
                (options(context))
            }
            button.primary { "Search" }
        }
    }
}

fn range_label(fields: &Fields) -> String {
    let preset = PRESETS.iter().find(|(since, _)| *since == fields.text("from"));
    let readable = |time: &str| time.replacen('T', " ", 1);
    match (fields.get("from"), fields.get("to"), preset) {
        (_, None, Some((_, label))) => (*label).to_owned(),
        (Some(from), Some(to), _) => {
            let same_day =
                from.split_once('T').and_then(|(day, _)| to.strip_prefix(day)?.strip_prefix('T'));
            format!("{} to {}", readable(from), readable(same_day.unwrap_or(to)))
        }
        (None, Some(to), _) => format!("Before {}", readable(to)),
        (from, None, None) => format!("Since {}", readable(from.unwrap_or_default())),
    }
}

fn times(context: &PageContext) -> Markup {
    html! {
        div.fields {
            div.presets.whole { @for (since, label) in PRESETS { button name="since" value=(since) { (label) } } }
            (context.input("From (UTC)", "from", "2026-01-31T14:30 or -2h"))
            (context.input("To (UTC)", "to", "now"))
            button { "Apply" }
        }
    }
}

fn options(context: &PageContext) -> Markup {
    html! {
        div.fields {
            (context.input("Key contains", "key", ""))
            (context.input("Columns", "columns", "host.name, message"))
            (context.number("Partition", "partition", 0, "all"))
            (context.number("Start at offset", "offset", 0, ""))
            (context.number("Records on a page", "limit", 1, "50"))
            (context.select("Order", "order", &[("", "Newest first"), ("oldest", "Oldest first")]))
            (format_fields(context, "Show values as"))
            p.whole.quiet {
                "A filter compares with " code { "= != > >= < <=" } ", or looks for a part with " code { "~ !~" } ". A path such as " code { "host.name" }
                " names a JSON field, and " code { "header:trace-id" } " a header. The column " code { "-" } " shows whole values."
                " Open and aborted transactions are hidden."
            }
        }
    }
}

/// Renders the fields that choose the format of values.
pub(super) fn format_fields(context: &PageContext, label: &str) -> Markup {
    let schema = "Avro writer schema. Container files and registered schemas need none.";
    html! {
        (context.select(label, "format", &FORMATS))
        (context.lines(schema, "schema", 3, r#"{"type": "record", "name": …}"#))
    }
}
