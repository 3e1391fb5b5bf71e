//! The table of settings, with one row per key.

use std::time::Duration;

use super::invalid_value::InvalidValue;
use super::{Kind, parse, sasl, tls};
use crate::cluster::ClusterOptions;
use crate::consumer::ConsumerOptions;
use crate::producer::ProducerOptions;
use protocol::StrBytes;

/// A setting.
#[derive(Debug)]
pub(super) struct Setting {
    /// The name in the Java client.
    pub(super) name: &'static str,
    /// Other names in librdkafka.
    aliases: &'static [&'static str],
    /// Its effects.
    pub(super) effects: &'static [Effect],
}

/// An effect of a setting, with the function that parses the value.
#[derive(Debug)]
pub(super) enum Effect {
    /// Changes the connection.
    Cluster(fn(&mut ClusterOptions, &str) -> Result<(), InvalidValue>),
    /// Changes the producer.
    Producer(fn(&mut ProducerOptions, &str) -> Result<(), InvalidValue>),
    /// Changes the consumer.
    Consumer(fn(&mut ConsumerOptions, &str) -> Result<(), InvalidValue>),
    /// Only validates the value.
    Checked(fn(&str) -> Result<(), InvalidValue>),
}

pub(super) const fn row(
    name: &'static str,
    aliases: &'static [&'static str],
    effects: &'static [Effect],
) -> Setting {
    Setting { name, aliases, effects }
}

const fn ignored(name: &'static str) -> Setting {
    row(name, &[], &[])
}

use Effect::{Checked, Cluster, Consumer, Producer};

