//! `sapwood bench run`: runs a workload of OpenMessaging's benchmark.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use clap::Args;
use cli::terminal::print_note;
use cli::{BrokerArgs, Failure, key_value};
use client::admin::{Admin, NewTopic};
use client::offsets::OffsetAt;
use client::settings::{InvalidSetting, Settings};
use protocol::ids::TopicName;

use super::args::{ADVANCED, ProducerArgs};
use super::consume::consumer_options;
use super::outputs::Outputs;
use super::session::{Session, run_id};
use super::topic::create;
use crate::engine::{Backlog, Plan, Reading, Subscription, Writing};
use crate::openmessaging::{Driver, InvalidFile, OmbWorkload};
use crate::quantity::Rate;
use crate::result::RunInfo;
use crate::verify::TAG_LEN;
use crate::workload::{Content, Sizes, Workload};

/// The time for which readers wait for records that have been written but not yet read.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// A backlog counts as drained when at most this many records are left.
const BACKLOG_LEFT: f64 = 1000.0;

/// The arguments of `sapwood bench run`.
#[derive(Debug, Args)]
pub(super) struct Run {
    /// The workload file
    #[arg(value_name = "WORKLOAD.yaml")]
    workload: PathBuf,
    /// The driver file, for the settings of topics and clients
    #[arg(long, value_name = "DRIVER.yaml")]
    driver: Option<PathBuf>,
    /// Override a value of the workload, such as testDurationMinutes=0.5; may be given more than
    /// once
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = key_value)]
    set: Vec<(String, String)>,
    /// Do not delete the topics after the run
    #[arg(long, help_heading = ADVANCED)]
    keep_topics: bool,
    #[command(flatten)]
    producer: ProducerArgs,
    #[command(flatten)]
    outputs: Outputs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Run {
    pub(super) async fn run(mut self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let text = read(&self.workload)?;
        let (workload, unknown_keys) = OmbWorkload::read(&text, &self.set)
            .map_err(|error| invalid_file(&self.workload, error))?;
        warn(&self.workload, &unknown_keys);
        self.producer.txn_ms = self.producer.txn_ms.or(workload.transaction_duration_ms);
        let driver = self.driver()?;
        if workload.producer_rate == 0.0 && workload.phases.is_empty() {
            print_note(
                "warning: producerRate 0 is a closed loop here; `sapwood bench` finds the highest rate",
            );
        }
        let records = self.records(&workload)?;
        let mut session = Session::open(&self.brokers).await?;
        let run = run_id();
        let topics = topics(&workload, &driver, run)?;
        create(&session.cluster, &topics).await?;
        let plan = self.plan(&session, &workload, records, run, &topics)?;
        let result =
            session.run_plan(&plan, &run_info(&workload, &driver), &self.outputs, out).await;
        if !self.keep_topics {
            let deleted = Admin::new(session.cluster.clone()).delete_topics(&plan.topics).await;
            if let Err(error) = deleted {
                print_note(format_args!("warning: {}", Failure::from(error)));
            }
        }
        result
    }

    /// Reads the driver file. Settings on the command line override those in the file.
    fn driver(&mut self) -> Result<Driver, Failure> {
        let Some(path) = self.driver.clone() else { return Ok(Driver::default()) };
        let (driver, unknown_keys) =
            Driver::read(&read(&path)?).map_err(|error| invalid_file(&path, error))?;
        warn(&path, &unknown_keys);
        let settings = driver.client_settings().map_err(|error| invalid_file(&path, error))?;
        let mut known = Vec::new();
        for (key, value) in settings {
            match Settings::default().set(&key, &value) {
                Err(InvalidSetting::Unknown { .. }) => warn(&path, &[key]),
                Err(error) => return Err(error.into()),
                Ok(()) => known.push((key, value)),
            }
        }
        self.brokers.add_defaults(known);
        Ok(driver)
    }

    fn records(&self, workload: &OmbWorkload) -> Result<Workload, Failure> {
        let given = workload.payload_file.as_deref().filter(|_| !workload.use_randomized_payloads);
        let content = match given.map(|file| (file, find(&self.workload, file))) {
            Some((_, Some(path))) => {
                let operation = format!("read {}", path.display());
                let bytes =
                    std::fs::read(&path).map_err(|error| Failure::other(&operation, &error))?;
                Content::Given(vec![Bytes::from(bytes)])
            }
            Some((file, None)) => {
                print_note(format_args!(
                    "warning: {file} does not exist; sending random bytes instead"
                ));
                Content::Generated { entropy: 1.0 }
            }
            None if workload.use_randomized_payloads => {
                Content::Generated { entropy: workload.random_bytes_ratio }
            }
            None => Content::Generated { entropy: 1.0 },
        };
        let sizes = Sizes::Fixed(workload.message_size.max(1));
        Ok(Workload { sizes, keys: workload.keys(), content, headers: 0 })
    }

    fn plan(
        &self,
        session: &Session,
        workload: &OmbWorkload,
        records: Workload,
        run: u64,
        topics: &[NewTopic],
    ) -> Result<Plan, Failure> {
        // End-to-end latency is measured from the scheduled send time, which is stored in the
        // record's verification tag. Values that are too short to hold a tag are sent
        // without one.
        let is_tagged = workload.is_read() && workload.message_size >= TAG_LEN;
        let group = |number| Subscription::Group(format!("sub-{number:03}-{run:016x}"));
        let phases = workload.phases();
        let has_transactions = self.producer.txn_ms.is_some();
        let reading = Reading {
            subscriptions: (0..workload.subscriptions_per_topic).map(group).collect(),
            consumers: workload.consumer_per_subscription,
            count: None,
            options: consumer_options(&self.brokers, OffsetAt::Start, has_transactions)?,
            is_verified: is_tagged,
            is_from_start: true,
            idle_timeout: IDLE_TIMEOUT,
        };
        let bytes = workload.consumer_backlog_size_gb * 1024.0 * 1024.0 * 1024.0;
        let left =
            (1.0 - workload.backlog_drain_ratio) * bytes / workload.message_size.max(1) as f64;
        let backlog = Backlog { bytes: bytes as u64, records_left: left.max(BACKLOG_LEFT) as u64 };
        let name =
            |topic: &NewTopic| TopicName::new(&topic.name).expect("the generated name is valid");
        Ok(Plan {
            run,
            cluster: session.options(),
            topics: topics.iter().map(name).collect(),
            writing: Some(Writing {
                workload: records,
                rate: match phases.first() {
                    Some(phase) => Rate::PerSecond(phase.segment.from),
                    None if workload.producer_rate == 0.0 => Rate::Max,
                    None => Rate::PerSecond(workload.producer_rate),
                },
                producers: workload.producers_per_topic,
                count: None,
                options: self.producer.options(&self.brokers)?,
                is_tagged,
                transaction_length: self.producer.transaction_length(),
            }),
            reading: workload.is_read().then_some(reading),
            warmup: workload.warmup(),
            duration: Some(workload.duration()),
            grace: Plan::GRACE,
            interval: self.outputs.interval(),
            backlog: (workload.consumer_backlog_size_gb > 0.0).then_some(backlog),
            phases,
        })
    }
}

