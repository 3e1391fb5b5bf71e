//! `sapwood queue create`: creates a topic, a share group and a dead letter topic that fit
//! together.
//!
//! It checks everything before it changes anything. Each step then adds only what is missing, so it
//! can be repeated.

use std::collections::BTreeMap;
use std::io::Write;

use clap::Args;
use client::admin::{Admin, ConfigChange, Isolation, NewTopic, OffsetAt, Resource};
use client::cluster::TopicSelection;
use client::error::{Error, Kind};
use client::replay::TOPIC_KEY;
use client::untrusted::{command_line, shell_word};
use protocol::ErrorCode;
use protocol::ids::{Offset, TopicName};

use super::settings::Settings;
use super::topics::QueueTopic;
use crate::args::DurationArg;
use crate::brokers::BrokerArgs;
use crate::failure::Failure;
use crate::parse::setting;
use crate::terminal::print_note;

const RESET: &str = "share.auto.offset.reset";
const BACKOFF: &str = "share.redelivery.backoff.ms";
const BACKOFF_MAX: &str = "share.redelivery.backoff.max.ms";
const BACKOFF_MS: u64 = 1_000;
const BACKOFF_MAX_MS: u64 = 300_000;
/// The default of `errors.deadletterqueue.topic.name.prefix`.
pub(crate) const DEAD_LETTER_PREFIX: &str = "dlq.";

/// Values of group settings, by their keys.
type Values = BTreeMap<String, String>;

