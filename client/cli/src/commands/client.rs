//! `sapwood client list`: shows who uses the cluster, and how much.

use std::io::Write;

use clap::{Args, Subcommand};
use client::admin::{Admin, merge_clients};
use protocol::extension::{ClientActivity, ListClients};

use crate::brokers::BrokerArgs;
use crate::complete;
use crate::failure::{Failure, Outcome};
use crate::output::{Cell, Column, Listing, OutputArgs, shortened};

/// Inspect clients.
#[derive(Debug, Subcommand)]
pub enum Client {
    /// List the clients of all brokers, the busiest first; rates cover the last 10 to 15 seconds
    #[command(visible_alias = "ls")]
    List(List),
}

/// The arguments of `sapwood client list`.
#[derive(Debug, Args)]
pub struct List {
    /// Only the clients of this topic, and their traffic with it
    #[arg(short, long, value_name = "TOPIC", add = complete::topics())]
    topic: Option<String>,
    /// Only the clients of this user
    #[arg(long, value_name = "USER")]
    user: Option<String>,
    /// Only clients that a quota is holding back
    #[arg(long)]
    throttled: bool,
    /// Only clients that were sent an error, or cannot log in
    #[arg(long)]
    errors: bool,
    /// Include clients that have neither written nor read records, such as the brokers and admin
    /// tools
    #[arg(short, long)]
    all: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[
    Column::text("client"),
    Column::text("user"),
    Column::text("address"),
    Column::text("software").minor(),
    Column::number("in_bytes_s").essential(),
    Column::number("out_bytes_s").essential(),
    Column::number("requests_s").wide(),
    Column::number("connections").wide(),
    Column::number("idle_ms").wide(),
    Column::number("throttled_ms"),
    Column::text("acks"),
    Column::text("topics"),
    Column::prose("last_error"),
    Column::number("last_write_ms").wide(),
    Column::number("held_bytes").wide(),
    Column::text("memory_usage").wide(),
];

impl Client {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let Self::List(list) = self;
        let mut outcome = Outcome::default();
        let mut clients =
            clients(&list.brokers.admin()?, list.topic.as_deref(), &mut outcome).await?;
        if !list.all {
            for client in &mut clients {
                forget_own_error(client);
            }
        }
        clients.retain(|client| {
            (list.all || client.is_notable())
                && list.user.as_ref().is_none_or(|user| {
                    [&*client.principal, user_of(client)].contains(&user.as_str())
                })
                && (client.is_throttled || !list.throttled)
                && (client.last_error.is_some() || !list.errors)
        });
        list.output.print(out, &listing(&clients))?;
        outcome.done()
    }
}

/// Returns the clients of all brokers, the busiest first.
pub(super) async fn clients(
    admin: &Admin,
    topic: Option<&str>,
    outcome: &mut Outcome,
) -> Result<Vec<ClientActivity>, Failure> {
    let reports = outcome.record_partial(admin.ask_all(&ListClients {}, "list the clients").await?);
    Ok(merge_clients(reports.into_iter().map(|(_, client)| client), topic))
}

/// Forgets the error of an admin command of this tool, since its user has seen it or it was
/// retried.
fn forget_own_error(client: &mut ClientActivity) {
    if client.client_id == "sapwood" && client.software.starts_with("sapwood") {
        client.last_error.take_if(|error| {
            error.api != protocol::messages::ApiKey::Produce as i16
                && error.code != protocol::ErrorCode::SaslAuthenticationFailed.code()
        });
    }
}

pub(super) fn user_of(client: &ClientActivity) -> &str {
    client.principal.strip_prefix("User:").unwrap_or(&client.principal)
}

pub(super) fn listing(clients: &[ClientActivity]) -> Listing {
    let mut listing = Listing::new(COLUMNS);
    for activity in clients {
        let topics: Vec<String> =
            activity.topics.iter().map(|topic| topic.name().to_owned()).collect();
        let shown =
            if topics.is_empty() { "-".into() } else { shortened(topics.clone()).join(",") };
        let error = activity.last_error.as_ref().map(|error| {
            Cell::shown(error.to_string(), format!("{error}, {} s ago", error.age_ms / 1000))
        });
        listing.row([
            activity.client_id.as_str().into(),
            user_of(activity).into(),
            activity.address.as_str().into(),
            Some(activity.software.as_str()).filter(|software| !software.is_empty()).into(),
            Cell::bytes(Some(activity.bytes().0)),
            Cell::bytes(Some(activity.bytes().1)),
            activity.requests.into(),
            activity.connections.into(),
            Cell::duration(Some(activity.idle_ms)),
            Cell::duration(Some(activity.throttled_ms).filter(|ms| *ms > 0)),
            activity.acks.map(acks_name).into(),
            Cell::shown(topics, shown),
            error.into(),
            Cell::duration(activity.last_write_ms),
            Cell::bytes(Some(activity.held_bytes())),
            memory_usage(activity),
        ]);
    }
    listing
}

/// Returns `acks` as a producer's configuration has it.
fn acks_name(code: i16) -> String {
    if code < 0 { "all".to_owned() } else { code.to_string() }
}

/// Returns the bytes that the client's tenant holds for each purpose.
fn memory_usage(client: &ClientActivity) -> Cell {
    let all: Vec<String> =
        client.memory_usage.iter().map(|(purpose, bytes)| format!("{purpose}={bytes}")).collect();
    let shown = if all.is_empty() { "-".into() } else { all.join(",") };
    Cell::shown(all, shown)
}
