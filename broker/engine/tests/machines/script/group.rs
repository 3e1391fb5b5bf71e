//! Test scripts for consumer groups: `tests/scripts`.
//!
//! | command | effect |
//! |---|---|
//! | `config size-max=2 …` | sets the coordinator's configuration: these settings, and defaults for all others |
//! | `join a …` | member a joins: `group instance protocols topics owned session rebalance version type reason id` |
//! | `sync a …` | a asks for its assignment: `assign=a:x,b:logs-0+logs-1 protocol type id gen` |
//! | `consume a …` | a sends a heartbeat of the consumer protocol: `group instance id epoch topics pattern reads assignor rebalance` |
//! | `topics logs=3 …` | sets the cluster's topics and partition counts, which the consumer protocol needs |
//! | `heartbeat a`, `leave a b…` | `id`, `gen`, `instance` override what the member remembers |
//! | `commit a logs-0=5 …` | commits offsets: `retention metadata version id gen`; as `nobody`, without membership |
//! | `stage a logs-0=5 … producer=7`, `end commit producer=7` | `stage` commits offsets in a transaction, `end` ends it: `epoch bumps-epoch` |
//! | `fetch g`, `fetch g stable`, `delete-offsets g logs-0 …` | fetches and deletes committed offsets |
//! | `describe g`, `list`, `delete g` | administrative requests |
//! | `topics-deleted logs …` | reports that topics were deleted |
//! | `wait 3s` | lets time pass, with a tick whenever one of the coordinator's timers is due |
//! | `restart` | drops the coordinator, and rebuilds it from its log |
//!
//! Members have names in the script. A member remembers its id and generation from the replies that
//! it has received.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use protocol::ErrorCode;
use protocol::consumer::Subscription;
use protocol::control::{EndTransactionMarker, Outcome};
use protocol::ids::{
    LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, TimestampMs, TopicId,
    TopicName, TopicPartition,
};
use sapwood_engine::group::consumer::known_assignor;
use sapwood_engine::group::*;
use sapwood_engine::machine::{Effects, Instant, Machine, Now, Producer, Release, Ticket};
use sapwood_engine::metadata::Image;

use self::formatting::{format_record, format_reply};
use super::{Command, Player};

mod consumer;
mod formatting;

/// A coordinator, and the clients in a script.
struct Scenario {
    config: GroupConfig,
    coordinator: Coordinator,
    now: Now,
    image: Arc<Image>,
    log: Vec<Record>,
    clients: BTreeMap<String, Client>,
    /// The client that sent each unanswered request, by the ticket that identifies the request.
    pending: BTreeMap<Ticket, String>,
    tickets: u64,
    lines: Vec<String>,
}

/// A client's state.
#[derive(Clone, Debug, Default)]
struct Client {
    group: String,
    id: String,
    generation: i32,
    instance: Option<String>,
    /// The settings of its last join. The next join reuses them unless the script overrides them.
    join_settings: Vec<(String, String)>,
}

const EPOCH_MS: i64 = 1_700_000_000_000;

impl Scenario {
    fn new(config: GroupConfig) -> Self {
        let coordinator = Coordinator::new(config.clone());
        let now = Now { instant: Instant::default(), wall: TimestampMs(EPOCH_MS) };
        Self {
            config,
            coordinator,
            now,
            image: Arc::default(),
            log: Vec::new(),
            clients: BTreeMap::new(),
            pending: BTreeMap::new(),
            tickets: 0,
            lines: Vec::new(),
        }
    }

    fn call(&mut self, who: &str, request: impl Into<Request>) -> Result<(), String> {
        self.tickets += 1;
        let ticket = Ticket(self.tickets);
        self.pending.insert(ticket, who.to_owned());
        self.submit(Input::Request(ticket, request.into()))?;
        if self.pending.contains_key(&ticket) {
            self.emit(&format!("{who} is parked"));
        }
        Ok(())
    }

    fn submit(&mut self, input: Input) -> Result<(), String> {
        let mut out = Effects::new();
        self.coordinator.handle(self.now, input, &mut out);
        let (records, outputs) = out.into_parts();
        for record in records {
            self.coordinator.apply(&record);
            self.emit(&format!("log: {}", format_record(&record)));
            self.log.push(record);
        }
        for (release, output) in outputs {
            self.on_output(release, &output)?;
        }
        self.coordinator.check()
    }

