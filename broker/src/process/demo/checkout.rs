//! The checkout: writes each order in Avro, and puts its confirmation email into the queue.

use std::time::Duration;

use client::error::Error;
use client::producer::{Producer, ProducerOptions, Record};
use jiff::Timestamp;
use schemas::{Format, Registry, RegistryError, Schema, Source, frame};
use serde_json::{Value, json};

use super::context::{DemoContext, topic};
use super::events::{CUSTOMERS, PRODUCTS, RandomGenerator};
use super::{EMAILS, ORDERS, RETRY_AFTER};

const CLIENT_ID: &str = "demo-checkout";

/// The time between two orders.
const ORDER_INTERVAL: Duration = Duration::from_secs(2);

/// Takes orders until the demo stops.
pub(super) async fn run(context: &DemoContext) -> Result<(), Error> {
    let registry = Registry::of_cluster(context.client(CLIENT_ID));
    let serializer = loop {
        match Serializer::register(&registry).await {
            Ok(serializer) => break Some(serializer),
            // The user has disabled the registry, or made it read-only. The orders are then JSON.
            Err(RegistryError::Absent(_) | RegistryError::Refused { status: ..500, .. }) => {
                break None;
            }
            Err(error) => tracing::warn!(%error, "the demo cannot register its schema yet"),
        }
        if !context.pause(RETRY_AFTER).await {
            return Ok(());
        }
    };
    let producer = Producer::new(context.client(CLIENT_ID), ProducerOptions::default())?;
    loop {
        let id = Timestamp::now().as_second();
        let mut random = RandomGenerator(id as u64);
        let customer = random.pick(&CUSTOMERS);
        let order = json!({
            "id": id,
            "customer": customer,
            "product": random.pick(&PRODUCTS),
            "quantity": 1 + random.below(5),
            "shipping": random.pick(&["standard", "express"]),
        });
        let value = match &serializer {
            Some(serializer) => serializer.serialize(&order),
            None => order.to_string().into_bytes(),
        };
        producer.write(Record::new(topic(ORDERS), value).key(customer)).await?;

        let email = json!({
            "to": format!("{customer}@example.com"),
            "subject": format!("Thank you for order {id}"),
        });
        producer.write(Record::new(topic(EMAILS), email.to_string()).key(customer)).await?;
        if !context.pause(ORDER_INTERVAL).await {
            return Ok(());
        }
    }
}

/// Encodes orders as Confluent's serializers do: the id of the schema, followed by Avro.
struct Serializer {
    id: i32,
    schema: Schema,
}

impl Serializer {
    /// Registers two versions, so that the console has a difference to show, and uses the second.
    /// A version that the subject already has keeps its id.
    async fn register(registry: &Registry) -> Result<Self, RegistryError> {
        let mut fields = vec![
            json!({ "name": "id", "type": "long" }),
            json!({ "name": "customer", "type": "string" }),
            json!({ "name": "product", "type": "string" }),
            json!({ "name": "quantity", "type": "int" }),
        ];
        Self::register_version(registry, &fields).await?;
        fields.push(json!({ "name": "shipping", "type": "string", "default": "standard" }));
        Self::register_version(registry, &fields).await
    }

    async fn register_version(
        registry: &Registry,
        fields: &[Value],
    ) -> Result<Self, RegistryError> {
        let text = json!({ "type": "record", "name": "demo.Order", "fields": fields }).to_string();
        let target = format!("/subjects/{ORDERS}-value/versions");
        let response = registry.call("POST", &target, Some(&json!({ "schema": text }))).await?;
        let Some(id) = response["id"].as_i64().and_then(|id| i32::try_from(id).ok()) else {
            return Err(RegistryError::Failed(format!("the response has no id: {response}")));
        };
        let source = Source {
            format: Format::Avro,
            text: text.into(),
            imports: Vec::new(),
            is_stored: false,
        };
        let schema = Schema::parse(&source).expect("the demo's schema is valid");
        Ok(Self { id, schema })
    }

    fn serialize(&self, order: &Value) -> Vec<u8> {
        let payload = self.schema.encode(order, None).expect("the demo's orders fit its schema");
        frame(self.id, &payload)
    }
}
