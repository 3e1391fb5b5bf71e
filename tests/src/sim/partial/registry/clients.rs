//! A client of the registry. It compares each id that it sees with the model.

use std::cell::RefCell;
use std::time::Duration;

use anyhow::{Result, ensure};
use client::admin::Admin;
use protocol::extension::CallRegistry;
use protocol::ids::NodeId;
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom, IteratorRandom};
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::model::Model;
use crate::sim::history::Event;
use crate::sim::partial::harness::TIMEOUT;
use crate::sim::world::World;

/// The subjects that are never deleted. Only the last one requires compatibility.
const KEPT: [&str; 3] = ["lenient-a", "lenient-b", "strict"];
/// The subject that all clients register and delete.
const CONTESTED: &str = "contested";
/// The number of different schemas. Some are registered twice.
const SCHEMAS: u32 = 200;

const OK: i16 = 200;
const NOT_FOUND: i16 = 404;

pub(super) struct Client<'a> {
    world: &'a World,
    number: u32,
    model: &'a RefCell<Model>,
    admin: Admin,
    rng: SmallRng,
}

impl<'a> Client<'a> {
    pub(super) fn new(world: &'a World, number: u32, model: &'a RefCell<Model>) -> Self {
        let rng = SmallRng::seed_from_u64(world.seed_of(u64::from(number) + 2_000));
        Self { world, number, model, admin: Admin::new(world.cluster(number + 1)), rng }
    }

    /// Lets all but the last of the kept subjects accept any schema.
    pub(super) async fn configure(&self, broker: NodeId) -> Result<()> {
        for subject in &KEPT[..KEPT.len() - 1] {
            let body = json!({"compatibility": "NONE"}).to_string();
            self.retry_until_done(broker, &call("PUT", format!("/config/{subject}"), body), OK)
                .await?;
        }
        Ok(())
    }

    /// Sends random requests to random brokers, until the future is dropped.
    pub(super) async fn work(mut self) {
        for iteration in 0..u32::MAX {
            sleep(Duration::from_millis(self.rng.random_range(1..800))).await;
            let subject = KEPT[self.rng.random_range(0..KEPT.len())];
            match self.rng.random_range(0..10) {
                0..3 => self.register_and_keep(subject).await,
                3 => self.register_and_purge(format!("own-{}-{iteration}", self.number)).await,
                4 => _ = self.register(CONTESTED).await,
                5 => _ = self.delete(CONTESTED, false).await,
                6 => _ = self.delete(CONTESTED, true).await,
                7 => _ = self.ask_any(&get(format!("/subjects/{subject}/versions"))).await,
                _ => self.look_up().await,
            }
        }
    }

    /// Checks that a broker registers a new schema.
    pub(super) async fn check_liveness(&self, broker: NodeId) -> Result<()> {
        let field = format!("last{broker}");
        let request = post(format!("/subjects/{field}/versions"), &field);
        let reply = self.retry_until_done(broker, &request, OK).await?;
        self.check_id(reply["id"].as_i64().expect("a registration has an id"), &field);
        Ok(())
    }

    /// Checks that a broker has all kept schemas, and no purged subject.
    pub(super) async fn check_durability(&self, broker: NodeId) -> Result<()> {
        let Model { fields, kept, purged } = self.model.borrow().clone();
        for (subject, id) in kept {
            let request = post(format!("/subjects/{subject}"), &fields[&id]);
            let found = self.retry_until_done(broker, &request, OK).await?;
            ensure!(found["id"] == id, "broker {broker} has {found} instead of id {id}");
            let found =
                self.retry_until_done(broker, &get(format!("/schemas/ids/{id}")), OK).await?;
            self.check_id(id, &field_of(&found));
        }
        for subject in purged {
            let request = get(format!("/subjects/{subject}/versions?deleted=true"));
            self.retry_until_done(broker, &request, NOT_FOUND).await?;
        }
        Ok(())
    }

    /// Checks that each id still has its schema, unless an unclean election has lost it.
    pub(super) async fn check_remaining_ids(&self, broker: NodeId) {
        let ids = Vec::from_iter(self.model.borrow().fields.keys().copied());
        for id in ids {
            if let Some((OK, found)) = self.ask(broker, &get(format!("/schemas/ids/{id}"))).await {
                self.check_id(id, &field_of(&found));
            }
        }
    }

