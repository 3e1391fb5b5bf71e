//! `kafka-delete-records`: deletes records from the start of partitions.

use std::collections::BTreeMap;

use protocol::ids::{Offset, TopicPartition};
use serde_json::Value;

use super::java::join;
use super::lazy_admin::LazyAdmin;
use super::{
    JavaException, Opt, Output, Parser, Script, Stop, duplicates, hash_order, json, partition_hash,
};

/// `kafka-delete-records.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-delete-records",
    classes: &["org.apache.kafka.tools.DeleteRecordsCommand", "kafka.admin.DeleteRecordsCommand"],
    run: |args| PARSER.run(&args, delete_records),
};

const BOOTSTRAP_SERVER: Opt = Opt::value(
    "bootstrap-server",
    "server(s) to use for bootstrapping",
    "REQUIRED: The server to connect to.",
);
const OFFSET_JSON_FILE: Opt = Opt::value(
    "offset-json-file",
    "Offset json file path",
    "REQUIRED: The JSON file with offset per partition. The format to use is:\n\
     {\"partitions\":\n  [{\"topic\": \"foo\", \"partition\": 1, \"offset\": 1}],\n \"version\":1\n}",
);
const COMMAND_CONFIG: Opt = Opt::value(
    "command-config",
    "command config property file path",
    "A property file containing configs to be passed to Admin Client.",
);
const PARSER: Parser =
    Parser::new("kafka-delete-records", &[BOOTSTRAP_SERVER, OFFSET_JSON_FILE, COMMAND_CONFIG]);

/// The only version of the file format.
const VERSION: i32 = 1;

async fn delete_records(args: &[String], output: &mut Output) -> Result<(), Stop> {
    let parsed = PARSER.parse(args)?;
    parsed.help_or_version(
        "This tool helps to delete records of the given partitions down to the specified offset.",
    )?;
    parsed.require(&[BOOTSTRAP_SERVER, OFFSET_JSON_FILE])?;
    let client = LazyAdmin::of(&parsed, BOOTSTRAP_SERVER, COMMAND_CONFIG)?;
    let path = parsed.value(OFFSET_JSON_FILE)?.unwrap_or_default();
    let before = offsets(&json::file(&path)?)?;

    output.line("Executing records delete operation");
    let partitions = hash_order(before.keys().cloned().collect(), partition_hash);
    let reached = client.reach("deleteRecords(api=METADATA)", output).await;
    output.line("Records delete operation completed:");
    for partition in partitions {
        let result = match &reached {
            Ok(()) => delete(&client, &partition, before.get(&partition).copied().flatten()).await,
            Err(exception) => Err(exception.clone()),
        };
        output.line(match result {
            Ok(start) => format!("partition: {partition}\tlow_watermark: {start}"),
            Err(exception) => format!("partition: {partition}\terror: {exception}"),
        });
    }
    Ok(())
}

async fn delete(
    client: &LazyAdmin,
    partition: &TopicPartition,
    before: Option<Offset>,
) -> Result<Offset, JavaException> {
    let wanted = BTreeMap::from([(partition.clone(), before)]);
    let each = client.admin.delete_records(&wanted).await?;
    let found = each.into_iter().map(|(_, deleted)| deleted).next();
    found.unwrap_or(Ok(Offset(-1))).map_err(JavaException::from)
}

/// Parses the JSON file, and returns the first offset to keep in each partition.
fn offsets(text: &str) -> Result<BTreeMap<TopicPartition, Option<Offset>>, JavaException> {
    let failed = |message: String| {
        JavaException::new("org.apache.kafka.server.common.AdminOperationException", message)
    };
    let json: Value = serde_json::from_str(text)
        .map_err(|_| failed("The input string is not a valid JSON".into()))?;
    let version = json::optional(&json, "version")?.map_or(Ok(VERSION), json::integer)?;
    if version != VERSION {
        return Err(failed(format!("Not supported version field value {version}")));
    }
    let list = json::optional(&json, "partitions")?
        .ok_or_else(|| failed("Missing partitions field".into()))?;
    let read = |entry: &Value| {
        Ok((json::partition(entry)?, Offset(json::long(json::field(entry, "offset")?)?)))
    };
    let offsets = json::array(list)?.iter().map(read).collect::<Result<Vec<_>, JavaException>>()?;
    let named: Vec<TopicPartition> =
        offsets.iter().map(|(partition, _)| partition.clone()).collect();
    let repeated = duplicates(&named, partition_hash);
    if repeated.is_empty() {
        return Ok(offsets
            .into_iter()
            .map(|(partition, offset)| (partition, Some(offset)))
            .collect());
    }
    let repeated = join(&repeated, ",");
    let class = "org.apache.kafka.server.common.AdminCommandFailedException";
    let message = format!("Offset json file contains duplicate topic partitions: {repeated}");
    Err(JavaException::new(class, message))
}
