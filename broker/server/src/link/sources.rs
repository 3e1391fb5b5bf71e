//! The sources of links: this broker's connections to them, and the progress of the copying.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use client::admin::Committed;
use client::cluster::{ClusterView, TopicSelection};
use client::platform::{Clock, Connector};
use client::{Address, Cluster, ClusterOptions, pattern};
use config::BrokerConfig;
use engine::controller::{ApiError, find_link};
use engine::metadata::Links;
use parking_lot::Mutex;
use platform::Platform;
use protocol::ids::{Offset, ProducerId, TimestampMs};
use protocol::link::LinkSpec;
use protocol::{ErrorCode, StrBytes};
use regex::Regex;
use tokio::sync::Notify;
use tokio::time::Instant;
use tracing::{info, warn};

use super::LinkManager;
use super::client_settings;
use crate::logs::hosted::Key;
use crate::scheduling::throttle::Throttle;
use crate::telemetry::{Gauge, LinkMetrics};

/// The time limit for an operation at the source, including retries.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum number of patterns in each list of a link.
const PATTERNS_MAX: usize = 100;

/// The maximum number of events of a link that are kept, and of the problems that one task reports.
const MESSAGES_MAX: usize = 100;

/// The sources of all links. It is empty until a link is used.
#[derive(Debug)]
pub(super) struct LinkSources {
    /// The platform's own connector, without the TLS that this cluster's brokers use among
    /// themselves.
    connector: Arc<dyn Connector>,
    open: Mutex<BTreeMap<String, Arc<LinkSource>>>,
    /// The number of running copiers of all links. Each has at most one fetch in flight.
    pub(super) copiers: Gauge,
}

/// The source of a link, according to one version of the link's definition.
#[derive(Debug)]
pub(crate) struct LinkSource {
    /// The definition as it is stored, with its secrets encrypted.
    pub(crate) spec: LinkSpec,
    /// The connections, which are opened when they are first needed.
    pub(crate) cluster: Cluster,
    pub(crate) topics: Selection,
    pub(crate) groups: Selection,
    /// Limits the bytes that this broker copies.
    pub(crate) throttle: Throttle,
    /// The partitions that this broker copies.
    pub(crate) progress: Mutex<BTreeMap<Key, CopyProgress>>,
    /// The offsets of the groups that this broker coordinates, by group.
    pub(crate) offsets: tokio::sync::Mutex<BTreeMap<String, CopiedOffsets>>,
    pub(crate) metrics: LinkMetrics,
    /// Starts the next sync of the settings at once.
    pub(crate) wants_settings: Notify,
    /// The current problems of each task.
    problems: Mutex<BTreeMap<&'static str, Vec<String>>>,
    events: Mutex<VecDeque<String>>,
}

/// The progress of copying one partition.
#[derive(Clone, Debug, Default)]
pub(crate) struct CopyProgress {
    /// The high watermark in the source's latest response.
    pub(crate) source_high_watermark: Option<Offset>,
    /// The last time at which the copy was empty, or had all records of the source.
    pub(crate) complete_at: Option<TimestampMs>,
    /// The producer of the last batch that was copied, and the time of that copy.
    pub(crate) last_write: Option<(ProducerId, Instant)>,
    /// The reason why the latest attempt failed.
    pub(crate) problem: Option<String>,
}

/// The progress of copying one group's offsets.
#[derive(Debug, Default)]
pub(crate) struct CopiedOffsets {
    /// The offsets that were committed here.
    pub(crate) committed: Committed,
    /// The offsets that are ahead of the copy.
    pub(crate) waiting: Committed,
}

/// The names that a link's patterns select.
#[derive(Debug)]
pub(crate) struct Selection {
    included: Vec<Regex>,
    excluded: Vec<Regex>,
}

impl LinkManager {
    /// Returns the source of a link.
    pub(crate) fn source(&self, name: &str) -> Result<Arc<LinkSource>, ApiError> {
        // The image is read under the lock, so that a slow caller cannot bring back an older
        // definition.
        let mut open = self.sources.open.lock();
        let image = self.node.image();
        let link = find_link(name, &image)?;
        // The broker that copies the ACLs may have an authorizer although this one has none.
        if self.access.authorizer.is_none()
            && !self.node.config().links.link_allow_wider_access
            && image.links().has_acls(name)
        {
            let message = "the source has ACLs, but authorizer.class.name is not set here";
            return Err(ApiError::new(ErrorCode::InvalidConfig, message));
        }
        if let Some(source) = open.get(name).filter(|source| source.spec == link.spec) {
            return Ok(Arc::clone(source));
        }
        let source = Arc::new(self.sources.prepare(
            link.spec.clone(),
            &self.node.config(),
            &self.node.platform,
        )?);
        open.insert(name.to_owned(), Arc::clone(&source));
        Ok(source)
    }

    /// Checks that metadata has come from the cluster for which the link was created. Its addresses
    /// may lead to another one by now.
    pub(crate) fn check_source(
        &self,
        source: &LinkSource,
        view: &ClusterView,
    ) -> Result<(), String> {
        let image = self.node.image();
        let link = find_link(&source.spec.name, &image).map_err(|refusal| refusal.message)?;
        let expected = &*link.source_cluster_id;
        match view.cluster_id.as_deref().unwrap_or_default() {
            _ if view.brokers.is_empty() => Err("the source has not been reached yet".into()),
            found if found == expected => Ok(()),
            found => {
                Err(format!("the source's addresses lead to cluster {found}, not to {expected}"))
            }
        }
    }
}

