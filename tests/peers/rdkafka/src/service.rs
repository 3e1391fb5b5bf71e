//! A typical service. It takes the same arguments and writes the same files as `service.py`.

use crate::{BoxError, LIMIT};
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::message::Message;
use rdkafka::producer::{FutureProducer, FutureRecord};
use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::time::Duration;

pub async fn serve(bootstrap: &str, topic: &str, group: &str, dir: &Path) -> Result<(), BoxError> {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", bootstrap);
    let producer: FutureProducer = config.clone().set("enable.idempotence", "true").create()?;
    let consumer: BaseConsumer = config
        .set("group.id", group)
        .set("auto.offset.reset", "earliest")
        // Dropping the consumer polls and discards records, whose offsets must not be committed.
        .set("enable.auto.offset.store", "false")
        .set("heartbeat.interval.ms", "500")
        .create()?;
    consumer.subscribe(&[topic])?;
    let mut acked = File::create(dir.join("acked"))?;
    let mut read = File::create(dir.join("read"))?;
    let name = dir.file_name().ok_or("the directory has no name")?.to_string_lossy();
    for number in (0_u64..).take_while(|_| !dir.join("stop").exists()) {
        let value = format!("{name}-{number}");
        let record = FutureRecord::to(topic).key(&value).payload(&value);
        producer.send(record, LIMIT).await.map_err(|(error, _)| error)?;
        acked.write_all(format!("{value}\n").as_bytes())?;
        while let Some(message) = consumer.poll(Duration::from_millis(1)) {
            let message = message?;
            read.write_all(&[message.payload().unwrap_or_default(), b"\n"].concat())?;
            consumer.store_offset_from_message(&message)?;
        }
        tokio::time::sleep(Duration::from_millis(150)).await;
    }
    // Dropping the consumer commits the stored offsets.
    Ok(())
}