/// The arguments of `sapwood queue create`.
#[derive(Debug, Args)]
pub struct Create {
    /// Name of the topic
    name: String,
    /// Id of the share group [default: NAME]
    #[arg(short, long)]
    group: Option<String>,
    /// Number of partitions; all workers share each one [default: 1]
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// Number of replicas of each partition [default: the cluster's default.replication.factor, or
    /// one on each broker, up to 3]
    #[arg(short, long, visible_alias = "replication-factor", value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replicas: Option<i16>,
    /// Setting of the topic, such as retention.ms=14d; may be given more than once
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = setting)]
    configs: Vec<(String, String)>,
    /// Time that a worker has for a job [default: the cluster's
    /// group.share.record.lock.duration.ms]
    #[arg(long, value_name = "DURATION")]
    lock_duration: Option<DurationArg>,
    /// Number of deliveries after which a job becomes a dead letter [default: the cluster's
    /// group.share.delivery.count.limit]
    #[arg(long, value_name = "N")]
    delivery_limit: Option<u16>,
    /// Wait before the second delivery of a job; it doubles for each further one [default: 1s]
    #[arg(long, value_name = "DURATION")]
    backoff: Option<DurationArg>,
    /// Longest wait between two deliveries [default: 5m]
    #[arg(long, value_name = "DURATION")]
    backoff_max: Option<DurationArg>,
    /// Deliver the jobs of each key one after the other
    #[arg(long)]
    key_order: bool,
    /// Setting of the group, such as share.record.ttl.ms=1h; may be given more than once
    #[arg(long = "group-config", value_name = "KEY=VALUE", value_parser = setting)]
    group_configs: Vec<(String, String)>,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Create {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let name = TopicName::new(&self.name).map_err(|reason| {
            Failure::usage("invalid name of a queue").because(reason.to_string())
        })?;
        let admin = self.brokers.admin()?;
        let is_new = self.check_type(&admin).await?;
        let current = Settings::of(&admin, self.resource()).await?;
        let missing = self.missing_settings(&admin, &current).await?;
        let value = |key| missing.get(key).map(String::as_str).or(current.own(key));
        let jobs = QueueTopic::for_jobs(&admin, self.topic()).await?;
        let dead_letters = match value(TOPIC_KEY).filter(|name| !name.is_empty()) {
            Some(dead_letters) if dead_letters == self.name => {
                return Err(Failure::usage("a queue cannot be its own dead letter topic"));
            }
            Some(dead_letters) => Some(jobs.for_dead_letters(&admin, dead_letters).await?),
            None => None,
        };
        self.configure(&admin, &missing, true).await?;

        jobs.create(&admin, out).await?;
        if jobs.exists() && self.has_topic_options() {
            print_note("warning: -p, -r and -c do not change a topic that exists");
        }
        if let Some(dead_letters) = &dead_letters {
            dead_letters.create(&admin, out).await?;
            dead_letters.warn_of_limits();
        }
        self.configure(&admin, &missing, false).await?;
        let starts_at_earliest = value(RESET) == Some("earliest");
        if starts_at_earliest {
            admin.cluster().retrying(|| self.start(&admin, &name)).await?;
        }
        self.print(out, is_new, starts_at_earliest, &missing)
    }

    fn group(&self) -> &str {
        self.group.as_deref().unwrap_or(&self.name)
    }

    fn resource(&self) -> Resource {
        Resource::Group(self.group().to_owned())
    }

    fn topic(&self) -> NewTopic {
        let replicas = self.replicas;
        let configs = self.configs.clone();
        NewTopic { replicas, configs, ..NewTopic::new(&self.name) }
            .partitions(self.partitions.unwrap_or(1))
    }

    fn has_topic_options(&self) -> bool {
        self.partitions.is_some() || self.replicas.is_some() || !self.configs.is_empty()
    }

    /// Checks that the id can belong to a share group, and returns whether the group is new.
    async fn check_type(&self, admin: &Admin) -> Result<bool, Failure> {
        let id = self.group();
        match admin.describe_any_group(id).await {
            Ok(group) if group.is_share() => Ok(false),
            Ok(group) => Err(Failure::existing(format!("group \"{id}\" is not a share group"))
                .because(format!("it is a {} group", group.group_type.name()))
                .advise("choose another id with --group")),
            // A cluster without share groups has answered only for the other types.
            Err(error) if error.kind() == Kind::NotFound => {
                match admin.describe_share_groups(&[id]).await?.pop() {
                    Some((_, Err(error))) if error.kind() != Kind::NotFound => {
                        Err(Failure::from(error).context("the cluster offers no share groups"))
                    }
                    _ => Ok(true),
                }
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the settings that the group lacks. Fails if an option contradicts an existing
    /// setting. An existing setting takes precedence over a default.
    async fn missing_settings(&self, admin: &Admin, current: &Settings) -> Result<Values, Failure> {
        let mut values = self.given()?;
        for (key, value) in &values {
            let Some(own) = current.own(key).filter(|own| own != value) else { continue };
            let group = self.group();
            let option = shell_word(&format!("{key}={value}")).to_string();
            return Err(Failure::existing(format!("group \"{group}\" already has {key}={own}"))
                .advise(command_line("sapwood group config set", group, &option)));
        }
        let number = |key| values.get(key).map(String::as_str).or(current.own(key))?.parse().ok();
        let dead_letters = format!("{}{}", prefix(admin).await, self.name);
        for (key, default) in defaults(number(BACKOFF), number(BACKOFF_MAX), dead_letters) {
            match current.own(key) {
                _ if values.contains_key(key) => {}
                Some(own) if own != default => print_note(format!("the group keeps {key}={own}")),
                None if !current.has_key(key) => {
                    print_note(format!(
                        "warning: the cluster has no {key}, so it is not set for the queue"
                    ));
                }
                _ => {
                    values.insert(key.to_owned(), default);
                }
            }
        }
        values.retain(|key, _| current.own(key).is_none());
        Ok(values)
    }

    /// Returns the group settings of the command line.
    fn given(&self) -> Result<Values, Failure> {
        let ms = |time: Option<DurationArg>| time.map(|time| time.0.as_millis().to_string());
        let options = [
            ("share.record.lock.duration.ms", ms(self.lock_duration)),
            ("share.delivery.count.limit", self.delivery_limit.map(|limit| limit.to_string())),
            (BACKOFF, ms(self.backoff)),
            (BACKOFF_MAX, ms(self.backoff_max)),
            ("share.key.order", self.key_order.then(|| "true".to_owned())),
        ];
        let options = options.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?)));
        let mut values = Values::new();
        for (key, value) in self.group_configs.iter().cloned().chain(options) {
            if let Some(other) = values.get(&key).filter(|other| **other != value) {
                return Err(Failure::usage(format!("{key} is given as both {other} and {value}")));
            }
            values.insert(key, value);
        }
        Ok(values)
    }

    async fn configure(
        &self,
        admin: &Admin,
        values: &Values,
        validate_only: bool,
    ) -> Result<(), Error> {
        if values.is_empty() {
            return Ok(());
        }
        let set =
            |(key, value): (&String, &String)| (key.clone(), ConfigChange::Set(value.clone()));
        let changes = Vec::from_iter(values.iter().map(set));
        admin.alter_configs(&self.resource(), &changes, validate_only).await
    }

    /// Puts the group at the first record of each partition in which it has no position. That
    /// creates the group.
    async fn start(&self, admin: &Admin, topic: &TopicName) -> Result<(), Error> {
        let view = admin.cluster().require(std::slice::from_ref(topic)).await?;
        let known = match admin.share_offsets(self.group()).await {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => BTreeMap::new(),
            known => known?,
        };
        let partitions =
            view.topics.get(topic).into_iter().flat_map(|topic| topic.topic_partitions());
        let new = partitions
            .filter(|partition| known.get(partition).is_none_or(|offset| offset.start.is_none()));
        let wanted: BTreeMap<_, _> = new.map(|partition| (partition, OffsetAt::Start)).collect();
        if wanted.is_empty() {
            return Ok(());
        }
        let mut starts = BTreeMap::new();
        for (partition, listed) in admin.list_offsets(&wanted, Isolation::ReadUncommitted).await? {
            starts.insert(partition, listed?.offset.unwrap_or(Offset::ZERO));
        }
        match admin.alter_share_offsets(self.group(), &starts).await {
            // Its members start at the first record anyway.
            Err(error) if error.code() == Some(ErrorCode::NonEmptyGroup) => Ok(()),
            altered => altered?.into_iter().try_for_each(|(_, altered)| altered),
        }
    }

    fn print(
        &self,
        out: &mut (dyn Write + Send),
        is_new: bool,
        has_started: bool,
        set: &Values,
    ) -> Result<(), Failure> {
        let group = self.group();
        match (is_new, has_started) {
            (true, true) => writeln!(out, "created share group \"{group}\" at the first record")?,
            (true, false) => writeln!(out, "share group \"{group}\" begins with its first worker")?,
            (false, _) => writeln!(out, "share group \"{group}\" already exists")?,
        }
        for (key, value) in set {
            writeln!(out, "set {key}={value}")?;
        }
        out.flush()?;
        let command = |words, name| command_line(words, name, "");
        print_note(format!(
            "next: start share consumers with group.id={group} that subscribe to {}\n  \
             send jobs:    {}\n  watch them:   {}\n  retry failed: {}",
            self.name,
            command("sapwood topic produce", &self.name),
            command("sapwood group describe", group),
            command("sapwood queue replay", group),
        ));
        Ok(())
    }
}

