//! `kafka-log-dirs`: shows the replicas in the log directories of brokers, as JSON.

use client::admin::{ItemResults, LogDir, LogDirPartition};
use client::cluster::TopicSelection;
use client::error::Error;
use protocol::ids::NodeId;
use serde_json::{Map, Value, json};

use super::lazy_admin::LazyAdmin;
use super::{
    JavaException, Opt, Output, Parsed, Parser, Script, Stop, broker_ids, hash_map_order,
    hash_order, partition_hash,
};

/// `kafka-log-dirs.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-log-dirs",
    classes: &["org.apache.kafka.tools.LogDirsCommand", "kafka.admin.LogDirsCommand"],
    run: |args| PARSER.run(&args, log_dirs),
};

const BOOTSTRAP_SERVER: Opt = Opt::value(
    "bootstrap-server",
    "The server(s) to use for bootstrapping",
    "REQUIRED: the server(s) to use for bootstrapping",
);
const COMMAND_CONFIG: Opt = Opt::value(
    "command-config",
    "Admin client property file",
    "Property file containing configs to be passed to Admin Client.",
);
const DESCRIBE: Opt =
    Opt::flag("describe", "Describe the specified log directories on the specified brokers.");
const TOPIC_LIST: Opt = Opt::value(
    "topic-list",
    "Topic list",
    "The list of topics to be queried in the form \"topic1,topic2,topic3\". All topics will be queried if no topic list is \
     specified",
)
.defaults_to("");
const BROKER_LIST: Opt = Opt::value(
    "broker-list",
    "Broker list",
    "The list of brokers to be queried in the form \"0,1,2\". All brokers in the cluster will be queried if no broker list \
     is specified",
)
.defaults_to("");
const PARSER: Parser = Parser::new(
    "kafka-log-dirs",
    &[BOOTSTRAP_SERVER, COMMAND_CONFIG, DESCRIBE, TOPIC_LIST, BROKER_LIST],
);

async fn log_dirs(args: &[String], output: &mut Output) -> Result<(), Stop> {
    let parsed = PARSER.parse(args)?;
    parsed.help_or_version(
        "This tool helps to query log directory usage on the specified brokers.",
    )?;
    parsed.require(&[BOOTSTRAP_SERVER, DESCRIBE])?;
    let client = LazyAdmin::of(&parsed, BOOTSTRAP_SERVER, COMMAND_CONFIG)?;
    let topics = list(&parsed, TOPIC_LIST)?;
    let brokers = list(&parsed, BROKER_LIST)?
        .iter()
        .map(|id| broker_ids::parse(id))
        .collect::<Result<Vec<_>, _>>()?;
    let wanted = existing(&client, &brokers, output).await?;
    output.line("Querying brokers for log directories information");
    let each = client.admin.log_dirs_by_path().await.map_err(JavaException::wrapped)?;
    let mut described = Vec::new();
    for (id, dirs) in each.into_iter().filter(|(id, _)| wanted.contains(id)) {
        let dirs = dirs.map_err(JavaException::wrapped)?;
        described.push(of_broker(id, dirs, &topics));
    }
    output.line(format!("Received log directory information from brokers {}", ids(&wanted)));
    output.line(object([("version", json!(1)), ("brokers", Value::Array(described))]));
    Ok(())
}

fn list(parsed: &Parsed, option: Opt) -> Result<Vec<String>, JavaException> {
    let list = parsed.value(option)?.unwrap_or_default();
    Ok(list.split(',').filter(|part| !part.is_empty()).map(str::to_owned).collect())
}

/// Returns the brokers to query. Fails if one does not exist.
async fn existing(
    client: &LazyAdmin,
    requested: &[NodeId],
    output: &mut Output,
) -> Result<Vec<NodeId>, JavaException> {
    client.reach_wrapped("listNodes", output).await?;
    let view = client.admin.cluster().refresh(TopicSelection::Brokers).await?;
    let all: Vec<NodeId> = view.brokers.keys().copied().collect();
    let missing: Vec<NodeId> = requested.iter().filter(|id| !all.contains(id)).copied().collect();
    if !missing.is_empty() {
        let message = format!(
            "ERROR: The given brokers do not exist from --broker-list: {}. Current existent brokers: {}",
            ids(&missing),
            ids(&all)
        );
        return Err(JavaException::terse(message));
    }
    Ok(if requested.is_empty() { all } else { requested.to_vec() })
}

fn ids(ids: &[NodeId]) -> String {
    broker_ids::joined(&broker_ids::set_order(ids.to_vec()))
}

fn of_broker(id: NodeId, dirs: ItemResults<String, LogDir>, topics: &[String]) -> Value {
    let dirs = dirs.into_iter().map(|dir| of_dir(dir, topics)).collect();
    object([("broker", json!(id.get())), ("logDirs", Value::Array(dirs))])
}

fn of_dir((path, dir): (String, Result<LogDir, Error>), topics: &[String]) -> Value {
    let (error, partitions) = match dir {
        Ok(dir) => (Value::Null, dir.partitions),
        Err(error) => (json!(JavaException::from(error).class()), Vec::new()),
    };
    let wanted = |found: &LogDirPartition| {
        topics.is_empty() || topics.iter().any(|topic| *topic == *found.partition.topic)
    };
    let partitions: Vec<LogDirPartition> = partitions.into_iter().filter(wanted).collect();
    let partitions = hash_order(partitions, |found| partition_hash(&found.partition));
    let partitions = partitions.iter().map(of_partition).collect();
    object([("logDir", json!(path)), ("error", error), ("partitions", Value::Array(partitions))])
}

fn of_partition(found: &LogDirPartition) -> Value {
    object([
        ("partition", json!(found.partition.to_string())),
        ("size", json!(found.size_bytes)),
        ("offsetLag", json!(found.offset_lag)),
        ("isFuture", json!(found.is_future)),
    ])
}

/// Creates an object with its fields in the order of a `HashMap`.
fn object<const N: usize>(fields: [(&str, Value); N]) -> Value {
    let fields = hash_map_order(fields.into(), |(name, _)| (*name).to_owned());
    let fields = fields.into_iter().map(|(name, value)| (name.to_owned(), value));
    Value::Object(fields.collect::<Map<String, Value>>())
}
