//! `kafka-transactions`: lists, describes and aborts transactions, and finds hanging ones
//! (KIP-664).

mod find_hanging;
mod messages;
mod options;

use std::process::ExitCode;

use client::admin::{ActiveProducer, TransactionFilter, TransactionInPartition};
use client::error::Error;
use protocol::ApiKey;
use protocol::ids::{
    NodeId, Offset, PartitionIndex, ProducerEpoch, ProducerId, TimestampMs, TopicName,
    TopicPartition,
};

use self::messages::failed;
use self::options::*;
use super::argparse::{Arg, Parsed, VERSION};
use super::lazy_admin::{LazyAdmin, command_config, node_assignment_timeout};
use super::{JavaException, KAFKA_VERSION, Output, Script, hash_order, partition_hash, table};
use crate::clock;

/// `kafka-transactions.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-transactions",
    classes: &["org.apache.kafka.tools.TransactionsCommand"],
    run,
};

/// The commit of [`KAFKA_VERSION`], which this tool prints with the version.
const KAFKA_COMMIT: &str = "1156b2752aaa28ea";

fn run(args: Vec<String>) -> ExitCode {
    super::start(async move |output| {
        // This tool exits with code 1 even for `--help`.
        let Ok(parsed) = PARSER.parse(&args, output) else { return 1 };
        if parsed.has(&VERSION) {
            output.line(format!("{KAFKA_VERSION} (Commit:{KAFKA_COMMIT})"));
            return 0;
        }
        let config = match command_config(parsed.text(&COMMAND_CONFIG).as_deref()) {
            Ok(config) => config,
            Err(exception) if exception.is_a("IllegalArgumentException") => {
                return output.uncaught(&exception);
            }
            Err(exception) => {
                output.error(failed("Failed to load admin client properties", exception.message()));
                return 1;
            }
        };
        let client = match LazyAdmin::new(parsed.text(&BOOTSTRAP_SERVER).as_deref(), &config) {
            Ok(client) => client,
            Err(exception) => return output.uncaught(&exception),
        };
        match transactions(&parsed, &client, output).await {
            Ok(()) => 0,
            Err(message) => {
                output.error(message);
                1
            }
        }
    })
}

/// Runs the command. The error is the final message of the tool.
async fn transactions(
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), String> {
    match parsed.command() {
        Some(LIST) => list(parsed, client, output).await,
        Some(DESCRIBE) => describe(parsed, client, output).await,
        Some(DESCRIBE_PRODUCERS) => describe_producers(parsed, client, output).await,
        Some(ABORT) => abort(parsed, client, output).await,
        Some(FIND_HANGING) => find_hanging::run(parsed, client, output).await,
        _ => terminate(parsed, client, output).await,
    }
}

/// Connects to the cluster. On failure, the message begins with `what`.
async fn reach(
    client: &LazyAdmin,
    call: &str,
    what: &str,
    output: &mut Output,
) -> Result<(), String> {
    let reached = client.reach(call, output).await;
    reached.map_err(|exception| failed(what, exception.message()))
}

async fn list(parsed: &Parsed, client: &LazyAdmin, output: &mut Output) -> Result<(), String> {
    const FAILED: &str = "Failed to list transactions";
    reach(client, "listTransactions(api=METADATA)", FAILED, output).await?;
    let duration: Option<i64> = parsed.number(&DURATION_FILTER);
    let filter = TransactionFilter {
        open_for: duration
            .and_then(|ms| u64::try_from(ms).ok())
            .map(std::time::Duration::from_millis),
        pattern: parsed.text(&ID_PATTERN),
        ..TransactionFilter::default()
    };
    let listed = match client.admin.list_transactions(&filter).await {
        Ok(listed) => listed,
        Err(error) => return Err(failed(FAILED, &why_not_listed(client, error).await)),
    };
    let rows: Vec<[String; 4]> = listed
        .into_iter()
        .map(|one| [one.id, one.coordinator.to_string(), one.producer.to_string(), one.state])
        .collect();
    table::print(
        ["TransactionalId", "Coordinator", "ProducerId", "TransactionState"],
        &rows,
        output,
    );
    Ok(())
}

