//! The schema registry, through its HTTP port.

mod access;
mod copies;
mod hostile;
mod https;
mod ids;
mod takeover;

use std::time::Duration;

use sapwood_tests::fixtures::registry::enable;
use sapwood_tests::process::{Sapwood, run_sapwood, wait};
use schemas::{Registry, RegistryError};
use serde_json::{Value, json};

const LIMIT: Duration = Duration::from_secs(60);

fn start() -> (Sapwood, Api) {
    let broker = Sapwood::start_with(enable).expect("a broker");
    let api = Api::of(&broker);
    (broker, api)
}

#[track_caller]
fn run(broker: &Sapwood, words: &str) -> String {
    run_sapwood(&broker.address().to_string(), words).expect(words)
}

/// Lets the cleaner remove old records and tombstones, and waits until no record has this text.
fn compact_away(broker: &Sapwood, text: &str) {
    run(
        broker,
        "topic config set _schemas delete.retention.ms=0 max.compaction.lag.ms=1 segment.ms=100 min.cleanable.dirty.ratio=0",
    );
    let mut levels = ["FULL", "NONE"].into_iter().cycle();
    let is_gone = || {
        // The cleaner removes a tombstone only in a later pass, for which it needs a new record.
        run(broker, &format!("schema config other --compatibility {}", levels.next()?));
        let records = run(broker, "topic consume _schemas -o start -e -f %k%v");
        (!records.contains(text)).then_some(())
    };
    wait::until_slowly("the compaction", LIMIT, is_gone).expect("the topic is compacted");
}

/// Returns a request with an Avro record of one field.
fn record(field: &str, kind: &str) -> Value {
    let schema =
        json!({"type": "record", "name": "Order", "fields": [{"name": field, "type": kind}]});
    json!({"schema": schema.to_string()})
}

/// The URL of a broker's registry. Each request has a new connection, because brokers restart.
struct Api(String);

impl Api {
    fn of(broker: &Sapwood) -> Self {
        Self::logged_in(broker, "")
    }

    /// `login` is `user:password@`.
    fn logged_in(broker: &Sapwood, login: &str) -> Self {
        let address = broker.properties().get("schema.registry.listener");
        Self(format!("http://{login}{address}"))
    }

    /// Sends a request such as `GET /subjects`. An error is the registry's code, or 0 without a
    /// response.
    async fn send(&self, request: &str, body: Option<&Value>) -> Result<Value, i32> {
        let (method, target) = request.split_once(' ').expect("a method and a path");
        let registry = Registry::at_url(&self.0).expect("a URL");
        registry.call(method, target, body).await.map_err(|error| match error {
            RegistryError::Refused { code, .. } => code,
            _ => 0,
        })
    }

    async fn ask(&self, request: &str) -> Result<Value, i32> {
        self.send(request, None).await
    }

    async fn register(&self, subject: &str, schema: &Value) -> Result<i64, i32> {
        let reply = self.send(&format!("POST /subjects/{subject}/versions"), Some(schema)).await?;
        Ok(reply["id"].as_i64().expect("an id"))
    }

    /// Returns the text of the schema with this id.
    async fn text(&self, id: i64) -> Result<Value, i32> {
        Ok(self.ask(&format!("GET /schemas/ids/{id}")).await?["schema"].take())
    }

    async fn purge(&self, subject: &str) {
        self.ask(&format!("DELETE /subjects/{subject}")).await.expect("a soft deletion");
        self.ask(&format!("DELETE /subjects/{subject}?permanent=true"))
            .await
            .expect("a permanent one");
    }
}
