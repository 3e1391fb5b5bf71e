//! `sapwood server config explain`: prints everything that is known about a key.

use std::io::Write;

use cli::Failure;
use cli::output::{Cell, OutputArgs, Page};
use config::Severity;
use config::catalogue::{self, Owner, RemovedKey};

use super::labels::{class, owner, range, reason};

/// The arguments of `sapwood server config explain`.
#[derive(Debug, clap::Args)]
pub struct Explain {
    /// The keys
    #[arg(required = true, value_name = "KEY")]
    keys: Vec<String>,
    #[command(flatten)]
    output: OutputArgs,
}

impl Explain {
    pub(super) fn print(&self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let found: Vec<Vec<Page>> = self.keys.iter().map(|key| find(key)).collect();
        let unknown = self.keys.iter().zip(&found).find(|(_, pages)| pages.is_empty());
        self.output.print_pages(out, &found.concat())?;
        unknown.map_or(Ok(()), |(key, _)| {
            let missing = Failure::missing(format!("there is no configuration key {key:?}"));
            Err(missing.advise(catalogue::suggestion(key)))
        })
    }
}

/// Returns the output pages that describe a key. A key that exists for both brokers and topics has
/// two pages.
fn find(key: &str) -> Vec<Page> {
    let known = catalogue::find(key);
    let removed = catalogue::REMOVED.iter().filter(|removed| removed.key == key);
    known.iter().map(page).chain(removed.map(removed_key_page)).collect()
}

fn page(key: &catalogue::KeyInfo) -> Page {
    let definition = key.definition;
    let is_broker = key.owner == Owner::Broker;
    let default = match definition.default {
        Some("") => Cell::shown("", "empty"),
        default => Cell::setting(definition.key, default),
    };
    let page = Page::new("key", definition.key)
        .fact("of", owner(key.owner))
        .fact("meaning", definition.doc.trim())
        .fact("type", definition.kind.name())
        .fact("default", default)
        .fact("changed", key.changed())
        .fact("class", class(definition.class))
        .wide_fact("section", key.section)
        .wide_fact("secret", Cell::from(serde_json::Value::Bool(definition.is_sensitive())));
    let page = optional_fact(page, "unit", key.unit());
    let page = optional_fact(page, "range", range(key));
    let page = optional_fact(page, "reason", reason(key));
    let page = optional_fact(page, "topic_key", key.counterpart.filter(|_| is_broker));
    let page = optional_fact(page, "broker_key", key.counterpart.filter(|_| !is_broker));
    let others = Some(key.other_units().join(", ")).filter(|keys| !keys.is_empty());
    let page = optional_fact(page, "other_units", others);
    optional_fact(page, "variable", is_broker.then(|| catalogue::variable(definition.key)))
}

/// Adds a field that is always included in JSON and YAML. The default table format shows it only if
/// it has a value.
fn optional_fact(page: Page, key: &'static str, fact: Option<impl Into<Cell>>) -> Page {
    match fact {
        Some(fact) => page.fact(key, fact),
        None => page.wide_fact(key, None::<Cell>),
    }
}

fn removed_key_page(removed: &RemovedKey) -> Page {
    let class =
        if removed.severity == Severity::Error { "refused" } else { "accepted with a warning" };
    Page::new("key", removed.key)
        .fact("of", "earlier Kafka versions")
        .fact("class", class)
        .fact("reason", removed.reason)
        .fact("instead", removed.remedy)
}
