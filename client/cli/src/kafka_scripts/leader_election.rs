//! `kafka-leader-election`: elects preferred leaders, or any live replica.

use client::admin::{Election, ItemResults};
use client::error::Error;
use protocol::ErrorCode;
use protocol::ids::{PartitionIndex, TopicPartition};
use serde_json::Value;

use super::java::{join, topic_name};
use super::lazy_admin::{LazyAdmin, command_config};
use super::{
    JavaException, Kind, Opt, Output, Parsed, Parser, Script, Stop, duplicates, hash_order, json,
    partition_hash,
};

/// `kafka-leader-election.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-leader-election",
    classes: &["org.apache.kafka.tools.LeaderElectionCommand", "kafka.admin.LeaderElectionCommand"],
    run: |args| PARSER.run(&args, elect),
};

const BOOTSTRAP_SERVER: Opt = Opt::value(
    "bootstrap-server",
    "host:port",
    "A hostname and port for the broker to connect to, in the form host:port. Multiple comma separated URLs can be given. \
     REQUIRED.",
);
const ADMIN_CONFIG: Opt = Opt::value(
    "admin.config",
    "config file",
    "(DEPRECATED) Configuration properties files to pass to the admin client. This option will be removed in a future \
     version. Use --command-config instead.",
);
const COMMAND_CONFIG: Opt = Opt::value(
    "command-config",
    "Config file",
    "Config properties file to pass to the admin client.",
);
const PATH_TO_JSON_FILE: Opt = Opt::value(
    "path-to-json-file",
    "Path to JSON file",
    "The JSON file with the list  of partition for which leader elections should be performed. This is an example format. \n\
     {\"partitions\":\n\t[{\"topic\": \"foo\", \"partition\": 1},\n\t {\"topic\": \"foobar\", \"partition\": 2}]\n}\n\
     Not allowed if --all-topic-partitions or --topic flags are specified.",
);
const TOPIC: Opt = Opt::value(
    "topic",
    "topic name",
    "Name of topic for which to perform an election. Not allowed if --path-to-json-file or --all-topic-partitions is \
     specified.",
);
const PARTITION: Opt = Opt::value(
    "partition",
    "partition id",
    "Partition id for which to perform an election. REQUIRED if --topic is specified.",
)
.of(Kind::Integer);
const ALL_TOPIC_PARTITIONS: Opt = Opt::flag(
    "all-topic-partitions",
    "Perform election on all of the eligible topic partitions based on the type of election (see the --election-type flag). \
     Not allowed if --topic or --path-to-json-file is specified.",
);
const ELECTION_TYPE: Opt = Opt::value(
    "election-type",
    "election type",
    "Type of election to attempt. Possible values are \"preferred\" for preferred leader election or \"unclean\" for unclean \
     leader election. If preferred election is selection, the election is only performed if the current leader is not the \
     preferred leader for the topic partition. If unclean election is selected, the election is only performed if there are \
     no leader for the topic partition. REQUIRED.",
)
.of(Kind::Other("[PREFERRED,UNCLEAN]"));
const PARSER: Parser = Parser::new(
    "kafka-leader-election",
    &[
        BOOTSTRAP_SERVER,
        ADMIN_CONFIG,
        COMMAND_CONFIG,
        PATH_TO_JSON_FILE,
        TOPIC,
        PARTITION,
        ALL_TOPIC_PARTITIONS,
        ELECTION_TYPE,
    ],
);

/// The default timeouts of this tool.
const TIMEOUTS: [(&str, &str); 2] =
    [("default.api.timeout.ms", "30000"), ("request.timeout.ms", "15000")];

async fn elect(args: &[String], output: &mut Output) -> Result<(), Stop> {
    let parsed = PARSER.parse(args)?;
    parsed.help_or_version(
        "This tool attempts to elect a new leader for a set of topic partitions. The type of elections supported are \
         preferred replicas and unclean replicas.",
    )?;
    check(&parsed)?;
    let election = election(&parsed)?;
    let partitions = partitions(&parsed)?;
    let client = lazy_admin(&parsed, output)?;
    let results = async {
        client.reach("electLeaders", output).await?;
        Ok(client.admin.elect_leaders(election, partitions.as_deref()).await?)
    };
    match results.await {
        Ok(each) => Ok(print_results(election, each, output)?),
        Err(exception) => Err(request_failure(exception, output).into()),
    }
}

fn failed(message: impl Into<String>) -> JavaException {
    JavaException::new("org.apache.kafka.tools.AdminCommandFailedException", message)
}

fn check(parsed: &Parsed) -> Result<(), Stop> {
    let missing = [BOOTSTRAP_SERVER, ELECTION_TYPE].into_iter().filter(|one| !parsed.has(*one));
    let missing: Vec<&str> = missing.map(|option| option.name).collect();
    if !missing.is_empty() {
        return Err(failed(format!("Missing required option(s): {}", missing.join(", "))).into());
    }
    parsed.forbid(ADMIN_CONFIG, &[COMMAND_CONFIG])?;
    let selectors = [TOPIC, ALL_TOPIC_PARTITIONS, PATH_TO_JSON_FILE];
    let message = match (parsed.count(&selectors), parsed.has(TOPIC), parsed.has(PARTITION)) {
        (1, true, false) => "Missing required option(s): partition".to_owned(),
        (1, false, true) => "Option partition is only allowed if topic is used".to_owned(),
        (1, ..) => return Ok(()),
        _ => {
            let selectors = selectors.map(|option| option.name).join(", ");
            format!("One and only one of the following options is required: {selectors}")
        }
    };
    Err(failed(message).into())
}

