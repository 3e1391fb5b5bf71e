//! Shell completion for names that must be fetched from the cluster: topics, groups, transactional
//! ids and subjects.
//!
//! The shell runs this program with the incomplete command line. The user is waiting, so brokers
//! get little time to respond, and an error yields no completions: an error message would garble
//! the line being typed.

use std::ffi::{OsStr, OsString};
use std::time::Duration;

use clap::Parser;
use clap_complete::engine::{ArgValueCompleter, CompletionCandidate};
use client::admin::{Admin, TransactionFilter};
use client::cluster::TopicSelection;
use client::error::Error;
use client::untrusted::is_plain_word;
use schemas::Registry;

use crate::brokers::BrokerArgs;

/// The time limit for completions.
const TIME_LIMIT: Duration = Duration::from_millis(800);

/// Completes the name of a topic.
pub fn topics() -> ArgValueCompleter {
    ArgValueCompleter::new(|typed: &OsStr| candidates(typed, topic_names))
}

/// Completes the id of a group.
pub fn groups() -> ArgValueCompleter {
    ArgValueCompleter::new(|typed: &OsStr| candidates(typed, group_names))
}

/// Completes a transactional id.
pub fn transactions() -> ArgValueCompleter {
    ArgValueCompleter::new(|typed: &OsStr| candidates(typed, transactional_ids))
}

/// Completes a subject of the schema registry.
pub fn subjects() -> ArgValueCompleter {
    ArgValueCompleter::new(|typed: &OsStr| candidates(typed, subject_names))
}

async fn subject_names(admin: Admin) -> Result<Vec<String>, Error> {
    Ok(Registry::of_cluster(admin.cluster().clone()).subjects().await.unwrap_or_default())
}

async fn topic_names(admin: Admin) -> Result<Vec<String>, Error> {
    let view = admin.cluster().refresh(TopicSelection::All).await?;
    let topics = view.topics.values().filter(|topic| !topic.internal);
    Ok(topics.map(|topic| topic.name.to_string()).collect())
}

/// Returns the ids of all groups.
pub(crate) async fn group_names(admin: Admin) -> Result<Vec<String>, Error> {
    Ok(admin.list_groups().await?.into_iter().map(|group| group.group).collect())
}

/// Returns all transactional ids.
pub(crate) async fn transactional_ids(admin: Admin) -> Result<Vec<String>, Error> {
    let listed = admin.list_transactions(&TransactionFilter::default()).await?;
    Ok(listed.into_iter().map(|transaction| transaction.id).collect())
}

fn candidates<F>(typed: &OsStr, fetch: impl FnOnce(Admin) -> F) -> Vec<CompletionCandidate>
where
    F: Future<Output = Result<Vec<String>, Error>>,
{
    let Some(typed) = typed.to_str() else { return Vec::new() };
    let names = names(fetch).unwrap_or_default();
    // Bash inserts a completion without quoting it.
    let is_safe = |name: &String| is_plain_word(name) && !name.starts_with('-');
    let matching = names.into_iter().filter(|name| name.starts_with(typed) && is_safe(name));
    matching.map(CompletionCandidate::new).collect()
}

fn names<F>(fetch: impl FnOnce(Admin) -> F) -> Option<Vec<String>>
where
    F: Future<Output = Result<Vec<String>, Error>>,
{
    let admin = brokers(std::env::args_os()).admin().ok()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
    runtime.block_on(async { tokio::time::timeout(TIME_LIMIT, fetch(admin)).await.ok()?.ok() })
}

/// Parses the broker arguments in the incomplete command line, and ignores the rest.
fn brokers(line: impl Iterator<Item = OsString>) -> BrokerArgs {
    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        brokers: BrokerArgs,
    }
    const FLAGS: &[&str] =
        &["-b", "--brokers", "--bootstrap-server", "--profile", "--command-config"];
    let mut words = line.skip_while(|word| word != "--").filter_map(|word| word.into_string().ok());
    let mut found = vec!["sapwood".to_owned()];
    while let Some(word) = words.next() {
        let is_flag = FLAGS.contains(&word.as_str());
        if let Some(value) = is_flag.then(|| words.next()).flatten() {
            found.extend([word, value]);
        } else if FLAGS.iter().any(|flag| word.starts_with(&format!("{flag}="))) {
            found.push(word);
        }
    }
    Line::try_parse_from(found).unwrap_or_else(|_| Line::parse_from(["sapwood"])).brokers
}
