//! `kafka-console-consumer`: prints records as they arrive.

mod coordinator;
mod deserializer;
mod formatter;
mod options;
mod share;

use std::pin::pin;
use std::time::Duration;

use client::consumer::{Consumer, Record};
use client::offsets::OffsetAt;
use protocol::ids::{Offset, PartitionIndex, TopicName, TopicPartition};
use tokio::time::Instant;

use super::settings::consumer_options;
use super::{JavaException, LazyAdmin, Output, Parsed, Properties, Script, Stop};
use crate::Signals;
use crate::closed_pipe;
use crate::unprinted::seek_back;
use formatter::Formatter;
use options::{PARSER, Position};
pub(super) use share::SCRIPT as SHARE_SCRIPT;

/// `kafka-console-consumer.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-console-consumer",
    classes: &["org.apache.kafka.tools.consumer.ConsoleConsumer", "kafka.tools.ConsoleConsumer"],
    run: |args| super::start(async move |output| consume(&args, output).await),
};

/// The time limit of one poll. The output is flushed at least this often.
const POLL: Duration = Duration::from_millis(500);

/// The parsed command line.
struct Invocation {
    parsed: Parsed,
    formatter: Formatter,
    position: Option<Position>,
    config: Properties,
}

async fn consume(args: &[String], output: &mut Output) -> u8 {
    let done = match prepare(args, output) {
        Ok(invocation) => invocation.run(output).await,
        Err(stop) => {
            return stop
                .handle_common(&PARSER, output)
                .unwrap_or_else(|exception| output.uncaught(&exception));
        }
    };
    done.unwrap_or_else(|exception| {
        output.error(format!("ERROR Unknown error when running consumer: {exception}"));
        1
    })
}

fn prepare(args: &[String], output: &mut Output) -> Result<Invocation, Stop> {
    let parsed = options::parse(args, output)?;
    let config = options::properties(&parsed, output)?;
    let position = options::position(&parsed)?;
    let formatter = options::formatter(&parsed, output)?;
    Ok(Invocation { parsed, formatter, position, config })
}

/// The reason why reading ended.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    Finished,
    Signal(u8),
}

/// Ends the consumer because standard output is closed.
fn output_closed(output: &mut Output) -> End {
    output.error("Unable to write to standard out, closing consumer.");
    End::Finished
}

/// Logs a consumer error and stops reading. The error does not affect the exit code.
fn stop_on_error(exception: &JavaException, output: &mut Output) -> End {
    let what = "Error processing message, terminating consumer process";
    output.error(format!("ERROR {what}: {exception}"));
    End::Finished
}

impl Invocation {
    async fn run(self, output: &mut Output) -> Result<u8, JavaException> {
        let mut settings = consumer_options(&self.config)?;
        let limit: Option<i64> = self.parsed.number(options::MAX_MESSAGES)?;
        let limit = limit.and_then(|limit| u64::try_from(limit).ok());
        if let Some(limit) = limit {
            let limit = usize::try_from(limit).unwrap_or(usize::MAX).max(1);
            settings.poll_records_max = settings.poll_records_max.min(limit);
        }
        if self.position.is_some() {
            settings.group = None;
        }
        let client = LazyAdmin::new(None, &self.config)?;
        let mut consumer = Consumer::new(client.admin.cluster().clone(), settings);
        self.subscribe_or_assign(&mut consumer)?;
        if self.position.is_none() {
            options::recommend_protocol(&self.config, output);
        }
        let mut count = 0;
        let end = self.read(&mut consumer, limit, &mut count, output).await;
        let closed = consumer.close().await;
        output.error(format!("Processed a total of {count} messages"));
        match end? {
            End::Signal(code) => Ok(code),
            End::Finished => closed.map(|()| 0).map_err(JavaException::from),
        }
    }