    fn on_output(&mut self, release: Release, output: &Output) -> Result<(), String> {
        let who = self.pending.remove(&output.ticket).ok_or("a ticket was answered twice")?;
        if let Reply::JoinGroup(reply) = &output.reply {
            self.on_join_reply(&who, reply);
        }
        if let Reply::ConsumerHeartbeat(reply) = &output.reply {
            self.on_heartbeat_reply(&who, reply);
        }
        let mark = if release == Release::Now { "" } else { " ✓" };
        self.emit(&format!("{who}: {}{mark}", format_reply(&output.reply)));
        Ok(())
    }

    fn on_join_reply(&mut self, who: &str, reply: &JoinGroupReply) {
        let client = self.clients.entry(who.to_owned()).or_default();
        if matches!(reply.error, ErrorCode::None | ErrorCode::MemberIdRequired) {
            client.id = reply.member_id.to_string();
        }
        if reply.error.is_none() {
            client.generation = reply.generation.0;
        }
    }

    fn emit(&mut self, what: &str) {
        self.lines.push(format!("{:?} {what}", self.now.instant.0));
    }

    fn wait(&mut self, wait: Duration) -> Result<(), String> {
        let until = self.now.instant.after(wait);
        let mut ticks = 0;
        while let Some(due) = self.coordinator.wake_at().filter(|due| *due <= until) {
            self.advance_to(due.max(self.now.instant));
            self.submit(Input::Tick)?;
            ticks += 1;
            if ticks > 1_000 {
                return Err("the machine wants ticks forever".into());
            }
        }
        self.advance_to(until);
        Ok(())
    }

    fn advance_to(&mut self, instant: Instant) {
        let passed =
            i64::try_from(instant.since(self.now.instant).as_millis()).expect("a short time");
        self.now = Now { instant, wall: TimestampMs(self.now.wall.get() + passed) };
    }

    fn restart(&mut self) {
        let fresh = Coordinator::new(self.config.clone());
        let old = std::mem::replace(&mut self.coordinator, fresh);
        for output in old.abandon(ErrorCode::NotCoordinator) {
            let who = self.pending.remove(&output.ticket).unwrap_or_default();
            self.emit(&format!("{who}: {}", format_reply(&output.reply)));
        }
        for record in &self.log {
            self.coordinator.apply(record);
        }
        self.emit(&format!("{} records are replayed", self.log.len()));
    }

    /// The state of the client `who`, with the overrides of this command.
    fn client(&self, who: &str, command: &Command) -> Result<Client, String> {
        let mut client = self
            .clients
            .get(who)
            .cloned()
            .unwrap_or(Client { generation: -1, ..Client::default() });
        if client.group.is_empty() {
            client.group = "g".into();
        }
        if let Some(group) = command.get("group") {
            client.group = group.into();
        }
        if let Some(id) = command.get("id") {
            client.id = self.clients.get(id).map_or(id.to_owned(), |other| other.id.clone());
        }
        if let Some(generation) = command.get("gen") {
            client.generation = generation.parse().map_err(|_| "invalid gen")?;
        }
        if let Some(instance) = command.get("instance") {
            client.instance = Some(instance.into()).filter(|name: &String| !name.is_empty());
        }
        Ok(client)
    }

    fn join(&mut self, command: &Command) -> Result<(), String> {
        let who = command.word(0)?.to_owned();
        let mut client = self.client(&who, command)?;
        let mut command = command.clone();
        command.settings.append(&mut client.join_settings);
        client.join_settings = command.settings.clone();
        client.join_settings.retain(|(key, _)| !matches!(key.as_str(), "id" | "owned" | "reason"));
        let version: i16 = command.or("version", "3").parse().map_err(|_| "invalid version")?;
        let topics = command.or("topics", "logs").split(',');
        let subscription = subscription(topics, command.or("owned", ""));
        let protocols = command.or("protocols", "range").split(',').filter(|name| !name.is_empty());
        let protocol = |name: &str| Protocol { name: name.into(), metadata: subscription.clone() };
        let session = duration(command.or("session", "10s"))?;
        let join = JoinGroup {
            group: client.group.as_str().into(),
            member_id: client.id.as_str().into(),
            instance_id: client.instance.as_deref().map(InstanceId::new),
            client_id: who.as_str().into(),
            client_host: "/127.0.0.1".into(),
            client_port: 50_000,
            unique: (self.tickets + 1).to_string().into(),
            session_timeout: session,
            rebalance_timeout: duration(command.or("rebalance", "60s"))?,
            protocol_type: command.or("type", "consumer").into(),
            protocols: protocols.map(protocol).collect(),
            reason: command.get("reason").map(Into::into),
            requires_known_member_id: version >= 4,
            supports_skipping_assignment: version >= 9,
            image: Arc::clone(&self.image),
        };
        self.clients.insert(who.clone(), client);
        self.call(&who, join)
    }

