//! `kafka-topics`: lists, describes, creates and deletes topics, and adds partitions to them.

mod alter;
mod create;
mod describe;
mod options;
mod partition;
mod select;
mod settings;

use super::lazy_admin::LazyAdmin;
use super::{JavaException, Output, Parsed, Script, Stop};
use options::PARSER;
pub(super) use select::include_list;

/// `kafka-topics.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-topics",
    classes: &["org.apache.kafka.tools.TopicCommand", "kafka.admin.TopicCommand"],
    run: |args| super::start(async move |output| topics(&args, output).await),
};

/// Runs the tool. Usage errors go to standard error, and errors from the action go to standard
/// output.
async fn topics(args: &[String], output: &mut Output) -> u8 {
    let (parsed, client) = match prepare(args, output) {
        Ok(prepared) => prepared,
        Err(stop) => return stop.end(&PARSER, output),
    };
    match run_action(&parsed, &client, output).await {
        Ok(()) => 0,
        Err(exception) => {
            output.line(format!("Error while executing topic command : {}", exception.message()));
            1
        }
    }
}

fn prepare(args: &[String], output: &mut Output) -> Result<(Parsed, LazyAdmin), Stop> {
    let parsed = options::parse(args, |notice| output.error(notice))?;
    if parsed.has(options::IF_EXISTS) && parsed.has(options::TOPIC) && parsed.has(options::TOPIC_ID)
    {
        output.line(
            "Only topic id will be used when both --topic and --topic-id are specified and topicId is not Uuid.ZERO_UUID",
        );
    }
    let client = LazyAdmin::of(&parsed, options::BOOTSTRAP_SERVER, options::COMMAND_CONFIG)?;
    Ok((parsed, client))
}

async fn run_action(
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    if parsed.has(options::CREATE) {
        create::create(parsed, client, output).await
    } else if parsed.has(options::ALTER) {
        alter::alter(parsed, client, output).await
    } else if parsed.has(options::LIST) {
        let topics = select::topics(parsed, client, output).await?;
        let names: Vec<&str> = topics.iter().map(|name| name.as_str()).collect();
        output.line(names.join("\n"));
        Ok(())
    } else if parsed.has(options::DESCRIBE) {
        describe::describe(parsed, client, output).await
    } else {
        alter::delete(parsed, client, output).await
    }
}
