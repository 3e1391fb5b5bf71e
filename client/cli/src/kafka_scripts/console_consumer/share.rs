//! `kafka-console-share-consumer`: prints the records that a share group delivers, and acknowledges
//! them.

use std::pin::pin;
use std::time::Duration;

use client::share::{AcknowledgeType, ShareConsumer, ShareOptions};
use tokio::time::Instant;

use super::formatter::Formatter;
use super::options::{self, *};
use super::{End, POLL, output_closed, stop_on_error};
use crate::kafka_scripts::java::topic_name;
use crate::kafka_scripts::{
    JavaException, Kind, LazyAdmin, Opt, Output, Parsed, Parser, Properties, Script, Stop,
    consumer_options, start,
};
use crate::{Signals, closed_pipe};

/// `kafka-console-share-consumer.sh`.
pub(in crate::kafka_scripts) const SCRIPT: Script = Script {
    name: "kafka-console-share-consumer",
    classes: &["org.apache.kafka.tools.consumer.ConsoleShareConsumer"],
    run: |args| start(async move |output| consume(&args, output).await),
};

/// The default group and client id.
const NAME: &str = "console-share-consumer";

const OLD_CONFIG: Opt = Opt::value(
    "consumer-config",
    "config file",
    "(DEPRECATED) Consumer config properties file. Note that [command-property] takes precedence over this config. This option will be removed in a future version. Use --command-config instead.",
);
const REJECT: Opt =
    Opt::flag("reject", "If specified, messages are rejected as they are consumed.");
const RELEASE: Opt =
    Opt::flag("release", "If specified, messages are released as they are consumed.");
const REJECT_ON_ERROR: Opt = Opt::flag(
    "reject-message-on-error",
    "If there is an error when processing a message, reject it instead of halting.",
);
const PARSER: Parser = Parser::new(
    "kafka-console-share-consumer",
    &[
        TOPIC,
        CONSUMER_PROPERTY,
        COMMAND_PROPERTY,
        OLD_CONFIG,
        COMMAND_CONFIG,
        FORMATTER.described("The name of a class to use for formatting Kafka messages for display."),
        PROPERTY.described("(DEPRECATED) The properties to initialize the message formatter. Default properties include: \n print.timestamp=true|false\n print.key=true|false\n print.offset=true|false\n print.delivery=true|false\n print.epoch=true|false\n print.partition=true|false\n print.headers=true|false\n print.value=true|false\n key.separator=<key.separator>\n line.separator=<line.separator>\n headers.separator=<headers.separator>\n null.literal=<null.literal>\n key.deserializer=<key.deserializer>\n value.deserializer=<value.deserializer>\n header.deserializer=<header.deserializer>\n\nUsers can also pass in customized properties for their formatter; more specifically, users can pass in properties keyed with 'key.deserializer.', 'value.deserializer.' and 'headers.deserializer.' prefixes to configure their deserializers. \nThis option will be removed in a future version. Use --formatter-property instead."),
        FORMATTER_PROPERTY.described("The properties to initialize the message formatter. Default properties include: \n print.timestamp=true|false\n print.key=true|false\n print.offset=true|false\n print.delivery=true|false\n print.epoch=true|false\n print.partition=true|false\n print.headers=true|false\n print.value=true|false\n key.separator=<key.separator>\n line.separator=<line.separator>\n headers.separator=<headers.separator>\n null.literal=<null.literal>\n key.deserializer=<key.deserializer>\n value.deserializer=<value.deserializer>\n header.deserializer=<header.deserializer>\n\nUsers can also pass in customized properties for their formatter; more specifically, users can pass in properties keyed with 'key.deserializer.', 'value.deserializer.' and 'headers.deserializer.' prefixes to configure their deserializers."),
        FORMATTER_CONFIG,
        MAX_MESSAGES,
        TIMEOUT_MS.of(Kind::Integer),
        REJECT,
        RELEASE,
        REJECT_ON_ERROR,
        BOOTSTRAP_SERVER,
        KEY_DESERIALIZER,
        VALUE_DESERIALIZER,
        Opt::value("group", "share group id", "The share group id of the consumer."),
        ENABLE_SYSTEST_EVENTS.described(
            "Log lifecycle events of the share consumer in addition to logging consumed messages. (This is specific for system tests.)",
        ),
    ],
);