    fn sync(&mut self, command: &Command) -> Result<(), String> {
        let who = command.word(0)?.to_owned();
        let client = self.client(&who, command)?;
        let assignments =
            command.get("assign").into_iter().flat_map(|assignments| assignments.split(','));
        let assignment = |assignment: &str| {
            let (member, bytes) = assignment.split_once(':').unwrap_or((assignment, ""));
            let id = self.clients.get(member).map_or(member, |client| client.id.as_str());
            (MemberId::new(id), consumer::encode_assignment(bytes))
        };
        let sync = SyncGroup {
            group: client.group.as_str().into(),
            generation: Generation(client.generation),
            member_id: client.id.as_str().into(),
            instance_id: client.instance.as_deref().map(InstanceId::new),
            protocol_type: command.get("type").map(Into::into),
            protocol: command.get("protocol").map(Into::into),
            assignments: assignments.map(assignment).collect(),
            image: Arc::clone(&self.image),
        };
        self.call(&who, sync)
    }

    fn heartbeat(&mut self, command: &Command) -> Result<(), String> {
        let who = command.word(0)?.to_owned();
        let client = self.client(&who, command)?;
        let heartbeat = Heartbeat {
            group: client.group.as_str().into(),
            generation: Generation(client.generation),
            member_id: client.id.as_str().into(),
            instance_id: client.instance.as_deref().map(InstanceId::new),
        };
        self.call(&who, heartbeat)
    }

    fn leave(&mut self, command: &Command) -> Result<(), String> {
        let who = command.word(0)?.to_owned();
        let group = self.client(&who, command)?.group;
        let mut members = Vec::new();
        for name in &command.words {
            let client = self.client(name, command)?;
            members.push(LeavingMember {
                member_id: client.id.as_str().into(),
                instance_id: client.instance.as_deref().map(InstanceId::new),
                reason: command.get("reason").map(Into::into),
            });
        }
        let leave = LeaveGroup { group: group.into(), members };
        self.call(&who, leave)
    }

    fn commit(&self, who: &str, command: &Command) -> Result<OffsetCommit, String> {
        let client = self.client(who, command)?;
        let version: i16 = command.or("version", "9").parse().map_err(|_| "invalid version")?;
        let mut topics = Vec::new();
        for (key, value) in &command.settings {
            let Some((topic, partition)) = partition_name(key) else { continue };
            let offset = value.parse().map_err(|_| "invalid offset")?;
            let partition = CommitPartition {
                partition,
                offset: Offset(offset),
                leader_epoch: LeaderEpoch(1),
                metadata: command.or("metadata", "").into(),
            };
            topics.push(CommitTopic {
                id: self.image.topic(&topic).map_or(TopicId::ZERO, |topic| topic.id),
                name: topic,
                partitions: vec![partition],
            });
        }
        Ok(OffsetCommit {
            group: client.group.as_str().into(),
            generation: Generation(client.generation),
            member_id: client.id.as_str().into(),
            instance_id: client.instance.as_deref().map(InstanceId::new),
            retention: command.get("retention").map(duration).transpose()?,
            knows_group_id_not_found: version >= 9,
            topics,
        })
    }

    fn end(&mut self, command: &Command) -> Result<(), String> {
        let outcome = if command.word(0)? == "commit" { Outcome::Commit } else { Outcome::Abort };
        let marker = EndTransactionMarker { outcome, coordinator_epoch: 0 };
        let bumps_epoch = command.get("bumps-epoch").is_some();
        self.call("coordinator", EndStaged { producer: producer(command)?, marker, bumps_epoch })
    }

