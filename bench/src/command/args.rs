//! The arguments that define the load: what to write, how, and how much.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use cli::{AcksArg, BrokerArgs, Codec, DurationArg, Failure};
use client::producer::{Acks, ProducerOptions};

use crate::quantity::{Bytes, Count};
use crate::verify::TAG_LEN;
use crate::workload::{Content, Keys, Sizes, Workload};

/// The duration of a run that has no other limit.
pub(super) const DURATION: Duration = Duration::from_secs(30);

/// The heading in `--help` of the flags that few users need.
pub(super) const ADVANCED: &str = "Advanced";

/// The limits of a run.
#[derive(Clone, Copy, Debug, Args)]
pub(super) struct RunLimits {
    /// Stop after this many records, such as 50k or 2M
    #[arg(short, long, value_name = "COUNT")]
    pub(super) num: Option<Count>,
    /// Stop after this time, not counting the warm-up
    #[arg(short, long, value_name = "TIME", conflicts_with = "num")]
    pub(super) duration: Option<DurationArg>,
    /// Time to run before the measurement starts
    #[arg(long, value_name = "TIME", default_value = "0s")]
    pub(super) warmup: DurationArg,
}

/// The content of records.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Records")]
pub(super) struct RecordArgs {
    /// Size of values: fixed (100, 1KiB), a range (100:2KiB), or many small and few large (zipf,
    /// zipf:MAX)
    #[arg(
        short,
        long,
        value_name = "SIZE",
        default_value = "1KiB",
        conflicts_with = "payload_file"
    )]
    size: Sizes,
    /// Keys: none, seq, cycle:N, random:N or zipf:N, with N different keys
    #[arg(long, value_name = "KEYS", default_value = "none")]
    key: Keys,
    /// Number of headers per record
    #[arg(long, value_name = "N", default_value_t = 0, help_heading = ADVANCED)]
    headers: usize,
    /// Send random lines of this file
    #[arg(long, value_name = "FILE", conflicts_with = "entropy", help_heading = ADVANCED)]
    payload_file: Option<PathBuf>,
    /// Fraction of random bytes, from 0 (compresses to almost nothing) to 1 (does not compress)
    #[arg(long, value_name = "SHARE", default_value_t = 1.0, help_heading = ADVANCED)]
    entropy: f64,
}

/// The options of producers.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Writing")]
pub(super) struct ProducerArgs {
    /// Replicas that must acknowledge a record [default: all]
    #[arg(long, value_enum, allow_hyphen_values = true)]
    acks: Option<AcksArg>,
    /// Compress batches [default: none]
    #[arg(short = 'z', long, value_enum)]
    compression: Option<Codec>,
    /// Time to wait for a batch to fill up [default: 5ms]
    #[arg(long, value_name = "TIME")]
    linger: Option<DurationArg>,
    /// Maximum size of a batch [default: 64KiB]
    #[arg(long, value_name = "SIZE")]
    batch: Option<Bytes>,
    /// Maximum number of in-flight requests per broker [default: 5]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    #[arg(help_heading = ADVANCED)]
    in_flight: Option<u32>,
    /// Size of each producer's buffer [default: 32MiB]
    #[arg(long, value_name = "SIZE", help_heading = ADVANCED)]
    buffer: Option<Bytes>,
    /// Let brokers detect duplicates [default: true with --acks all]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    #[arg(help_heading = ADVANCED)]
    idempotent: Option<bool>,
    /// Write in transactions of this many milliseconds; 0 gives each record its own transaction,
    /// one after the other
    #[arg(long, value_name = "MS")]
    pub(super) txn_ms: Option<u64>,
}

impl RecordArgs {
    /// Returns the workload. If records get a verification tag, their values must be long enough
    /// for it.
    pub(super) fn workload(&self, is_tagged: bool) -> Result<Workload, Failure> {
        if !(0.0..=1.0).contains(&self.entropy) {
            return Err(Failure::usage(format!(
                "--entropy {} is not between 0 and 1",
                self.entropy
            )));
        }
        let content = match &self.payload_file {
            None => Content::Generated { entropy: self.entropy },
            Some(path) => Content::from_file(path)
                .map_err(|error| Failure::other(&format!("read {}", path.display()), &error))?,
        };
        if is_tagged && self.payload_file.is_none() && self.size.min() < TAG_LEN {
            return Err(Failure::usage(format!(
                "values of {} are too short to be verified",
                self.size
            ))
            .because(format!("verification needs {TAG_LEN} bytes per record"))
            .advise(format!("--size {TAG_LEN}")));
        }
        Ok(Workload { sizes: self.size, keys: self.key, content, headers: self.headers })
    }
}

impl ProducerArgs {
    /// Returns the options. Settings from the profile, the config file and `-X` override the
    /// defaults, and flags override those settings.
    pub(super) fn options(&self, brokers: &BrokerArgs) -> Result<ProducerOptions, Failure> {
        let mut options = ProducerOptions {
            batch_bytes: 64 << 10,
            create_topics: false,
            ..ProducerOptions::default()
        };
        brokers.settings()?.apply_to_producer(&mut options);
        if let Some(acks) = self.acks {
            options.acks = acks.into();
        }
        if let Some(codec) = self.compression {
            options.compression = codec.into();
        }
        let replace = |option: &mut usize, given: Option<usize>| *option = given.unwrap_or(*option);
        replace(&mut options.batch_bytes, self.batch.map(|bytes| bytes.0));
        replace(&mut options.buffer_bytes, self.buffer.map(|bytes| bytes.0));
        replace(&mut options.in_flight_max, self.in_flight.map(|count| count as usize));
        options.linger = self.linger.map_or(options.linger, |span| span.0);
        options.request_bytes = options.request_bytes.max(options.batch_bytes);
        if options.acks != Acks::All && self.idempotent == Some(true) {
            return Err(Failure::usage("--idempotent requires --acks all")
                .because("otherwise acknowledged records may be lost"));
        }
        options.idempotent =
            self.idempotent.unwrap_or(options.idempotent) && options.acks == Acks::All;
        self.make_transactional(&mut options)?;
        Ok(options)
    }

    /// Returns the duration of each transaction, if transactions are used.
    pub(super) fn transaction_length(&self) -> Option<Duration> {
        self.txn_ms.map(Duration::from_millis)
    }

    fn make_transactional(&self, options: &mut ProducerOptions) -> Result<(), Failure> {
        match self.transaction_length() {
            Some(_) if !options.idempotent => {
                Err(Failure::usage("--txn-ms requires --acks all and --idempotent")
                    .because("transactions require an idempotent producer"))
            }
            Some(length) => {
                // The coordinator aborts transactions that are open for longer than this.
                options.transaction_timeout = options.transaction_timeout.max(length * 2);
                Ok(())
            }
            None if options.transactional_id.is_some() => {
                Err(Failure::usage("transactional.id is set, but no transaction duration")
                    .advise("--txn-ms 100"))
            }
            None => Ok(()),
        }
    }
}
