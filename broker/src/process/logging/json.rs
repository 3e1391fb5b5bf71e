//! A log format for programs: one JSON object per line, in the Elastic Common Schema (ECS).
//!
//! Every line begins with `@timestamp` (RFC 3339, UTC), `log.level`, `message`, `ecs.version` and
//! `log.logger`. An event's own fields follow. Their names are chosen all over the code, and one
//! name may hold a number here and text there. Elasticsearch rejects an event with a field of
//! another type than its index has. So they all go where ECS keeps custom fields: into `labels`, as
//! strings.

use std::fmt::{self, Debug};

use serde_json::{Map, Value};
use server::telemetry::loggers::logger_name;
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

const ECS_VERSION: &str = "8.11.0";

/// The fields of events for which ECS has a string field, each with the name of that field.
const IN_ECS: [(&str, &str); 3] =
    [("message", "message"), ("error", "error.message"), ("user", "user.name")];

/// Writes events as JSON.
#[derive(Clone, Copy, Debug)]
pub(super) struct JsonLines;

impl<S, N> FormatEvent<S, N> for JsonLines
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        _: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut time = String::new();
        SystemTime.format_time(&mut Writer::new(&mut time))?;
        let metadata = event.metadata();
        let mut line = Line::default();
        line.fields.insert("@timestamp".into(), time.into());
        line.fields.insert("log.level".into(), metadata.level().as_str().into());
        // Inserted now, so that the message precedes the event's other fields regardless of their
        // order.
        line.fields.insert("message".into(), "".into());
        line.fields.insert("ecs.version".into(), ECS_VERSION.into());
        line.fields.insert("log.logger".into(), logger_name(metadata.target()).into());
        event.record(&mut line);
        if !line.labels.is_empty() {
            line.fields.insert("labels".into(), line.labels.into());
        }
        writeln!(writer, "{}", Value::Object(line.fields))
    }
}

/// The fields of a line.
#[derive(Default)]
struct Line {
    fields: Map<String, Value>,
    labels: Map<String, Value>,
}

impl Visit for Line {
    /// Also receives the numbers and the booleans.
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        self.record_str(field, &format!("{value:?}"));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        match IN_ECS.iter().find(|(ours, _)| *ours == field.name()) {
            Some((_, name)) => self.fields.insert((*name).into(), value.into()),
            // Elasticsearch would make an object of a name with a dot.
            None => self.labels.insert(field.name().replace('.', "_"), value.into()),
        };
    }
}