fn topics(workload: &OmbWorkload, driver: &Driver, run: u64) -> Result<Vec<NewTopic>, Failure> {
    let configs = driver.topic_settings().map_err(|InvalidFile(what)| Failure::usage(what))?;
    let topic = |number| NewTopic {
        partitions: Some(workload.partitions_per_topic),
        replicas: driver.replication_factor,
        configs: configs.clone(),
        ..NewTopic::new(format!("sapwood-bench-{run:016x}-{number:05}"))
    };
    Ok((0..workload.topics).map(topic).collect())
}

fn run_info(workload: &OmbWorkload, driver: &Driver) -> RunInfo {
    let driver = if driver.name.is_empty() { "Kafka" } else { &driver.name };
    RunInfo {
        workload: workload.name.clone(),
        driver: driver.into(),
        message_size: workload.message_size as u64,
        topics: workload.topics,
        partitions: usize::try_from(workload.partitions_per_topic).unwrap_or(0),
        producers_per_topic: workload.producers_per_topic,
        consumers_per_topic: workload.consumer_per_subscription,
        target_rate: Some(workload.producer_rate).filter(|rate| *rate > 0.0),
    }
}

/// Finds a payload file. In OpenMessaging's workloads, its path is relative to the repository root,
/// one level above the workload file.
fn find(workload: &Path, file: &str) -> Option<PathBuf> {
    let dir = workload.parent().unwrap_or(Path::new("."));
    let candidates = [PathBuf::from(file), dir.join(file), dir.join("..").join(file)];
    candidates.into_iter().find(|path| path.is_file())
}

fn read(path: &Path) -> Result<String, Failure> {
    let read_error = |error: std::io::Error| {
        Failure::usage(format!("cannot read {}", path.display())).because(error.to_string())
    };
    std::fs::read_to_string(path).map_err(read_error)
}

fn invalid_file(path: &Path, InvalidFile(what): InvalidFile) -> Failure {
    Failure::usage(format!("{} is not valid", path.display())).because(what)
}

fn warn(path: &Path, unknown_keys: &[String]) {
    for key in unknown_keys {
        print_note(format_args!("warning: {}: ignoring \"{key}\"", path.display()));
    }
}
