//! `kafka-console-producer`: writes lines of standard input as records.

mod options;
mod reader;

use std::collections::VecDeque;
use std::io::IsTerminal;

use client::error::Error;
use client::producer::{Delivery, Producer, Record};
use futures::FutureExt;

use super::settings::{key_values, producer_options};
use super::{JavaException, LazyAdmin, Output, Parsed, Properties, Script, Stop, command_config};
use crate::Signals;
use crate::lines::lines;
use options::PARSER;
use reader::LineReader;

/// `kafka-console-producer.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-console-producer",
    classes: &["org.apache.kafka.tools.ConsoleProducer", "kafka.tools.ConsoleProducer"],
    run: |args| super::start(async move |output| produce(&args, output).await),
};

/// The maximum number of pending deliveries.
const DELIVERIES_MAX: usize = 50_000;

async fn produce(args: &[String], output: &mut Output) -> u8 {
    let done = match prepare(args, output) {
        Ok((parsed, reader, producer)) => write(&parsed, reader, &producer, output).await,
        Err(stop) => match stop.handle_common(&PARSER, output) {
            Ok(code) => return code,
            Err(exception) => Err(exception),
        },
    };
    match done {
        Ok(code) => code,
        Err(exception) => {
            if exception.class().starts_with("joptsimple.") {
                output.error(exception.message())
            } else {
                output.error(exception)
            }
            1
        }
    }
}

fn prepare(args: &[String], output: &mut Output) -> Result<(Parsed, LineReader, Producer), Stop> {
    let parsed = options::parse(args, output)?;
    let reader = LineReader::new(&options::reader_properties(&parsed)?)?;
    let config = producer_properties(&parsed)?;
    let client = LazyAdmin::new(None, &config)?;
    let producer = Producer::new(client.admin.cluster().clone(), producer_options(&config)?)?;
    Ok((parsed, reader, producer))
}

/// Returns the properties of the producer. From lowest to highest precedence, the sources are:
/// option defaults, the properties file, `key=value` arguments, and explicit options.
/// `compression.type` always comes from the options.
fn producer_properties(parsed: &Parsed) -> Result<Properties, Stop> {
    let file = parsed.value(options::COMMAND_CONFIG)?.or(parsed.value(options::PRODUCER_CONFIG)?);
    let mut config = command_config(file.as_deref())?;
    let mut given = parsed.texts(options::COMMAND_PROPERTY);
    given.extend(parsed.texts(options::PRODUCER_PROPERTY));
    for (key, value) in key_values(&given) {
        config.set(&key, value);
    }
    config.set("bootstrap.servers", parsed.value(options::BOOTSTRAP_SERVER)?.unwrap_or_default());
    config.set("compression.type", options::compression(parsed)?);
    if config.get("client.id").is_none() {
        config.set("client.id", "console-producer");
    }
    for (key, option) in options::MERGED {
        if parsed.has(*option) || config.get(key).is_none() {
            config.set(key, parsed.value(*option)?.unwrap_or_default());
        }
    }
    // `max.block.ms` limits the time for fetching metadata. In this client, the API timeout sets
    // that limit.
    if let Some(ms) = config.get("max.block.ms").map(clamp_to_i32) {
        config.set("default.api.timeout.ms", ms);
    }
    Ok(config)
}

/// Clamps `max.block.ms` to the largest valid timeout. That is almost 25 days, so the difference
/// does not matter.
fn clamp_to_i32(text: &str) -> String {
    let number = text.trim().parse::<i64>();
    number.map_or_else(|_| text.to_owned(), |ms| ms.min(i32::MAX.into()).to_string())
}