/// Returns the error message. Older brokers do not support filtering by a pattern.
async fn why_not_listed(client: &LazyAdmin, error: Error) -> String {
    if let (Error::Unsupported { address, .. }, Ok(connection)) =
        (&error, client.admin.cluster().any().await)
        && let Ok(version) = connection.versions().pick(ApiKey::ListTransactions, address)
    {
        let field = "[TransactionalIdPattern]";
        let api = "LIST_TRANSACTIONS API version";
        return format!(
            "The cluster does not support {field} in {api} {version}. Upgrade the cluster to {api} >= 2 to enable {field}."
        );
    }
    JavaException::from(error).message().to_owned()
}

async fn describe(parsed: &Parsed, client: &LazyAdmin, output: &mut Output) -> Result<(), String> {
    let id = parsed.text(&TRANSACTIONAL_ID).unwrap_or_default();
    let what = format!("Failed to describe transaction state of transactional-id `{id}`");
    reach(client, "describeTransactions(api=FIND_COORDINATOR)", &what, output).await?;
    for (id, described) in client.admin.describe_transactions(&[&id]).await {
        let description =
            described.map_err(|error| failed(&what, &messages::of_describe(&id, error)))?;
        let started = description.started.map(TimestampMs::get);
        let or_none = |ms: Option<i64>| ms.map_or("None".into(), |ms| ms.to_string());
        let partitions = hash_order(description.partitions, partition_hash);
        let partitions: Vec<String> = partitions.iter().map(ToString::to_string).collect();
        let row = [
            description.coordinator.to_string(),
            id,
            description.producer.to_string(),
            description.epoch.to_string(),
            description.state,
            description.timeout_ms.to_string(),
            or_none(started),
            or_none(started.map(|started| clock::now().get() - started)),
            partitions.join(","),
        ];
        let headings = [
            "CoordinatorId",
            "TransactionalId",
            "ProducerId",
            "ProducerEpoch",
            "TransactionState",
            "TransactionTimeoutMs",
            "CurrentTransactionStartTimeMs",
            "TransactionDurationMs",
            "TopicPartitions",
        ];
        table::print(headings, &[row], output);
    }
    Ok(())
}

/// Returns the partition given by two arguments.
fn partition(parsed: &Parsed, topic: &Arg, partition: &Arg) -> Result<TopicPartition, String> {
    let name = parsed.text(topic).unwrap_or_default();
    let topic = TopicName::new(&name).map_err(|error| format!("{name}: {error}"))?;
    Ok(TopicPartition { topic, partition: PartitionIndex(parsed.number(partition).unwrap_or(-1)) })
}

/// Returns the producers of a partition, from its leader or from the replica on this broker.
async fn producers(
    client: &LazyAdmin,
    partition: &TopicPartition,
    broker: Option<NodeId>,
) -> Result<Vec<ActiveProducer>, String> {
    let wanted = [partition.clone()];
    let each = match broker {
        Some(id) if !client.admin.cluster().view().brokers.contains_key(&id) => {
            let timeout = node_assignment_timeout("describeProducers(api=DESCRIBE_PRODUCERS)");
            return Err(timeout.message().to_owned());
        }
        Some(id) => client.admin.describe_producers_on(id, &wanted).await,
        None => client.admin.describe_producers(wanted).await,
    };
    let found = each.and_then(|each| each.into_values().next().unwrap_or_else(|| Ok(Vec::new())));
    found.map_err(|error| messages::of_producers(partition, broker, error))
}

