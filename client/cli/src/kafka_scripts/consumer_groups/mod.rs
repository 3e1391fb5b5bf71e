//! `kafka-consumer-groups`: lists, describes and deletes groups, and resets their offsets.
//!
//! Like Kafka's tool, the command exits with code 0 even if the cluster refused the request, and with 1 only if the
//! command line is invalid. To detect a failure, scripts must check the output.

mod delete;
mod describe;
mod list;
mod members;
mod options;
mod plan;
mod regex;
mod reset;
mod rows;
mod scenario;
mod scope;
mod time;

use std::time::Duration;

use super::link::{Link, command_config};
use super::{Parsed, Screen, Script, Stop, Thrown};
use options::PARSER;

/// `kafka-consumer-groups.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-consumer-groups",
    classes: &[
        "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
        "kafka.admin.ConsumerGroupCommand",
    ],
    run: |words| super::start(async move |screen| consumer_groups(&words, screen).await),
};

/// The text for missing values.
const MISSING: &str = "-";

/// An invocation of the tool.
struct Call<'a> {
    parsed: &'a Parsed,
    link: &'a Link,
}

async fn consumer_groups(words: &[String], screen: &mut Screen) -> u8 {
    let parsed = match options::parse(words, |remark| screen.complain(remark)) {
        Ok(parsed) => parsed,
        Err(stop) => {
            return stop.settle(&PARSER, screen).unwrap_or_else(|thrown| screen.uncaught(&thrown));
        }
    };
    let stop = match act(&parsed, screen).await {
        Ok(()) => return 0,
        Err(Stop::Thrown(thrown)) if is_usage(&thrown) => Stop::Usage(thrown.message().into()),
        Err(stop) => stop,
    };
    stop.settle(&PARSER, screen).unwrap_or_else(|thrown| {
        print_error(
            screen,
            &format!("Executing consumer group command failed due to {}", thrown.message()),
        );
        screen.complain(thrown);
        0
    })
}

/// Returns whether the command line caused the exception.
fn is_usage(thrown: &Thrown) -> bool {
    thrown.is_a("IllegalArgumentException") || thrown.class().starts_with("joptsimple.")
}

fn print_error(screen: &mut Screen, message: &str) {
    screen.line(format!("\nError: {message}"));
}

async fn act(parsed: &Parsed, screen: &mut Screen) -> Result<(), Stop> {
    if let Some(regex) = parsed.value(options::VALIDATE_REGEX)? {
        screen.line(regex::verdict(&regex));
        return Ok(());
    }
    let config = command_config(parsed.value(options::COMMAND_CONFIG)?.as_deref())
        .map_err(Thrown::in_runtime)?;
    let link = Link::new(parsed.value(options::BOOTSTRAP_SERVER)?.as_deref(), &config)?;
    let timeout = parsed.number(options::TIMEOUT)?.unwrap_or(0);
    let link = link.with_timeout(Duration::from_millis(timeout));
    let call = Call { parsed, link: &link };
    if parsed.has(options::LIST) {
        call.list(screen).await
    } else if parsed.has(options::DESCRIBE) {
        call.describe(screen).await
    } else if parsed.has(options::DELETE) {
        call.delete(screen).await
    } else if parsed.has(options::RESET_OFFSETS) {
        call.reset(screen).await
    } else {
        call.delete_offsets(screen).await
    }
}
