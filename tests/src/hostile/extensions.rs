//! The schemas of the extensions. The validator does not look into these requests, so it has none
//! for them.

use bytes::Bytes;
use protocol::extension::*;
use protocol::validator::schema::{Field, Kind, array, array_of, field, inline};
use protocol::{ApiKey, codec};

use super::large_request::LargeRequest;

const BYTE: Kind = Kind::Fixed(1);
const INT32: Kind = Kind::Fixed(4);
const INT64: Kind = Kind::Fixed(8);
const UUID: Kind = Kind::Fixed(16);
const STRING: Kind = Kind::String;

/// An option without a value.
const NULL: Field = field("null", BYTE);
const NAME: Field = field("name", STRING);
const TOPIC_ID: Field = field("topic_id", UUID);
const PARTITION: Field = field("partition", INT32);
const START: Field = field("start", INT64);
const NEW_START: &[Field] = &[TOPIC_ID, PARTITION, field("leader_epoch", INT32), START];
const PLANNED_TRIM: &[Field] = &[TOPIC_ID, PARTITION, START];
const OFFSETS: &[Field] = &[NAME, PARTITION, field("offsets", array(INT64))];
const LINK_SETTING: &[Field] = &[NAME, field("value", STRING)];
const LINK: &[Field] = &[
    NAME,
    field("bootstrap", STRING),
    field("settings", array_of::<()>(LINK_SETTING)),
    field("topics", array(STRING)),
    field("exclude_topics", array(STRING)),
    field("groups", array(STRING)),
    field("exclude_groups", array(STRING)),
    field("skip_acls", BYTE),
    field("skip_quotas", BYTE),
    NULL,
    NULL,
    NULL,
];
const LINK_CHANGE: &[Field] = &[
    NAME,
    field("action", BYTE),
    field("dry_run", BYTE),
    field("fence", BYTE),
    field("force", BYTE),
];
const LINK_USER: &[Field] = &[
    NAME,
    field("mechanism", BYTE),
    field("iterations", INT32),
    field("salt", Kind::Bytes),
    field("stored_key", Kind::Bytes),
    field("server_key", Kind::Bytes),
];
/// The first variant of `CoordinateSwitch`. Each of its topics is an id and a time.
const REPORT: &[Field] = &[field("variant", BYTE), field("topics", array(Kind::Fixed(24)))];
const AFTER: Field = field("after", inline(&[TOPIC_ID, START, field("epoch", INT32)]));

const SCHEMAS: &[(ApiKey, &[Field])] = &[
    (ApiKey::ListClients, &[]),
    (ApiKey::DescribeQuotaUsage, &[]),
    (ApiKey::DescribeBacklogs, &[field("groups", array(STRING))]),
    (ApiKey::DescribeQueues, &[field("group_id", STRING)]),
    (ApiKey::ListPeerFailures, &[]),
    (ApiKey::ListDeletedTopics, &[]),
    (ApiKey::UndeleteTopic, &[TOPIC_ID, NAME]),
    (ApiKey::PurgeDeletedTopics, &[field("ids", array(UUID))]),
    (ApiKey::PredictTrim, &[field("partitions", array_of::<()>(PLANNED_TRIM))]),
    (ApiKey::DescribeLinks, &[NULL]),
    (ApiKey::DefineLink, &[field("spec", inline(LINK)), field("is_new", BYTE)]),
    (ApiKey::ChangeLink, &[field("change", inline(LINK_CHANGE))]),
    (ApiKey::ImportUsers, &[field("users", array_of::<()>(LINK_USER))]),
    (ApiKey::CoordinateSwitch, REPORT),
    (ApiKey::DescribeSegments, &[]),
    (
        ApiKey::TrimToBudget,
        &[field("budget", INT64), field("partitions", array_of::<()>(NEW_START))],
    ),
    (ApiKey::FreeSpace, &[field("replica", INT32), field("partitions", array_of::<()>(NEW_START))]),
    (ApiKey::QueryConsole, &[field("query", Kind::Bytes)]),
    (ApiKey::DescribeUnreadRecords, &[field("partitions", array_of::<()>(OFFSETS))]),
    (ApiKey::DescribePipelines, &[field("topics", array(STRING))]),
    (ApiKey::ListBackups, &[]),
    (ApiKey::ClaimBackups, &[field("keys", array(STRING)), field("accepts_loss", BYTE)]),
    (ApiKey::DescribeForeignBackups, &[]),
    (ApiKey::InitializeStore, &[]),
    (ApiKey::DescribeUploads, &[field("topics", array(STRING))]),
    (ApiKey::DescribeTraffic, &[field("topics", array(STRING))]),
    (ApiKey::DescribeStore, &[]),
    (ApiKey::ProbeStore, &[]),
    (
        ApiKey::TakeBackup,
        &[
            field("step", BYTE),
            field("attempt", INT64),
            field("series", UUID),
            field("backup_generation", INT64),
        ],
    ),
    (
        ApiKey::CallRegistry,
        &[field("method", STRING), field("target", STRING), field("body", Kind::Bytes)],
    ),
    (ApiKey::ReadSchemaLog, &[AFTER]),
    (ApiKey::AppendSchemaLog, &[AFTER, field("leader_epoch", INT32), field("batch", Kind::Bytes)]),
    (ApiKey::HintBacklogs, &[field("groups", array(INT64))]),
];

/// Returns the large requests of each extension. Panics if one has no schema, or if its schema no longer
/// fits it.
pub(super) fn large_requests() -> Vec<Vec<LargeRequest>> {
    macro_rules! each {
        ($($request:ident = $tag:literal => $response:ty;)+) => {
            vec![$(large_requests_of::<$request>(),)+]
        };
    }
    protocol::with_extensions!(each)
}

fn large_requests_of<E: Extension>() -> Vec<LargeRequest> {
    let schema = SCHEMAS.iter().find(|(api, _)| *api == E::API);
    let (api, fields) = *schema.unwrap_or_else(|| panic!("add {:?} to {}", E::API, file!()));
    let large_requests = LargeRequest::all(api, 0, fields);
    for large_request in &large_requests {
        let decoded: Result<E, _> =
            codec::decode_request(0, &mut Bytes::from(large_request.body(20, 0, &[])));
        if let Err(error) = decoded {
            panic!("{large_request} does not fit its schema in {}: {error}", file!());
        }
    }
    large_requests
}