    fn delete_offsets(&mut self, command: &Command) -> Result<(), String> {
        let group = command.word(0)?.to_owned();
        let named = command.words.iter().skip(1).filter_map(|name| partition_name(name));
        let topic =
            |(name, partition)| FetchTopic { name, id: TopicId::ZERO, partitions: vec![partition] };
        let delete =
            OffsetDelete { group: group.as_str().into(), topics: named.map(topic).collect() };
        self.call("admin", delete)
    }

    fn about_group<R: Into<Request>>(
        &mut self,
        command: &Command,
        request: impl FnOnce(GroupId) -> R,
    ) -> Result<(), String> {
        let group = GroupId::new(command.word(0)?);
        self.call("admin", request(group))
    }

    fn list(&mut self, command: &Command) -> Result<(), String> {
        let split = |key| {
            command.get(key).into_iter().flat_map(|list: &str| list.split(',')).map(Into::into)
        };
        let list =
            ListGroups { states: split("states").collect(), types: split("types").collect() };
        self.call("admin", list)
    }

    fn configure(&mut self, command: &Command) -> Result<(), String> {
        let mut config = GroupConfig::default();
        for (key, value) in &command.settings {
            let number = || value.parse().map_err(|_| format!("invalid number for {key}"));
            match key.as_str() {
                "size-max" => config.size_max = number()?,
                "pending-max" => config.pending_members_max = number()?,
                "record-max" => config.record_bytes_max = number()?,
                "metadata-max" => config.offset_metadata_max = number()?,
                "delay" => config.initial_rebalance_delay = duration(value)?,
                "assignor" => {
                    config.consumer_assignor = known_assignor(value).ok_or("unknown assignor")?;
                }
                "session" => config.consumer_session_timeout = duration(value)?,
                "retention" => config.offsets_retention = duration(value)?,
                "check" => config.offsets_retention_check_interval = duration(value)?,
                _ => return Err(format!("unknown setting {key}")),
            }
        }
        let config = config;
        let log = std::mem::take(&mut self.log);
        let is_new = self.tickets == 0;
        self.config = config.clone();
        if is_new {
            *self = Self::new(config);
        } else {
            self.log = log;
            self.coordinator.set_config(config);
        }
        Ok(())
    }
}

impl Player for Scenario {
    fn play(&mut self, command: &Command) -> Result<Vec<String>, String> {
        match command.name.as_str() {
            "config" => self.configure(command)?,
            "join" => self.join(command)?,
            "sync" => self.sync(command)?,
            "consume" => self.consume(command)?,
            "topics" => self.set_topics(command)?,
            "heartbeat" => self.heartbeat(command)?,
            "leave" => self.leave(command)?,
            "commit" | "stage" => {
                let who = command.word(0)?;
                let commit = self.commit(who, command)?;
                match command.name.as_str() {
                    "commit" => self.call(who, commit)?,
                    _ => {
                        let producer = producer(command)?;
                        self.call(who, StageOffsets { producer, verified_at: None, commit })?
                    }
                }
            }
            "end" => self.end(command)?,
            "fetch" => self.about_group(command, |group| OffsetFetch {
                group,
                member: None,
                topics: None,
                require_stable: command.word(1).is_ok(),
            })?,
            "delete-offsets" => self.delete_offsets(command)?,
            "describe" => self.about_group(command, |group| DescribeGroup { group })?,
            "delete" => self.about_group(command, |group| DeleteGroup { group })?,
            "list" => self.list(command)?,
            "topics-deleted" => {
                let topics =
                    command.words.iter().filter_map(|name| TopicName::new(name).ok()).collect();
                self.submit(Input::TopicsDeleted(topics))?;
                self.wait(Duration::ZERO)?;
            }
            "wait" => self.wait(duration(command.word(0)?)?)?,
            "restart" => self.restart(),
            other => return Err(format!("unknown command {other}")),
        }
        Ok(std::mem::take(&mut self.lines))
    }
}

/// Parses a duration such as `3s`, `1500ms`, `2m` or `7d`.
fn duration(text: &str) -> Result<Duration, String> {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let number: u64 = digits.parse().map_err(|_| format!("invalid duration {text}"))?;
    let unit = match &text[digits.len()..] {
        "ms" => Duration::from_millis(1),
        "s" => Duration::from_secs(1),
        "m" => Duration::from_secs(60),
        "h" => Duration::from_secs(3600),
        "d" => Duration::from_secs(24 * 3600),
        unit => return Err(format!("unknown unit {unit}")),
    };
    Ok(unit * u32::try_from(number).map_err(|error| error.to_string())?)
}