/// Returns the default settings of a queue's group. If the initial or the maximum backoff is set,
/// the default of the other is adjusted to fit it.
fn defaults(
    backoff_ms: Option<u64>,
    backoff_max_ms: Option<u64>,
    dead_letters: String,
) -> [(&'static str, String); 6] {
    let first_ms = backoff_max_ms.filter(|ms| *ms > 0).map_or(BACKOFF_MS, |ms| ms.min(BACKOFF_MS));
    [
        (RESET, "earliest".into()),
        ("share.isolation.level", "read_committed".into()),
        (BACKOFF, first_ms.to_string()),
        (BACKOFF_MAX, backoff_ms.unwrap_or(0).max(BACKOFF_MAX_MS).to_string()),
        (TOPIC_KEY, dead_letters),
        ("errors.deadletterqueue.copy.record.enable", "true".into()),
    ]
}

/// Returns the prefix of dead letter topics. A user that may not see it gets the default, which the
/// broker then checks.
async fn prefix(admin: &Admin) -> String {
    let read = async {
        let view = admin.cluster().refresh(TopicSelection::Brokers).await.ok()?;
        let broker = Resource::Broker(Some(*view.brokers.keys().next()?));
        let settings = Settings::of(admin, broker).await.ok()?;
        settings.value("errors.deadletterqueue.topic.name.prefix").map(str::to_owned)
    };
    read.await.filter(|prefix| !prefix.is_empty()).unwrap_or_else(|| DEAD_LETTER_PREFIX.to_owned())
}