    async fn register_and_keep(&mut self, subject: &str) {
        if let Some(id) = self.register(subject).await {
            self.model.borrow_mut().kept.insert((subject.to_owned(), id));
        }
    }

    /// Deletes a subject only after its registration is acknowledged, because an unanswered one may
    /// still arrive.
    async fn register_and_purge(&mut self, subject: String) {
        if self.register(&subject).await.is_some()
            && self.delete(&subject, false).await
            && self.delete(&subject, true).await
        {
            self.model.borrow_mut().purged.insert(subject);
        }
    }

    async fn register(&mut self, subject: &str) -> Option<i64> {
        let field = format!("f{}", self.rng.random_range(0..SCHEMAS));
        let reply = self.ask_any(&post(format!("/subjects/{subject}/versions"), &field)).await?;
        let id = reply["id"].as_i64().expect("a registration has an id");
        self.world.log_event(Event::Note(format!("{field} gets id {id} under {subject}")));
        self.check_id(id, &field);
        Some(id)
    }

    /// Returns whether the deletion is acknowledged.
    async fn delete(&mut self, subject: &str, is_permanent: bool) -> bool {
        let target = format!("/subjects/{subject}?permanent={is_permanent}");
        self.ask_any(&call("DELETE", target, String::new())).await.is_some()
    }

    /// Looks up a known id, or the next one, whose registration may not be acknowledged.
    async fn look_up(&mut self) {
        let known = self.model.borrow().fields.keys().copied().choose(&mut self.rng);
        let id = known.unwrap_or(0) + i64::from(self.rng.random_bool(0.5));
        if let Some(found) = self.ask_any(&get(format!("/schemas/ids/{id}"))).await {
            self.check_id(id, &field_of(&found));
        }
    }

    /// Checks that an id has never had another schema.
    fn check_id(&self, id: i64, field: &str) {
        let mut model = self.model.borrow_mut();
        let first = model.fields.entry(id).or_insert_with(|| field.to_owned());
        if first.as_str() != field {
            self.world.record_violation(format!("id {id} has two schemas: {first} and {field}"));
        }
    }

    /// Asks a random broker once. Returns the body of a successful reply.
    async fn ask_any(&mut self, request: &CallRegistry) -> Option<Value> {
        let broker = *self.world.shape.brokers().choose(&mut self.rng).expect("there is a broker");
        let (status, body) = self.ask(broker, request).await?;
        (status == OK).then_some(body)
    }

    /// Repeats a request until the broker gives a final response, which must have this status.
    async fn retry_until_done(
        &self,
        broker: NodeId,
        request: &CallRegistry,
        wanted: i16,
    ) -> Result<Value> {
        let limit = Instant::now() + TIMEOUT;
        loop {
            match self.ask(broker, request).await {
                Some((status @ (OK | NOT_FOUND), body)) => {
                    ensure!(status == wanted, "broker {broker} answers {request:?} with {body}");
                    return Ok(body);
                }
                last => {
                    ensure!(Instant::now() < limit, "broker {broker} fails {request:?}: {last:?}");
                }
            }
            sleep(Duration::from_millis(200)).await;
        }
    }

    async fn ask(&self, broker: NodeId, request: &CallRegistry) -> Option<(i16, Value)> {
        let reply = Box::pin(self.admin.ask(broker, request, "reach the registry")).await.ok()?;
        Some((reply.status, serde_json::from_slice(&reply.body).expect("a reply is JSON")))
    }
}

fn call(method: &str, target: String, body: String) -> CallRegistry {
    CallRegistry { method: method.to_owned(), target, body: body.into() }
}

fn get(target: String) -> CallRegistry {
    call("GET", target, String::new())
}

/// Returns a request with the schema that has this field.
fn post(target: String, field: &str) -> CallRegistry {
    let fields = json!([{"name": field, "type": "int", "default": 0}]);
    let schema = json!({"type": "record", "name": "Row", "fields": fields});
    call("POST", target, json!({"schema": schema.to_string()}).to_string())
}

/// Returns the field of the schema in a reply.
fn field_of(reply: &Value) -> String {
    let text = reply["schema"].as_str().expect("the reply has a schema");
    let schema: Value = serde_json::from_str(text).expect("an Avro schema is JSON");
    schema["fields"][0]["name"].as_str().expect("the schema has a field").to_owned()
}