async fn describe_producers(
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), String> {
    let topic_partition = partition(parsed, &TOPIC, &PARTITION)?;
    let broker = parsed.number(&REPLICA).map(NodeId);
    let at = broker.map_or("leader".into(), |id| format!("broker {id}"));
    let what = format!("Failed to describe producers for partition {topic_partition} on {at}");
    reach(client, "describeProducers(api=METADATA)", &what, output).await?;
    let producers = producers(client, &topic_partition, broker)
        .await
        .map_err(|reason| failed(what, &reason))?;
    let row = |producer: &ActiveProducer| {
        [
            producer.id.to_string(),
            producer.epoch.to_string(),
            producer.coordinator_epoch.unwrap_or(-1).to_string(),
            producer.last_sequence.to_string(),
            producer.last_timestamp.to_string(),
            producer.open_since.map_or("None".into(), |since| since.to_string()),
        ]
    };
    let headings = [
        "ProducerId",
        "ProducerEpoch",
        "LatestCoordinatorEpoch",
        "LastSequence",
        "LastTimestamp",
        "CurrentTransactionStartOffset",
    ];
    table::print(headings, &producers.iter().map(row).collect::<Vec<_>>(), output);
    Ok(())
}

async fn abort(parsed: &Parsed, client: &LazyAdmin, output: &mut Output) -> Result<(), String> {
    let topic_partition = partition(parsed, &TOPIC, &PARTITION)?;
    let transaction = match parsed.number(&START_OFFSET).map(Offset) {
        Some(since) => open_since(client, &topic_partition, since, output).await?,
        None => named(parsed)?,
    };
    let spec = messages::spec(&topic_partition, transaction);
    let what = format!("Failed to abort transaction {spec}");
    reach(client, "abortTransaction(api=METADATA)", &what, output).await?;
    let aborted = client.admin.abort_transaction(&topic_partition, transaction).await;
    let reason = |error| messages::of_abort(&spec, transaction.coordinator_epoch, error);
    aborted.map_err(|error| failed(what, &reason(error)))
}

/// Returns the transaction that begins at this offset.
async fn open_since(
    client: &LazyAdmin,
    partition: &TopicPartition,
    since: Offset,
    output: &mut Output,
) -> Result<TransactionInPartition, String> {
    let what = format!("Failed to validate producer state for partition {partition}");
    reach(client, "describeProducers(api=METADATA)", &what, output).await?;
    let producers =
        producers(client, partition, None).await.map_err(|reason| failed(what, &reason))?;
    let found = producers.iter().find(|producer| producer.open_since == Some(since));
    found.map(ActiveProducer::transaction).ok_or_else(|| {
        format!("Could not find any open transactions starting at offset {since} on partition {partition}")
    })
}

/// Returns the transaction described by the arguments.
fn named(parsed: &Parsed) -> Result<TransactionInPartition, String> {
    let missing = |name: &str| format!("Missing required argument {name}");
    let producer = parsed.number(&PRODUCER_ID).map(ProducerId).ok_or(
        "The transaction to abort must be identified either with --start-offset (for brokers on 3.0 or above) or with \
         --producer-id, --producer-epoch, and --coordinator-epoch (for older brokers)",
    )?;
    let epoch = parsed.number(&PRODUCER_EPOCH).map(ProducerEpoch);
    let epoch = epoch.ok_or_else(|| missing("--producer-epoch"))?;
    let coordinator_epoch: Option<i32> = parsed.number(&COORDINATOR_EPOCH);
    let coordinator_epoch = coordinator_epoch.ok_or_else(|| missing("--coordinator-epoch"))?;
    // `describe-producers` prints −1 if no coordinator has ended a transaction yet.
    Ok(TransactionInPartition { producer, epoch, coordinator_epoch: coordinator_epoch.max(0) })
}

async fn terminate(parsed: &Parsed, client: &LazyAdmin, output: &mut Output) -> Result<(), String> {
    let id = parsed.text(&TERMINATED_ID).unwrap_or_default();
    let what = format!("Failed to force terminate transactionalId `{id}`");
    reach(client, "fenceProducer(api=FIND_COORDINATOR)", &what, output).await?;
    let fenced = client.admin.fence_producer(&id).await;
    fenced.map_err(|error| failed(what, &messages::of_fence(&id, error)))
}