impl LinkSources {
    pub(super) fn new(connector: Arc<dyn Connector>) -> Self {
        Self { connector, open: Mutex::default(), copiers: Gauge::default() }
    }

    /// Validates a definition, and returns its source without connecting to it.
    pub(super) fn prepare(
        &self,
        spec: LinkSpec,
        config: &BrokerConfig,
        platform: &Platform,
    ) -> Result<LinkSource, ApiError> {
        let invalid = |message| ApiError::new(ErrorCode::InvalidConfig, message);
        let options = self.options(&spec, config, platform).map_err(invalid)?;
        Ok(LinkSource {
            cluster: Cluster::lazily(options),
            topics: Selection::new(&spec.topics, &spec.exclude_topics).map_err(invalid)?,
            groups: Selection::new(&spec.groups, &spec.exclude_groups).map_err(invalid)?,
            throttle: Throttle::default(),
            progress: Mutex::default(),
            offsets: tokio::sync::Mutex::default(),
            metrics: LinkMetrics::default(),
            wants_settings: Notify::new(),
            problems: Mutex::default(),
            events: Mutex::default(),
            spec,
        })
    }

    /// Drops the sources of links that have ended.
    pub(super) fn retain(&self, links: &Links) {
        self.open.lock().retain(|name, _| links.get(name).is_some());
    }

    fn options(
        &self,
        spec: &LinkSpec,
        config: &BrokerConfig,
        platform: &Platform,
    ) -> Result<ClusterOptions, String> {
        let bootstrap = Address::parse_list(&spec.bootstrap).map_err(|error| error.to_string())?;
        let mut options = ClusterOptions::new(bootstrap);
        let clock = platform.clock;
        options.platform = client::Platform {
            connector: Arc::clone(&self.connector),
            clock: Clock::from_fn(move || clock.wall()),
            random: platform.random.for_client(),
        };
        options.operation_timeout = OPERATION_TIMEOUT;
        options.connection.client_id = StrBytes::from_string(format!("sapwood-link-{}", spec.name));
        client_settings::check_access(&spec.settings, config)?;
        let settings = client_settings::open(&spec.settings, config)?;
        settings.apply_to_cluster(&mut options).map_err(|error| error.to_string())?;
        Ok(options)
    }
}

impl LinkSource {
    /// Connects to the source, and returns its cluster id.
    pub(crate) async fn cluster_id(&self) -> Result<String, client::Error> {
        let view = self.cluster.refresh(TopicSelection::Brokers).await?;
        Ok(view.cluster_id.clone().unwrap_or_default())
    }

    /// Replaces the problems of a task, and logs those that are new.
    pub(crate) fn set_problems(&self, task: &'static str, mut problems: Vec<String>) {
        let more = problems.len().saturating_sub(MESSAGES_MAX);
        problems.truncate(MESSAGES_MAX);
        if more > 0 {
            problems.push(format!("and {more} more problems with {task}"));
        }
        let mut all = self.problems.lock();
        let known = all.entry(task).or_default();
        for problem in problems.iter().filter(|problem| !known.contains(problem)) {
            warn!(
                link = self.spec.name.as_str(),
                problem = problem.as_str(),
                "a link has a problem"
            );
        }
        if problems.is_empty() && !known.is_empty() {
            info!(link = self.spec.name.as_str(), task, "the problems of a link are resolved");
        }
        *known = problems;
    }

    /// Returns the current problems of all tasks.
    pub(crate) fn problems(&self) -> Vec<String> {
        self.problems.lock().values().flatten().cloned().collect()
    }

    /// Logs an event that an operator should know about, and keeps it for the description of the
    /// link.
    pub(crate) fn report(&self, event: String) {
        warn!(link = self.spec.name.as_str(), "{event}");
        let mut events = self.events.lock();
        if events.len() == MESSAGES_MAX {
            events.pop_front();
        }
        events.push_back(event);
    }

    /// Returns the most recent events, the oldest first.
    pub(crate) fn events(&self) -> Vec<String> {
        self.events.lock().iter().cloned().collect()
    }
}

impl Selection {
    /// The selection of every name.
    pub(crate) const ALL: &Self = &Self { included: Vec::new(), excluded: Vec::new() };

    fn new(included: &[String], excluded: &[String]) -> Result<Self, String> {
        Ok(Self { included: compile(included)?, excluded: compile(excluded)? })
    }

    /// Returns whether the selection has every name that it does not exclude.
    pub(crate) fn is_open_ended(&self) -> bool {
        self.included.is_empty()
    }

    /// Returns whether the name is selected.
    pub(crate) fn has(&self, name: &str) -> bool {
        let matches = |patterns: &[Regex]| patterns.iter().any(|pattern| pattern.is_match(name));
        (self.included.is_empty() || matches(&self.included)) && !matches(&self.excluded)
    }
}

fn compile(patterns: &[String]) -> Result<Vec<Regex>, String> {
    if patterns.len() > PATTERNS_MAX {
        let count = patterns.len();
        return Err(format!("a list has {count} patterns; the maximum is {PATTERNS_MAX}"));
    }
    let one = |text: &String| {
        pattern::whole(text).map_err(|error| {
            // The earlier lines only repeat the pattern.
            let error = error.to_string();
            let reason = error.lines().last().unwrap_or_default().trim_start_matches("error: ");
            format!("invalid regular expression {text:?}: {reason}; `.*` matches any text")
        })
    };
    patterns.iter().map(one).collect()
}