/// All keys that a file of client settings may have.
const SETTINGS: &[Setting] = &[
    row("bootstrap.servers", &["metadata.broker.list"], &[]),
    row("security.protocol", &[], &[Cluster(|_, text| parse::protocol(text))]),
    row(
        "client.id",
        &[],
        &[Cluster(|options, text| {
            options.connection.client_id = StrBytes::from_string(text.to_owned());
            Ok(())
        })],
    ),
    row(
        "request.timeout.ms",
        &["socket.timeout.ms"],
        &[
            Cluster(|options, text| {
                parse::millis(text).map(|span| options.connection.request_timeout = span)
            }),
            Producer(|options, text| parse::millis(text).map(|span| options.ack_timeout = span)),
        ],
    ),
    row(
        "default.api.timeout.ms",
        &[],
        &[Cluster(|options, text| {
            parse::millis(text).map(|span| options.operation_timeout = span)
        })],
    ),
    row(
        "socket.connection.setup.timeout.ms",
        &[],
        &[Cluster(|options, text| {
            parse::long_millis(text).map(|span| options.connection.connect_timeout = span)
        })],
    ),
    row(
        "acks",
        &["request.required.acks"],
        &[Producer(|options, text| parse::acks(text).map(|acks| options.acks = acks))],
    ),
    row(
        "enable.idempotence",
        &[],
        &[Producer(|options, text| parse::boolean(text).map(|is| options.idempotent = is))],
    ),
    row(
        "transactional.id",
        &[],
        &[Producer(|options, text| {
            options.transactional_id = Some(text.to_owned()).filter(|id| !id.is_empty());
            Ok(())
        })],
    ),
    row(
        "transaction.timeout.ms",
        &[],
        &[Producer(|options, text| {
            parse::millis(text).map(|span| options.transaction_timeout = span)
        })],
    ),
    row(
        "compression.type",
        &["compression.codec"],
        &[Producer(|options, text| {
            parse::compression(text).map(|codec| options.compression = codec)
        })],
    ),
    row(
        "batch.size",
        &[],
        &[Producer(|options, text| {
            parse::count(text).map(|bytes| options.batch_bytes = bytes.max(1))
        })],
    ),
    row(
        "linger.ms",
        &["queue.buffering.max.ms"],
        &[Producer(|options, text| parse::long_millis(text).map(|span| options.linger = span))],
    ),
    row(
        "max.in.flight.requests.per.connection",
        &["max.in.flight"],
        &[Producer(|options, text| {
            parse::count_from_one(text).map(|count| options.in_flight_max = count)
        })],
    ),
    row(
        "max.request.size",
        &["message.max.bytes"],
        &[Producer(|options, text| {
            options.request_bytes = parse::count(text)?;
            options.record_bytes = 0;
            Ok(())
        })],
    ),
    row(
        "delivery.timeout.ms",
        &["message.timeout.ms"],
        &[Producer(|options, text| {
            parse::millis(text).map(|span| options.delivery_timeout = span)
        })],
    ),
    row(
        "buffer.memory",
        &[],
        &[Producer(|options, text| {
            parse::long_count(text).map(|bytes| options.buffer_bytes = bytes)
        })],
    ),
    row(
        "group.id",
        &[],
        &[Consumer(|options, text| {
            options.group = Some(text.to_owned());
            Ok(())
        })],
    ),
    row(
        "group.instance.id",
        &[],
        &[Consumer(|options, text| {
            options.instance = Some(text.to_owned());
            Ok(())
        })],
    ),
    row(
        "auto.offset.reset",
        &[],
        &[Consumer(|options, text| parse::reset(text).map(|reset| options.reset = reset))],
    ),
    row(
        "isolation.level",
        &[],
        &[Consumer(|options, text| parse::isolation(text).map(|level| options.isolation = level))],
    ),
    row(
        "session.timeout.ms",
        &[],
        &[Consumer(|options, text| parse::millis(text).map(|span| options.session_timeout = span))],
    ),
    row(
        "heartbeat.interval.ms",
        &[],
        &[Consumer(|options, text| {
            parse::millis(text).map(|span| options.heartbeat_interval = span)
        })],
    ),
    row(
        "max.poll.interval.ms",
        &[],
        &[Consumer(|options, text| {
            parse::millis_from_one(text).map(|span| options.poll_interval_max = span)
        })],
    ),
    row(
        "max.poll.records",
        &[],
        &[Consumer(|options, text| {
            parse::count_from_one(text).map(|count| options.poll_records_max = count)
        })],
    ),
    row(
        "fetch.max.wait.ms",
        &["fetch.wait.max.ms"],
        &[Consumer(|options, text| parse::millis(text).map(|span| options.fetch_wait = span))],
    ),
    row(
        "fetch.min.bytes",
        &[],
        &[Consumer(|options, text| {
            parse::count(text).map(|bytes| options.fetch_bytes_min = bytes)
        })],
    ),
    row(
        "fetch.max.bytes",
        &[],
        &[Consumer(|options, text| {
            parse::count(text).map(|bytes| options.fetch_bytes_max = bytes)
        })],
    ),
    row(
        "max.partition.fetch.bytes",
        &["fetch.message.max.bytes"],
        &[Consumer(|options, text| {
            parse::count(text).map(|bytes| options.partition_bytes_max = bytes)
        })],
    ),
    row(
        "enable.auto.commit",
        &[],
        &[Consumer(|options, text| {
            let interval = options.auto_commit.unwrap_or(AUTO_COMMIT_INTERVAL);
            parse::boolean(text).map(|is| options.auto_commit = is.then_some(interval))
        })],
    ),
    row(
        "auto.commit.interval.ms",
        &[],
        &[Consumer(|options, text| {
            let interval = parse::millis(text)?;
            // Only change the interval: `enable.auto.commit` controls whether automatic commits are
            // enabled.
            options.auto_commit = options.auto_commit.map(|_| interval);
            Ok(())
        })],
    ),
    row(
        "partition.assignment.strategy",
        &[],
        &[Consumer(|options, text| {
            parse::assignors(text).map(|assignors| options.assignors = assignors)
        })],
    ),
    row("group.protocol", &[], &[Checked(parse::classic)]),
    row("partitioner.class", &[], &[Checked(parse::no_partitioner)]),
    row(
        "check.crcs",
        &[],
        &[Consumer(|options, text| parse::boolean(text).map(|is| options.check_crcs = is))],
    ),
    // Internals of other clients.
    ignored("allow.auto.create.topics"),
    ignored("api.version.request"),
    ignored("auto.include.jmx.reporter"),
    ignored("broker.address.family"),
    ignored("broker.version.fallback"),
    ignored("client.dns.lookup"),
    ignored("client.rack"),
    ignored("connections.max.idle.ms"),
    ignored("debug"),
    ignored("enable.metrics.push"),
    ignored("exclude.internal.topics"),
    ignored("interceptor.classes"),
    ignored("key.deserializer"),
    ignored("key.serializer"),
    ignored("log_level"),
    ignored("max.block.ms"),
    ignored("metadata.max.age.ms"),
    ignored("metadata.recovery.strategy"),
    ignored("metric.reporters"),
    ignored("metrics.num.samples"),
    ignored("metrics.recording.level"),
    ignored("metrics.sample.window.ms"),
    ignored("receive.buffer.bytes"),
    ignored("reconnect.backoff.max.ms"),
    ignored("reconnect.backoff.ms"),
    ignored("retries"),
    ignored("retry.backoff.max.ms"),
    ignored("retry.backoff.ms"),
    ignored("send.buffer.bytes"),
    ignored("socket.connection.setup.timeout.max.ms"),
    ignored("socket.keepalive.enable"),
    ignored("statistics.interval.ms"),
    ignored("value.deserializer"),
    ignored("value.serializer"),
];