    /// Subscribes to topics, or assigns a partition.
    fn subscribe_or_assign(&self, consumer: &mut Consumer) -> Result<(), JavaException> {
        let Some(topic) = self.parsed.value(options::TOPIC)? else {
            let include = self.parsed.value(options::INCLUDE)?.unwrap_or_default();
            let pattern = client::pattern::trusted(&include).map_err(|error| {
                JavaException::new("java.util.regex.PatternSyntaxException", error.to_string())
            })?;
            return Ok(consumer.subscribe_pattern(pattern)?);
        };
        let topic = TopicName::new(&topic).map_err(|_| {
            let message = format!("Invalid topics: [{topic}]");
            JavaException::kafka("InvalidTopicException", message)
        })?;
        let Some(position) = self.position else { return Ok(consumer.subscribe([topic])?) };
        let number = self.parsed.value(options::PARTITION)?.and_then(|text| text.parse().ok());
        let partition = TopicPartition { topic, partition: PartitionIndex(number.unwrap_or(0)) };
        consumer.assign([partition.clone()]);
        match position {
            Position::Start => consumer.seek_to(&partition, OffsetAt::Start),
            Position::End => consumer.seek_to(&partition, OffsetAt::End),
            Position::At(offset) => consumer.seek(&partition, Offset(offset)),
        }
        Ok(())
    }

    async fn read(
        &self,
        consumer: &mut Consumer,
        limit: Option<u64>,
        count: &mut u64,
        output: &mut Output,
    ) -> Result<End, JavaException> {
        let timeout = self.parsed.number(options::TIMEOUT_MS)?.map(Duration::from_millis);
        let mut signals = Signals::new();
        let mut pipe_closed = pin!(closed_pipe::wait());
        let mut last_record = Instant::now();
        let mut has_warned = false;
        while limit.is_none_or(|limit| *count < limit) {
            let wait = timeout.map_or(POLL, |timeout| timeout.min(POLL));
            let records = tokio::select! {
                records = consumer.poll(wait) => records,
                code = signals.next() => return Ok(End::Signal(code)),
                () = &mut pipe_closed => return Ok(output_closed(output)),
            };
            let records = match records {
                Ok(records) => records,
                // Kafka's consumer logs a warning and retries.
                Err(error) if error.is_retriable() => {
                    if !std::mem::replace(&mut has_warned, true) {
                        output.error(format!("WARN {error}"));
                    }
                    Vec::new()
                }
                Err(error) => return Ok(stop_on_error(&JavaException::from(error), output)),
            };
            if !records.is_empty() {
                last_record = Instant::now();
            } else if timeout.is_some_and(|timeout| last_record.elapsed() > timeout) {
                let class = "org.apache.kafka.common.errors.TimeoutException";
                return Ok(stop_on_error(&JavaException::bare(class), output));
            }
            if !self.print(&records, consumer, limit, count, output)? {
                return Ok(output_closed(output));
            }
        }
        Ok(End::Finished)
    }

    /// Prints the records of a poll. Returns whether that succeeded. Records that were not printed
    /// are not committed.
    fn print(
        &self,
        records: &[Record],
        consumer: &mut Consumer,
        limit: Option<u64>,
        count: &mut u64,
        output: &mut Output,
    ) -> Result<bool, JavaException> {
        let wanted = limit.and_then(|limit| usize::try_from(limit - *count).ok());
        let mut rest = records.iter();
        let shown = self.show(rest.by_ref().take(wanted.unwrap_or(usize::MAX)), count, output);
        let is_written = !output.has_failed();
        if is_written {
            seek_back(consumer, rest)
        } else {
            // There is no way to know how many of the records were written, so put all of them
            // back.
            seek_back(consumer, records)
        }
        shown.map(|()| is_written)
    }

    /// Prints records. A record that cannot be formatted stops the tool, but counts as consumed: as
    /// with Kafka's tool, a restart resumes after it.
    fn show<'a>(
        &self,
        records: impl Iterator<Item = &'a Record>,
        count: &mut u64,
        output: &mut Output,
    ) -> Result<(), JavaException> {
        for record in records {
            *count += 1;
            let Err(exception) = self.formatter.print(record, None, output) else { continue };
            if !self.parsed.has(options::SKIP_MESSAGE_ON_ERROR) {
                return Err(exception);
            }
            output.error(format!(
                "ERROR Error processing message, skipping this message: {exception}"
            ));
        }
        Ok(())
    }
}
