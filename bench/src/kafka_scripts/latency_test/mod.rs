//! `kafka-e2e-latency`: sends one record at a time, from the producer through the broker to the consumer.

mod options;

use std::process::ExitCode;
use std::time::Duration;

use bytes::Bytes;
use cli::kafka_scripts::{
    JavaException, LazyAdmin, Output, Parsed, Properties, Script, Stop, command_config,
    consumer_options, producer_options, start,
};
use client::admin::NewTopic;
use client::consumer::{Consumer, Record as Read};
use client::offsets::OffsetAt;
use client::producer::{Producer, Record};
use protocol::batch::Header;
use protocol::ids::TopicName;

use super::{cluster, exit_code, topic_name};
use crate::clock::{self, ms};
use crate::payload::Payloads;
use options::PARSER;

/// `kafka-e2e-latency.sh`.
pub(super) const SCRIPT: Script =
    Script { name: "kafka-e2e-latency", classes: &["org.apache.kafka.tools.EndToEndLatency"], run };

/// The maximum time to wait for a record to reach the consumer.
const POLL: Duration = Duration::from_secs(60);
/// The number of records between two printed latencies.
const REPORT_EVERY: u64 = 1000;

fn run(args: Vec<String>) -> ExitCode {
    start(async move |output| perform(&args, output).await)
}

async fn perform(args: &[String], output: &mut Output) -> u8 {
    let done = match options::parse(args, output) {
        Ok(parsed) => measure(&parsed, output).await,
        Err(stop) => Err(stop),
    };
    done.map_or_else(|stop| exit_code(stop, &PARSER, output), |()| 0)
}

/// The content of the records to send and read back.
struct RoundTrip {
    topic: TopicName,
    value: Payloads,
    key: Option<Payloads>,
    headers: Vec<(Payloads, Option<Payloads>)>,
}

async fn measure(parsed: &Parsed, output: &mut Output) -> Result<(), Stop> {
    let file = parsed.value(options::COMMAND_CONFIG)?;
    let mut config = command_config(file.as_deref())?;
    config.set("bootstrap.servers", parsed.value(options::BOOTSTRAP_SERVER)?.unwrap_or_default());
    let mut trip = RoundTrip::new(parsed)?;
    let client = LazyAdmin::new(None, &config)?;
    let mut consumer = consumer(&config)?;
    let producer = producer(parsed, &config)?;
    trip.ready(&client, &mut consumer, output).await?;
    let count = u64::try_from(options::number(parsed, options::NUM_RECORDS)?).unwrap_or(0);
    let (mut total, mut all) = (Duration::ZERO, Vec::new());
    for number in 0..count {
        let record = trip.record(number);
        let begun = clock::now();
        producer.write(record.clone()).await?;
        let read = consumer.poll(POLL).await?;
        let took = begun.elapsed();
        check(&record, &read)?;
        if number.is_multiple_of(REPORT_EVERY) {
            output.line(format!("{number}\t{}", ms(took)));
            output.flush();
        }
        total += took;
        all.push(took.as_millis());
    }
    output.line(format!("Avg latency: {:.4} ms", ms(total) / count as f64));
    all.sort_unstable();
    let quantile = |share: f64| all.get((all.len() as f64 * share) as usize).copied().unwrap_or(0);
    let (half, most, nearly_all) = (quantile(0.5), quantile(0.99), quantile(0.999));
    output.line(format!("Percentiles: 50th = {half}, 99th = {most}, 99.9th = {nearly_all}"));
    Ok(consumer.close().await?)
}

fn consumer(config: &Properties) -> Result<Consumer, JavaException> {
    let mut config = config.clone();
    config.set("auto.offset.reset", "latest");
    config.set("fetch.max.wait.ms", "500");
    let mut settings = consumer_options(&config)?;
    settings.group = None;
    Ok(Consumer::new(cluster(&config)?, settings))
}

fn producer(parsed: &Parsed, config: &Properties) -> Result<Producer, Stop> {
    let mut config = config.clone();
    config.set("linger.ms", "0");
    config.set("acks", parsed.value(options::PRODUCER_ACKS)?.unwrap_or_default());
    Ok(Producer::new(cluster(&config)?, producer_options(&config)?)?)
}