/// The default commit interval of Java's consumer.
const AUTO_COMMIT_INTERVAL: Duration = Duration::from_secs(5);

/// Key prefixes of unsupported features. Such keys are ignored: they only matter together with
/// `security.protocol`, which is validated.
const IGNORED_PREFIXES: &[&str] = &["ssl.", "sasl.", "security."];

/// The row for all keys with these prefixes.
static PREFIXED: Setting = ignored("ssl.");

/// Values that librdkafka names differently: the key, librdkafka's word and Java's.
const WORDS: &[(&str, &str, &str)] = &[
    ("auto.offset.reset", "smallest", "earliest"),
    ("auto.offset.reset", "beginning", "earliest"),
    ("auto.offset.reset", "largest", "latest"),
    ("auto.offset.reset", "end", "latest"),
    ("auto.offset.reset", "error", "none"),
];

fn all() -> impl Iterator<Item = &'static Setting> {
    SETTINGS.iter().chain(tls::ROWS).chain(sasl::ROWS)
}

impl Setting {
    /// Returns the setting with this name in the Java client or in librdkafka.
    pub(super) fn named(name: &str) -> Option<&'static Self> {
        let prefixed = || IGNORED_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        let aliases = || all().find(|row| row.aliases.contains(&name));
        Self::of_java(name).or_else(aliases).or_else(|| prefixed().then_some(&PREFIXED))
    }

    /// Returns the setting with this name in the Java client.
    pub(super) fn of_java(name: &str) -> Option<&'static Self> {
        all().find(|row| row.name == name)
    }

    /// Converts librdkafka's spelling of a value to the Java client's. Returns other values
    /// unchanged.
    pub(super) fn in_java<'a>(&self, value: &'a str) -> &'a str {
        let meant = WORDS.iter().find(|(key, word, _)| *key == self.name && *word == value);
        meant.map_or(value, |(_, _, word)| word)
    }

    /// Returns whether the value of a key is a secret.
    pub(super) fn is_secret(name: &str) -> bool {
        let lower = name.to_ascii_lowercase();
        ["password", "passphrase", "secret", "jaas", "ssl.key.pem", "keystore.key"]
            .iter()
            .any(|part| lower.contains(part))
    }

    /// Returns the names most similar to an unknown one.
    pub(super) fn nearest(name: &str) -> Vec<&'static str> {
        crate::nearest::nearest(name, all().map(|row| row.name))
    }

    /// Returns whether the setting changes options of this kind.
    pub(super) fn is_for(&self, kind: Kind) -> bool {
        self.effects.iter().any(|effect| effect.kind() == Some(kind))
    }

    /// Checks a value, in the Java client's notation.
    pub(super) fn check(&self, value: &str) -> Result<(), InvalidValue> {
        self.effects.iter().try_for_each(|effect| match effect {
            Cluster(set) => set(&mut ClusterOptions::new(Vec::new()), value),
            Producer(set) => set(&mut ProducerOptions::default(), value),
            Consumer(set) => set(&mut ConsumerOptions::default(), value),
            Checked(check) => check(value),
        })
    }
}

impl Effect {
    fn kind(&self) -> Option<Kind> {
        match self {
            Cluster(_) => Some(Kind::Cluster),
            Producer(_) => Some(Kind::Producer),
            Consumer(_) => Some(Kind::Consumer),
            Checked(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_unique() {
        let mut names: Vec<&str> =
            all().flat_map(|row| row.aliases.iter().chain([&row.name])).copied().collect();
        let all = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), all);
    }

    #[test]
    fn librdkafkas_values_map_to_valid_values_of_javas_client() {
        for (key, word, of_java) in WORDS {
            let setting = Setting::of_java(key).expect("a key of Java's client");
            assert_eq!(setting.in_java(word), *of_java);
            assert_eq!(setting.check(of_java), Ok(()), "{key}={of_java}");
            assert!(setting.check(word).is_err(), "{key}={word} is Java's own word");
        }
    }
}