fn election(parsed: &Parsed) -> Result<Election, JavaException> {
    let text = parsed.value(ELECTION_TYPE)?.unwrap_or_default();
    match text.to_ascii_lowercase().as_str() {
        "preferred" => Ok(Election::Preferred),
        "unclean" => Ok(Election::Unclean),
        _ => Err(ELECTION_TYPE.invalid(&text)),
    }
}

/// Returns the partitions on the command line, or `None` for all.
fn partitions(parsed: &Parsed) -> Result<Option<Vec<TopicPartition>>, JavaException> {
    if let Some(path) = parsed.value(PATH_TO_JSON_FILE)? {
        let text = json::file(&path).map_err(JavaException::in_runtime)?;
        return listed(&text).map(Some);
    }
    let (Some(topic), Some(partition)) = (parsed.value(TOPIC)?, parsed.number(PARTITION)?) else {
        return Ok(None);
    };
    let topic = topic_name(&topic)?;
    Ok(Some(vec![TopicPartition { topic, partition: PartitionIndex(partition) }]))
}

fn listed(text: &str) -> Result<Vec<TopicPartition>, JavaException> {
    let invalid = |what: &str| {
        let message = format!("Replica election data {what}");
        JavaException::new("org.apache.kafka.tools.AdminOperationException", message)
    };
    let json: Value = serde_json::from_str(text).map_err(|_| invalid("is empty"))?;
    let list = json::optional(&json, "partitions").map_err(JavaException::in_runtime)?;
    let list = list.ok_or_else(|| invalid("is missing \"partitions\" field"))?;
    let partitions = json::array(list).and_then(|list| list.iter().map(json::partition).collect());
    let partitions: Vec<TopicPartition> = partitions.map_err(JavaException::in_runtime)?;
    let repeated = duplicates(&partitions, partition_hash);
    if repeated.is_empty() {
        Ok(partitions)
    } else {
        Err(invalid(&format!("contains duplicate partitions: [{}]", join(&repeated, ", "))))
    }
}

fn lazy_admin(parsed: &Parsed, output: &mut Output) -> Result<LazyAdmin, JavaException> {
    let path = match parsed.value(ADMIN_CONFIG)? {
        Some(path) => {
            output.line(
                "Option --admin.config has been deprecated and will be removed in a future version. Use --command-config \
                 instead.",
            );
            Some(path)
        }
        None => parsed.value(COMMAND_CONFIG)?,
    };
    let mut config = command_config(path.as_deref())?;
    for (name, default) in TIMEOUTS {
        if config.get(name).is_none() {
            config.set(name, default);
        }
    }
    LazyAdmin::new(parsed.value(BOOTSTRAP_SERVER)?.as_deref(), &config)
}

/// Converts an exception that failed the whole request, so that there are no per-partition results.
fn request_failure(exception: JavaException, output: &mut Output) -> JavaException {
    let message = match exception.class().rsplit('.').next() {
        Some("TimeoutException") => "Timeout waiting for election results",
        Some("ClusterAuthorizationException") => "Not authorized to perform leader election",
        _ => return exception.in_execution().in_runtime(),
    };
    output.line(message);
    failed(message)
}

fn print_results(
    election: Election,
    each: ItemResults<TopicPartition, ()>,
    output: &mut Output,
) -> Result<(), JavaException> {
    let kind = match election {
        Election::Preferred => "PREFERRED",
        Election::Unclean => "UNCLEAN",
    };
    let each = hash_order(each, |(id, _)| partition_hash(id));
    let mut elected = Vec::new();
    let mut unneeded = Vec::new();
    let mut refused = Vec::new();
    for (id, done) in each {
        match done {
            Ok(()) => elected.push(id),
            Err(error) if is_not_needed(&error) => unneeded.push(id),
            Err(error) if Election::is_pending(&error) => {
                output.line(format!(
                    "Leader election ({kind}) is pending for partition {id}: {error}"
                ));
            }
            Err(error) => refused.push((id, JavaException::from(error))),
        }
    }
    if !elected.is_empty() {
        let names = join(&elected, ", ");
        output.line(format!(
            "Successfully completed leader election ({kind}) for partitions {names}"
        ));
    }
    if !unneeded.is_empty() {
        let names = join(&unneeded, ", ");
        output.line(format!("Valid replica already elected for partitions {names}"));
    }
    for (id, exception) in &refused {
        output.line(format!(
            "Error completing leader election ({kind}) for partition: {id}: {exception}"
        ));
    }
    match refused.len() {
        0 => Ok(()),
        count => Err(failed(format!("{count} replica(s) could not be elected"))),
    }
}

fn is_not_needed(error: &Error) -> bool {
    error.code() == Some(ErrorCode::ElectionNotNeeded)
}