/// Produces records until the input ends or a signal arrives, and returns the exit code. In both
/// cases, waits for pending records before returning, like Kafka's tool.
async fn write(
    parsed: &Parsed,
    reader: LineReader,
    producer: &Producer,
    output: &mut Output,
) -> Result<u8, JavaException> {
    let mut pending = PendingDeliveries::default();
    let mut signals = Signals::new();
    let done = tokio::select! {
        done = read(parsed, reader, producer, &mut pending, output) => done.map(|()| 0),
        code = signals.next() => Ok(code),
    };
    tokio::select! {
        () = pending.finish(producer, output) => done,
        // A second signal ends the wait for a broker that is down.
        code = signals.next() => Ok(code),
    }
}

/// Reads lines, and sends them as records.
async fn read(
    parsed: &Parsed,
    mut reader: LineReader,
    producer: &Producer,
    pending: &mut PendingDeliveries,
    output: &mut Output,
) -> Result<(), JavaException> {
    let prompts = std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
    let sync = parsed.has(options::SYNC);
    let mut input = lines();
    prompt(prompts, output);
    loop {
        let chunk = tokio::select! {
            chunk = input.recv() => chunk,
            // Report failed writes even while no input arrives.
            () = pending.await_oldest(output), if pending.is_waiting() => continue,
        };
        let Some(chunk) = chunk else { return Ok(()) };
        let chunk = chunk.map_err(|failure| {
            JavaException::new("java.io.UncheckedIOException", failure.to_string())
        })?;
        for line in chunk {
            let record = reader.record(&line)?;
            if sync {
                producer.write(record).await.map_err(JavaException::wrapped)?;
            } else {
                pending.send(producer, record, output).await;
            }
            prompt(prompts, output);
        }
        pending.report_ready(output).await;
    }
}

fn prompt(prompts: bool, output: &mut Output) {
    if prompts {
        output.text(">");
        output.flush();
    }
}

/// The pending records, with the context for error messages.
#[derive(Default)]
struct PendingDeliveries {
    deliveries: VecDeque<(Delivery, ErrorContext)>,
}

struct ErrorContext {
    topic: String,
    key: Option<usize>,
    value: Option<usize>,
}

impl PendingDeliveries {
    async fn send(&mut self, producer: &Producer, record: Record, output: &mut Output) {
        let context = ErrorContext {
            topic: record.topic.to_string(),
            key: record.key.as_ref().map(bytes::Bytes::len),
            value: record.value.as_ref().map(bytes::Bytes::len),
        };
        match producer.send(record).await {
            Ok(delivery) => self.deliveries.push_back((delivery, context)),
            Err(error) => context.report(error, output),
        }
    }

    /// Returns whether any delivery is pending.
    fn is_waiting(&self) -> bool {
        !self.deliveries.is_empty()
    }

    /// Processes the completed deliveries at the front of the queue, and waits for the oldest ones
    /// if too many are pending.
    async fn report_ready(&mut self, output: &mut Output) {
        while self.deliveries.len() > DELIVERIES_MAX {
            self.await_oldest(output).await;
        }
        while self.is_waiting() && self.await_oldest(output).now_or_never().is_some() {}
    }

    /// Sends the remaining records, and waits for all deliveries.
    async fn finish(&mut self, producer: &Producer, output: &mut Output) {
        producer.flush().await;
        while self.is_waiting() {
            self.await_oldest(output).await;
        }
    }

    /// Waits for the oldest delivery. This is cancel safe: the delivery stays in the queue.
    async fn await_oldest(&mut self, output: &mut Output) {
        let Some((delivery, context)) = self.deliveries.front_mut() else { return };
        if let Err(error) = delivery.await {
            context.report(error, output);
        }
        self.deliveries.pop_front();
    }
}

impl ErrorContext {
    /// Logs the error and continues, like Kafka's producer.
    fn report(&self, error: Error, output: &mut Output) {
        let bytes = |length: Option<usize>| {
            length.map_or_else(|| "null".into(), |length| format!("{length} bytes"))
        };
        let topic = &self.topic;
        let key = bytes(self.key);
        let value = bytes(self.value);
        output.error(format!(
            "ERROR Error when sending message to topic {topic} with key: {key}, value: {value} with error: {}",
            JavaException::from(error)
        ));
    }
}