/// Parses a producer: `producer=7 epoch=1`.
fn producer(command: &Command) -> Result<Producer, String> {
    let id = command.or("producer", "7").parse().map_err(|_| "invalid producer")?;
    let epoch = command.or("epoch", "0").parse().map_err(|_| "invalid epoch")?;
    Ok(Producer { id: ProducerId(id), epoch: ProducerEpoch(epoch) })
}

/// Parses a partition: `logs-0`.
fn partition_name(text: &str) -> Option<(TopicName, PartitionIndex)> {
    let (topic, partition) = text.rsplit_once('-')?;
    Some((TopicName::new(topic).ok()?, PartitionIndex(partition.parse().ok()?)))
}

/// Encodes a subscription as clients do.
fn subscription<'a>(topics: impl Iterator<Item = &'a str>, owned: &str) -> Bytes {
    let owned = owned.split(',').filter_map(partition_name);
    let subscription = Subscription {
        topics: topics.filter_map(|name| TopicName::new(name).ok()).collect(),
        owned: owned.map(|(topic, partition)| TopicPartition { topic, partition }).collect(),
        ..Subscription::default()
    };
    subscription.encode()
}

/// Declares a test for each script, named after its file.
macro_rules! scripts {
    ($($name:ident)*) => {
        $(
            #[test]
            fn $name() -> Result<(), String> {
                run_script(stringify!($name))
            }
        )*

        #[test]
        fn every_script_has_a_test() {
            let tested = [$(stringify!($name)),*];
            let scripts = std::fs::read_dir(scripts_dir()).expect("list the scripts");
            for script in scripts {
                let path = script.expect("an entry").path();
                let name = path.file_stem().and_then(|name| name.to_str()).expect("a name");
                assert!(tested.contains(&name), "no test runs {name}");
            }
        }
    };
}

fn scripts_dir() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/scripts")
}

fn run_script(name: &str) -> Result<(), String> {
    let path = scripts_dir().join(name).with_extension("txt");
    super::check(&path, &mut Scenario::new(GroupConfig::default()))
}

scripts! {
    a_deleted_topic_reaches_only_its_groups
    administrators_remove_static_members
    assignments_have_limits
    assignor_that_no_member_chose
    classic_member_does_not_join_again
    commits_are_fenced
    commits_have_limits
    consumer_joins_while_a_classic_member_gets_its_id
    consumers_are_fenced
    consumers_commit_in_transactions_kip_447
    consumers_commit_what_they_read_kip_1251
    consumers_offsets_expire_after_the_last_has_left
    consumers_wait_for_a_lost_response
    each_new_member_extends_the_initial_delay
    expiry_scan_in_the_same_tick_as_the_last_session
    first_join_waits_for_others
    group_size_is_limited
    groups_are_deleted
    groups_are_listed_and_described
    groups_become_classic_again
    groups_without_members_become_classic
    heartbeats_and_generations
    instance_ids_in_groups_of_both_protocols
    large_deletions_are_split
    leader_is_replaced
    member_id_is_required_kip_394
    members_join_again
    members_leave
    new_member_times_out_kafka_9752
    no_member_syncs_kafka_12890
    offsets_are_deleted_kip_496
    offsets_expire_kip_211
    offsets_expire_no_earlier_after_a_restart_kafka_8069
    offsets_in_transactions_kip_447
    offsets_with_a_retention_of_their_own
    offsets_without_members
    parked_members_do_not_expire_kafka_8896
    protocols_are_agreed_on
    rebalance_timeout
    restart_before_the_assignment
    restart_keeps_members_and_offsets
    restart_while_joins_are_parked
    second_member_causes_a_rebalance
    session_timeout
    session_timeout_limits
    static_consumer_leaves_while_it_revokes
    static_leader_bounces_kip_814
    static_member_bounces
    static_member_id_survives_a_restart_kafka_10284
    static_member_is_back_while_syncs_wait_kafka_9801
    static_member_is_fenced
    static_member_with_a_zero_rebalance_timeout
    topics_are_deleted
    zombie_commits
}