/// The parsed command line.
struct Invocation {
    parsed: Parsed,
    formatter: Formatter,
    config: Properties,
    group: String,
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
    let parsed = PARSER.parse(args).map_err(Stop::into_usage)?;
    parsed.help_or_version("This tool helps to read data from Kafka topics using share groups and outputs it to standard output.")?;
    if !parsed.has(TOPIC) {
        return Err(Stop::Usage("--topic is a required argument".into()));
    }
    parsed.require(&[BOOTSTRAP_SERVER])?;
    if parsed.count(&[REJECT, RELEASE]) > 1 {
        return Err(Stop::Usage("At most one of --reject and --release may be specified.".into()));
    }
    check_deprecated(&parsed, OLD_CONFIG, output)?;
    let (mut config, group) = given_properties(&parsed, OLD_CONFIG)?;
    if config.get("client.id").is_none() {
        config.set("client.id", NAME);
    }
    let formatter = options::formatter(&parsed, output)?;
    Ok(Invocation { parsed, formatter, config, group: group.unwrap_or_else(|| NAME.into()) })
}

impl Invocation {
    async fn run(self, output: &mut Output) -> Result<u8, JavaException> {
        let settings = ShareOptions {
            records_max: consumer_options(&self.config)?
                .poll_records_max
                .try_into()
                .unwrap_or(i32::MAX),
            is_exact: self
                .config
                .get("share.acquire.mode")
                .is_some_and(|mode| mode.eq_ignore_ascii_case("record_limit")),
            ..ShareOptions::in_group(&self.group)
        };
        let topic = topic_name(&self.parsed.value(TOPIC)?.unwrap_or_default())?;
        let client = LazyAdmin::new(None, &self.config)?;
        let mut consumer = ShareConsumer::new(client.admin.cluster(), settings, vec![topic]);
        let mut count = 0;
        let end = self.read(&mut consumer, &mut count, output).await;
        if let Err(error) = consumer.close().await {
            output.error(format!("WARN {error}"));
        }
        output.error(format!("Processed a total of {count} messages"));
        Ok(if let End::Signal(code) = end? { code } else { 0 })
    }

    /// Prints records. Those that are not acknowledged here are released when the consumer closes.
    async fn read(
        &self,
        consumer: &mut ShareConsumer,
        count: &mut usize,
        output: &mut Output,
    ) -> Result<End, JavaException> {
        let limit = self.parsed.number(MAX_MESSAGES)?.unwrap_or(usize::MAX);
        let timeout = self.parsed.number(TIMEOUT_MS)?.map(Duration::from_millis);
        let acknowledge_type = match (self.parsed.has(REJECT), self.parsed.has(RELEASE)) {
            (true, _) => AcknowledgeType::Reject,
            (_, true) => AcknowledgeType::Release,
            _ => AcknowledgeType::Accept,
        };
        let mut signals = Signals::new();
        let mut pipe_closed = pin!(closed_pipe::wait());
        let mut last_record = Instant::now();
        while *count < limit {
            let deliveries = tokio::select! {
                deliveries = consumer.poll(timeout.map_or(POLL, |timeout| timeout.min(POLL))) => deliveries,
                code = signals.next() => return Ok(End::Signal(code)),
                () = &mut pipe_closed => return Ok(output_closed(output)),
            };
            let deliveries = match deliveries {
                Ok(deliveries) => deliveries,
                Err(error) => return Ok(stop_on_error(&JavaException::from(error), output)),
            };
            if !deliveries.is_empty() {
                last_record = Instant::now();
            } else if timeout.is_some_and(|timeout| last_record.elapsed() > timeout) {
                return Ok(stop_on_error(
                    &JavaException::bare("org.apache.kafka.common.errors.TimeoutException"),
                    output,
                ));
            }
            let mut acknowledge_types = Vec::new();
            let printed = deliveries.iter().take(limit - *count).try_for_each(|delivery| {
                *count += 1;
                match self.formatter.print(&delivery.record, Some(delivery.count), output) {
                    Ok(()) => acknowledge_types.push((delivery, acknowledge_type)),
                    Err(exception) if self.parsed.has(REJECT_ON_ERROR) => {
                        output.error(format!(
                            "ERROR Error processing message, rejecting this message: {exception}"
                        ));
                        acknowledge_types.push((delivery, AcknowledgeType::Reject));
                    }
                    Err(exception) => return Err(exception),
                }
                Ok(())
            });
            // The output may be incomplete, so none of the records is acknowledged.
            if output.has_failed() {
                return Ok(output_closed(output));
            }
            for (delivery, acknowledge_type) in acknowledge_types {
                consumer.acknowledge(delivery, acknowledge_type);
            }
            printed?;
        }
        Ok(End::Finished)
    }
}
