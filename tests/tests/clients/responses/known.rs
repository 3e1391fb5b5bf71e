//! The known differences between Sapwood's responses and Kafka's, and the page that lists them.

use std::fmt::{self, Write};
use std::ops::RangeInclusive;

use protocol::ApiKey::{self, *};
use regex::Regex;
use sapwood_tests::process::workspace;

/// A field whose value differs between the two responses to a request.
#[derive(Debug)]
pub(crate) struct Difference {
    pub(crate) api: ApiKey,
    pub(crate) version: i16,
    pub(crate) case: &'static str,
    pub(crate) field: String,
    pub(crate) sapwood: String,
    pub(crate) kafka: String,
}

impl fmt::Display for Difference {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { api, case, field, sapwood, kafka, .. } = self;
        write!(out, "{api:?} ({case}) {field}: {sapwood} here, {kafka} in Kafka")
    }
}

/// An API, its versions, and patterns for the case, the field, Sapwood's value and Kafka's value.
/// In a pattern, `*` matches any text, and `{a,b}` matches either word.
type Row = (ApiKey, RangeInclusive<i16>, [&'static str; 4]);

/// The reasons, each with the differences that it explains.
#[rustfmt::skip]
const KNOWN: &[(&str, &[Row])] = &[
    ("Sapwood still serves the versions that Kafka 4.0 has dropped.", &[
        (ApiVersions, 0..=5, ["", "api_keys[{1,2,8,9,19,20,23,29,30,31,32,34,35,38,39,40,41}].min_version", "0", "{1,2,4}"]),
    ]),
    ("Sapwood lacks a few additions to Kafka's newest releases. Clients do not use what is not advertised.", &[
        (ApiVersions, 0..=5, ["", "api_keys[{93,94}]", "absent", "present"]),
        (ApiVersions, 0..=5, ["", "api_keys[28].max_version", "5", "6"]),
        (ApiVersions, 0..=5, ["", "api_keys[80].max_version", "0", "1"]),
    ]),
    ("Sapwood always has eligible leader replicas and a dynamic quorum, so it needs no feature to enable them.", &[
        (ApiVersions, 3..=5, ["", "{supported,finalized}_features[{eligible.leader.replicas,kraft}.version]", "absent", "present"]),
    ]),
    ("Kafka sets a cluster-wide `min.insync.replicas` when it enables eligible leader replicas. The value is the same.", &[
        (CreateTopics, 5..=7, ["{,validation}", "*.configs[min.insync.replicas].config_source", "5", "3"]),
        (DescribeConfigs, 1..=4, ["", "*.configs[min.insync.replicas].config_source", "5", "3"]),
    ]),
    ("The metadata log has Sapwood's own records.", &[
        (ApiVersions, 3..=5, ["", "supported_features[metadata.version].min_version", "30", "7"]),
        (ApiVersions, 3..=5, ["", "finalized_features_epoch", "*", "*"]),
        (DescribeQuorum, 0..=2, ["", "*.{high_watermark,log_end_offset}", "*", "*"]),
    ]),
    ("Sapwood has seven more topic settings.", &[
        (CreateTopics, 5..=7, ["{,validation}", "*.configs[{deletion.protection,message.downconversion.enable,min.acks,remote.backup.enable,retention.min.ms,retention.topic.bytes,write.caching}]", "present", "absent"]),
        (DescribeConfigs, 0..=4, ["", "*.configs[{deletion.protection,message.downconversion.enable,min.acks,remote.backup.enable,retention.min.ms,retention.topic.bytes,write.caching}]", "present", "absent"]),
    ]),
    ("Sapwood has the settings and defaults of Kafka 4.4, but the reference for this version is Kafka 3.9.", &[
        (DescribeConfigs, 0..=0, ["", "*.configs[{errors.deadletterqueue.group.enable,max.decompressed.message.bytes,remote.copy.lag.*}]", "present", "absent"]),
        (DescribeConfigs, 0..=0, ["", "*.configs[{message.format.version,message.timestamp.difference.max.ms}]", "absent", "present"]),
        (DescribeConfigs, 0..=0, ["", "*.configs[message.timestamp.after.max.ms].value", "\"3600000\"", "\"9223372036854775807\""]),
    ]),
    ("In version 0, this field is the flag `is_default`. Kafka 3.9 does not set it, even for a default.", &[
        (DescribeConfigs, 0..=0, ["{,broker,synonyms}", "*.config_source", "1", "0"]),
    ]),
    ("Sapwood also lists a synonym that has a different unit.", &[
        (DescribeConfigs, 1..=4, ["synonyms", "*.synonyms[log.retention.hours]", "present", "absent"]),
    ]),
    ("Sapwood's tools read the log end and the traffic of a replica, and the saturation of a busy disk, from tagged fields. Other clients skip unknown tags.", &[
        (DescribeLogDirs, 2..=5, ["", "*.unknown_tagged_fields.{10002,10004,10011}", "*", "absent"]),
    ]),
    ("Kafka 4.4 starts a group at epoch 1, and gives an empty group a new assignment epoch. Members only repeat the epoch that they get.", &[
        (ConsumerGroupHeartbeat, 0..=1, ["{,owns,without an id}", "member_epoch", "1", "2"]),
        (ConsumerGroupDescribe, 0..=1, ["", "*.{assignment,group,member}_epoch", "{1,2}", "{2,3}"]),
    ]),
    ("Sapwood raises the epoch of a share group when its offsets are set, and that of an empty group's assignment only when a member joins.", &[
        (ShareGroupHeartbeat, 1..=1, ["{,stays}", "member_epoch", "3", "2"]),
        (ShareGroupDescribe, 1..=1, ["", "*.{assignment,group,member}_epoch", "{2,3}", "{1,2}"]),
        (StreamsGroupDescribe, 0..=1, ["", "*.assignment_epoch", "2", "3"]),
    ]),
    ("A member whose group was deleted joins it again. Kafka's error is fatal for clients.", &[
        (ShareGroupHeartbeat, 1..=1, ["unknown group", "error_code", "25", "69"]),
        (StreamsGroupHeartbeat, 0..=1, ["unknown group", "error_code", "25", "69"]),
    ]),
    ("Kafka stores a new start offset only with the next write.", &[
        (DescribeShareGroupOffsets, 0..=1, ["{all topics,has members}", "*.start_offset", "2", "0"]),
    ]),
    ("No leader has read this state yet.", &[
        (DescribeShareGroupOffsets, 0..=1, ["{,all topics}", "*.leader_epoch", "-1", "0"]),
        (ReadShareGroupStateSummary, 0..=1, ["no state", "*.leader_epoch", "-1", "0"]),
    ]),
    ("Clients read this field only if the error says that the leader has changed.", &[
        (ShareFetch, 1..=2, ["*", "*.current_leader.leader_{epoch,id}", "-1", "0"]),
        (ShareAcknowledge, 1..=2, ["*", "*.current_leader.leader_{epoch,id}", "-1", "0"]),
    ]),
    ("Sapwood derives this epoch from the endpoints, so that it stays valid when the coordinator moves.", &[
        (StreamsGroupHeartbeat, 0..=1, ["endpoint", "endpoint_information_epoch", "*", "0"]),
    ]),
    ("While Sapwood creates the internal topics of a new streams group, it asks for faster heartbeats, and shows their partition counts.", &[
        (StreamsGroupHeartbeat, 0..=1, ["missing changelog", "heartbeat_interval_ms", "200", "5000"]),
        (StreamsGroupDescribe, 0..=1, ["not ready", "*.state_changelog_topics[changelog].partitions", "2", "0"]),
    ]),
    ("Kafka needs ZooKeeper for version 0. Sapwood serves it for [old clients](../clients/old-clients.md), and reports a missing offset as Kafka did with ZooKeeper.", &[
        (OffsetCommit, 0..=0, ["in ZooKeeper", "*.error_code", "0", "35"]),
        (OffsetFetch, 0..=0, ["in ZooKeeper", "*.error_code", "{0,3}", "35"]),
        (OffsetFetch, 0..=0, ["in ZooKeeper", "*.partitions[0].{committed_offset,metadata}", "{5,\"note\"}", "{-1,\"\"}"]),
    ]),
    ("Sapwood converts zstd to gzip for old consumers. Kafka 3.9 refuses the fetch.", &[
        (Fetch, 0..=3, ["zstd", "*.{error_code,high_watermark,records}", "{0,b\"\"}", "{76,-1,null}"]),
    ]),
    ("`kafka-delegation-tokens.sh --describe` sends an empty list of owners to ask for the user's own tokens.", &[
        (DescribeDelegationToken, 0..=3, ["no owners", "tokens[#0]", "present", "absent"]),
    ]),
    ("Sapwood omits a topic if none of its partitions needed an election. Kafka lists it without partitions.", &[
        (ElectLeaders, 0..=2, ["", "replica_election_results[logs]", "absent", "present"]),
    ]),
    ("A success has no message. Kafka sends null, an empty string or `NONE`, depending on the API.", &[
        (CreateAcls, 0..=3, ["", "*.error_message", "null", "\"\""]),
        (DescribeAcls, 0..=3, ["", "error_message", "null", "\"\""]),
        (DescribeClientQuotas, 0..=1, ["{,no match}", "error_message", "null", "\"\""]),
        (DescribeConfigs, 0..=4, ["{,broker,group,synonyms}", "*.error_message", "null", "\"\""]),
        (DescribeQuorum, 2..=2, ["", "*error_message", "null", "\"\""]),
        (DescribeUserScramCredentials, 0..=0, ["{,unknown user}", "*error_message", "null", "\"\""]),
        (FindCoordinator, 1..=3, ["{,transaction}", "error_message", "\"\"", "text"]),
        (UnregisterBroker, 0..=0, ["", "error_message", "null", "\"\""]),
        (UpdateFeatures, 0..=1, ["", "*.error_message", "null", "text"]),
    ]),
    ("The error code is the same, and its message is optional.", &[
        (AlterPartitionReassignments, 0..=1, ["nothing to cancel", "*.error_message", "text", "null"]),
        (AlterShareGroupOffsets, 0..=0, ["unknown topic", "*.error_message", "null", "text"]),
        (CreatePartitions, 0..=3, ["unknown topic", "*.error_message", "text", "null"]),
        (DescribeConfigs, 0..=4, ["unknown topic", "*.error_message", "text", "\"\""]),
        (DescribeProducers, 0..=0, ["unknown topic", "*.error_message", "null", "text"]),
        (FindCoordinator, 6..=6, ["malformed share key", "*.error_message", "text", "\"\""]),
        (InitializeShareGroupState, 0..=0, ["fenced", "*.error_message", "null", "text"]),
        (Produce, 8..=10, ["not added", "*.error_message", "null", "text"]),
        (ReadShareGroupState, 0..=0, ["{fenced leader,no state}", "*.error_message", "null", "text"]),
        (ShareAcknowledge, 1..=2, ["{descending,no session,opens,unknown type,wrong epoch}", "*error_message", "{text,\"\"}", "null"]),
        (ShareFetch, 1..=2, ["{no session,opens and acknowledges,wrong epoch}", "error_message", "{text,\"\"}", "null"]),
        (WriteShareGroupState, 0..=1, ["{fenced *,no state}", "*.error_message", "null", "text"]),
    ]),
    ("The error code is the same, and the field has no meaning with this error.", &[
        (CreateDelegationToken, 0..=3, ["without a login", "*_timestamp_ms", "0", "-1"]),
        (CreateDelegationToken, 0..=3, ["without a login", "*principal_{name,type}", "\"\"", "{\"ANONYMOUS\",\"User\"}"]),
        (DescribeCluster, 0..=2, ["{on a controller,wrong endpoint}", "cluster_id", "generated", "\"\""]),
        (Fetch, 4..=18, ["unknown topic", "*.aborted_transactions", "null", "empty"]),
        (Produce, 5..=13, ["invalid record", "*.log_start_offset", "-1", "0"]),
        (ReadShareGroupState, 0..=0, ["{fenced leader,no state}", "*.start_offset", "-1", "0"]),
    ]),
];

/// Returns the differences that no row lists, and the rows that list no difference.
pub(crate) fn unlisted_and_stale(found: &[Difference]) -> (Vec<&Difference>, Vec<&'static Row>) {
    let mut unlisted = Vec::from_iter(found);
    let mut stale = Vec::new();
    for row in KNOWN.iter().flat_map(|(_, rows)| *rows) {
        let (api, versions, patterns) = row;
        let patterns = patterns.map(compile);
        let before = unlisted.len();
        unlisted.retain(|it| {
            let mut texts = patterns.iter().zip([it.case, &it.field, &it.sapwood, &it.kafka]);
            let is_about = it.api == *api && versions.contains(&it.version);
            !(is_about && texts.all(|(pattern, text)| pattern.is_match(text)))
        });
        if unlisted.len() == before {
            stale.push(row);
        }
    }
    (unlisted, stale)
}

fn compile(pattern: &str) -> Regex {
    let syntax = [(r"\*", ".*"), (r"\{", "("), (",", "|"), (r"\}", ")")];
    let text =
        syntax.iter().fold(regex::escape(pattern), |text, (from, to)| text.replace(from, to));
    Regex::new(&format!("^({text})$")).expect("a valid pattern")
}

const HEAD: &str = "# Responses that differ from Kafka's\n\n\
    A [test](../internals/testing.md#responses) sends the same requests to Sapwood and to Apache Kafka, and compares the responses field by \
    field. This page lists every difference that it finds. It is generated from the test's table; \
    `SAPWOOD_REGENERATE=1 tests/run clients responses::known` updates it.\n\n\
    The column *case* names the request in the test, and is empty for the ordinary, successful request. `*` stands for any \
    text, and `{a,b}` for either word. Brackets select an element of a list by its name or index.\n\n\
    | API | versions | case | field | Sapwood | Kafka | reason |\n|---|---|---|---|---|---|---|\n";

#[test]
fn the_page_matches_the_table() {
    let mut page = HEAD.to_owned();
    for (reason, rows) in KNOWN {
        for (index, (api, versions, patterns)) in rows.iter().enumerate() {
            let cells =
                patterns.map(|it| if it.is_empty() { String::new() } else { format!("`{it}`") });
            let first = versions.start();
            let last = versions.end();
            let cells = cells.join(" | ");
            let reason = if index == 0 { reason } else { "As above." };
            writeln!(page, "| {api:?} | {first} to {last} | {cells} | {reason} |")
                .expect("writing to a string cannot fail");
        }
    }
    let path = workspace().join("docs/reference/response-fields.md");
    if std::env::var_os("SAPWOOD_REGENERATE").is_some() {
        std::fs::write(&path, &page).expect("the page is writable");
    }
    let committed = std::fs::read_to_string(&path).unwrap_or_default();
    assert_eq!(
        committed, page,
        "docs/reference/response-fields.md is out of date: its first lines say how to update it"
    );
}
