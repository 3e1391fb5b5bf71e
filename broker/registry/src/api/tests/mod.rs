//! Tests of the whole core, through [`Request::parse`] and [`Request::answer`].

mod access;
mod ids;
mod limits;
mod paths;
mod settings;
mod takeover;

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::acl::Operation;
use protocol::extension::CallRegistry;
use serde_json::{Value, json};

use super::{Answer, CallerPermissions, Checks, Context, Request};
use crate::catalog::Catalog;
use crate::part::Leadership;
use crate::record::Entry;

/// A log, its catalog and a caller.
#[derive(Default)]
struct Registry {
    log: Vec<(i64, Entry)>,
    next_offset: i64,
    catalog: Catalog,
    grants: Grants,
    owner: Option<Arc<str>>,
    losses: i64,
    elections: i32,
    bytes_max: Option<usize>,
    bytes_per_owner_max: Option<usize>,
}

/// The permissions of a caller for topics. `None` allows everything.
#[derive(Default)]
struct Grants(Option<Vec<(Operation, &'static str)>>);

impl CallerPermissions for Grants {
    fn is_denied(&self, _operation: Operation, _topic: &str) -> bool {
        false
    }

    fn may_share_name(&self, _name: &str) -> bool {
        self.0.iter().flatten().any(|(operation, _)| *operation == Operation::Write)
    }

    fn record_import(&self, _subject: &str) {}

    fn require(&self, operation: Operation, resource: Option<&str>) -> bool {
        self.may(operation, resource)
    }

    fn may(&self, operation: Operation, resource: Option<&str>) -> bool {
        let Some(grants) = &self.0 else { return true };
        grants.iter().any(|&(granted, topic)| {
            resource == Some(topic) && (operation == granted || operation == Operation::Describe)
        })
    }
}

impl Registry {
    /// Answers a line such as `GET /subjects` as the service does: twice, the second time frozen.
    fn call(&mut self, line: &str, body: &Value) -> Value {
        let reply = match Request::parse(&call_of(line, body)) {
            Ok(request) => {
                let mut checks = Checks::default();
                request.answer(&self.context(), &mut checks).expect("the checks may run");
                checks.release();
                checks.set_frozen(true);
                let answer = request.answer(&self.context(), &mut checks);
                let Answer { reply, entries } = answer.expect("the checks are cached");
                for entry in entries {
                    self.append(entry);
                }
                reply
            }
            Err(reply) => reply,
        };
        serde_json::from_slice(&reply.body).unwrap_or_default()
    }

    fn ask(&mut self, line: &str) -> Value {
        self.call(line, &Value::Null)
    }

    /// Returns the error code of a request, or 0.
    fn code(&mut self, line: &str, body: &Value) -> i64 {
        self.call(line, body)["error_code"].as_i64().unwrap_or(0)
    }

    fn register(&mut self, subject: &str, body: &Value) -> i64 {
        let reply = self.call(&format!("POST /subjects/{subject}/versions"), body);
        reply["id"].as_i64().unwrap_or_else(|| panic!("the schema is refused: {reply}"))
    }

    fn purge(&mut self, path: &str) {
        self.ask(&format!("DELETE /subjects/{path}"));
        let reply = self.ask(&format!("DELETE /subjects/{path}?permanent=true"));
        assert!(reply["error_code"].is_null(), "{reply}");
    }

    /// Appends a record of another registry.
    fn write(&mut self, key: &str, value: Option<Value>) {
        let value = value.map(|value| value.to_string().into());
        self.append(Entry { key: key.to_owned().into(), value, owner: None });
    }

    fn append(&mut self, entry: Entry) {
        self.catalog.apply(self.next_offset, &entry);
        self.log.push((self.next_offset, entry));
        self.next_offset += 1;
    }

    /// Keeps only the last record of each key, unless it is a deletion, and loads the log again.
    fn compact_and_restart(&mut self) {
        let last: BTreeMap<_, _> = self.log.iter().map(|(at, it)| (it.key.clone(), *at)).collect();
        self.log.retain(|(offset, entry)| last[&entry.key] == *offset && entry.value.is_some());
        self.catalog = Catalog::default();
        for (offset, entry) in self.log.iter() {
            self.catalog.apply(*offset, entry);
        }
    }

    fn all_schemas(&mut self) -> Value {
        self.ask("GET /schemas?deleted=true&subjectPrefix=:*:")
    }

    fn context(&self) -> Context<'_> {
        Context {
            catalog: &self.catalog,
            caller_permissions: &self.grants,
            owner: self.owner.as_ref(),
            leadership: Leadership { epoch: 0, losses: self.losses, elections: self.elections },
            bytes_max: self.bytes_max.unwrap_or(usize::MAX),
            bytes_per_owner_max: self.bytes_per_owner_max.unwrap_or(usize::MAX),
            cluster_id: "cluster",
        }
    }
}

fn call_of(line: &str, body: &Value) -> CallRegistry {
    let (method, target) = line.split_once(' ').expect("a line has a method and a target");
    CallRegistry { method: method.into(), target: target.into(), body: body.to_string().into() }
}

/// Returns the body for an Avro record with these fields.
fn record(fields: &Value) -> Value {
    json!({"schema": json!({"type": "record", "name": "Order", "fields": fields}).to_string()})
}

/// Returns the body for one of many schemas that are all compatible with each other.
fn schema(nth: usize) -> Value {
    record(&json!([{"name": format!("field{nth}"), "type": "int", "default": 0}]))
}

/// Returns the body for a schema that refers to the first version of `subject`.
fn referring_to(subject: &str) -> Value {
    let schema =
        json!({"type": "record", "name": "Box", "fields": [{"name": "a", "type": "Order"}]});
    let reference = json!({"name": "Order", "subject": subject, "version": 1});
    json!({"schema": schema.to_string(), "references": [reference]})
}

fn with(mut body: Value, name: &str, value: Value) -> Value {
    body[name] = value;
    body
}