impl RoundTrip {
    fn new(parsed: &Parsed) -> Result<Self, Stop> {
        let topic = topic_name(&parsed.value(options::TOPIC)?.unwrap_or_default())?;
        let size = |option| -> Result<Option<Payloads>, Stop> {
            let size = usize::try_from(options::number(parsed, option)?).ok();
            Ok(size.map(Payloads::letters))
        };
        let key = size(options::RECORD_KEY_SIZE)?.filter(|_| {
            options::number(parsed, options::RECORD_KEY_SIZE).is_ok_and(|size| size > 0)
        });
        let name = size(options::RECORD_HEADER_KEY_SIZE)?.unwrap_or_else(|| Payloads::letters(0));
        let header = (name, size(options::RECORD_HEADER_SIZE)?);
        let headers = usize::try_from(options::number(parsed, options::NUM_HEADERS)?).unwrap_or(0);
        let value = size(options::RECORD_SIZE)?.unwrap_or_else(|| Payloads::letters(0));
        Ok(Self { topic, value, key, headers: vec![header; headers] })
    }

    /// Creates the topic if necessary, and moves the consumer to the end of the topic.
    async fn ready(
        &self,
        client: &LazyAdmin,
        consumer: &mut Consumer,
        output: &mut Output,
    ) -> Result<(), Stop> {
        let topics = [self.topic.clone()];
        if client.admin.cluster().require(&topics).await.is_err() {
            let topic = &self.topic;
            output.line(format!(
                "Topic \"{topic}\" does not exist. Will create topic with 1 partition(s) and replication factor = 1"
            ));
            let new = NewTopic::new(topic.as_str()).partitions(1);
            for (_, created) in client.admin.create_topics(&[new], false).await? {
                if created.is_err() {
                    output.line(format!("Creation of topic {topic} failed"));
                }
                created?;
            }
        }
        let view = client.admin.cluster().require(&topics).await?;
        let topic = view.topics.get(&self.topic);
        let all: Vec<_> = topic.into_iter().flat_map(|topic| topic.topic_partitions()).collect();
        consumer.assign(all.iter().cloned());
        for (of, extent) in client.admin.extents(&all).await? {
            match extent.end {
                Some(end) => consumer.seek(&of, end),
                None => consumer.seek_to(&of, OffsetAt::End),
            }
        }
        Ok(())
    }

    fn record(&mut self, number: u64) -> Record {
        let mut record = Record::new(self.topic.clone(), self.value.next(number));
        record.key = self.key.as_mut().map(|key| key.next(number));
        let header = |(name, value): &mut (Payloads, Option<Payloads>)| {
            Header::new(name.next(number), value.as_mut().map(|value| value.next(number)))
        };
        record.headers = self.headers.iter_mut().map(header).collect();
        record
    }
}

/// Checks that the consumer read the record that was sent, and nothing else.
fn check(sent: &Record, read: &[Read]) -> Result<(), JavaException> {
    let exception =
        |message: String| Err(JavaException::new("java.lang.RuntimeException", message));
    let Some(first) = read.first() else {
        return exception("poll() timed out before finding a result (timeout:[60000ms])".into());
    };
    let text = |bytes: &Option<Bytes>| {
        String::from_utf8_lossy(bytes.as_deref().unwrap_or_default()).into_owned()
    };
    if first.value != sent.value {
        let (read, sent) = (text(&first.value), text(&sent.value));
        return exception(format!(
            "The message value read [{read}] did not match the message value sent [{sent}]"
        ));
    }
    if first.key != sent.key {
        let (read, sent) = (text(&first.key), text(&sent.key));
        return exception(format!(
            "The message key read [{read}] did not match the message key sent [{sent}]"
        ));
    }
    if first.headers != sent.headers {
        return exception("Header count mismatch between sent and received messages".into());
    }
    match read.len() {
        1 => Ok(()),
        count => {
            exception(format!("Only one result was expected during this test. We found [{count}]"))
        }
    }
}
