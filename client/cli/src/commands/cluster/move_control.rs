//! `sapwood cluster moves`: shows and controls all moves of replicas, regardless of the tool that
//! started them.

use std::collections::BTreeMap;
use std::io::Write;
use std::ops::ControlFlow;

use clap::{Args, Subcommand};
use client::admin::{Admin, ReplicationFactor};
use protocol::ErrorCode;
use protocol::acl::Operation;
use tokio::time::Instant;

use super::move_progress::{Estimate, Estimator, Moving, Route, WAIT_HINT, are_waiting, summary};
use super::move_settings::{self, MoveSettings, Throttle};
use crate::brokers::BrokerArgs;
use crate::confirm::ConfirmArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{Cell, Column, Listing, OutputArgs, Page, counted, size};
use crate::permissions;
use crate::terminal;
use crate::watch::WatchArgs;

/// The arguments of `sapwood cluster moves`. Without a subcommand, it lists the moves.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Moves {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    list: List,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the moves in progress, with the bytes and the time left (the default)
    List(List),
    /// Limit the rate at which each broker copies, for current and later moves
    Throttle {
        /// Bytes per second, such as 50MB; or off; or default
        #[arg(value_name = "RATE")]
        rate: Throttle,
        #[command(flatten)]
        brokers: BrokerArgs,
    },
    /// Stop copying, and keep what has been copied
    Pause(BrokerArgs),
    /// Continue copying after a pause
    Resume(BrokerArgs),
    /// Return the moving partitions to their old replicas
    Cancel(Cancel),
}

#[derive(Debug, Args)]
struct List {
    #[command(flatten)]
    watch: WatchArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

#[derive(Debug, Args)]
struct Cancel {
    /// Only the moves of these topics
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[
    Column::text("partition"),
    Column::text("from"),
    Column::text("to").essential(),
    Column::number("copied_bytes").essential(),
    Column::number("total_bytes").essential(),
];

impl Moves {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let done = match self.action.unwrap_or(Action::List(self.list)) {
            Action::List(list) => return list.run(out).await,
            Action::Cancel(cancel) => return cancel.run(out).await,
            Action::Throttle { rate, brokers } => {
                rate.apply(&brokers.admin()?).await?;
                rate.to_string()
            }
            Action::Pause(brokers) => {
                move_settings::pause(&brokers.admin()?, true).await?;
                "current and later moves are paused until `sapwood cluster moves resume`".into()
            }
            Action::Resume(brokers) => {
                move_settings::pause(&brokers.admin()?, false).await?;
                "moves are no longer paused".into()
            }
        };
        Ok(writeln!(out, "{done}")?)
    }
}

impl List {
    async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let mut estimator = Estimator::default();
        if self.watch.is_on() {
            let show = async |out: &mut (dyn Write + Send)| {
                let settings = MoveSettings::read(&admin).await?;
                let moves = Moving::all(&admin).await?;
                let estimate = estimator.update(Instant::now(), &moves, settings);
                self.print(out, &moves, settings, estimate).map(ControlFlow::Continue)
            };
            return self.watch.repeat(out, show).await;
        }
        let settings = MoveSettings::read(&admin).await?;
        let moves = Moving::all(&admin).await?;
        self.print(out, &moves, settings, estimator.update(Instant::now(), &moves, settings))
    }

    fn print(
        &self,
        out: &mut (dyn Write + Send),
        moves: &[Moving],
        settings: MoveSettings,
        estimate: Estimate,
    ) -> Result<(), Failure> {
        let bytes = |bytes: u64| Cell::bytes(bytes.try_into().ok());
        let mut listing = Listing::new(COLUMNS);
        for one in moves {
            let [from, to] = match &one.route {
                Route::Brokers { from, to } => [from, to].map(|ids| ids.as_slice().into()),
                Route::Disks { broker, from, to } => {
                    [from, to].map(|path| format!("{broker}:{path}").into())
                }
            };
            listing.row([
                one.partition.to_string().into(),
                from,
                to,
                bytes(one.copied()),
                bytes(one.total()),
            ]);
        }
        let rate =
            settings.rate.map_or("off".into(), |rate| format!("{}/s per broker", size(rate)));
        let time_left = match estimate {
            Estimate::Left(left) => left.as_millis().try_into().ok(),
            _ => None,
        };
        let page = Page::new("move_count", moves.len())
            .fact(
                "remaining_bytes",
                bytes(moves.iter().map(|one| one.total() - one.copied()).sum()),
            )
            .fact("time_left_ms", Cell::duration(time_left))
            .fact("throttle", Cell::shown(settings.rate, rate))
            .fact("paused", settings.is_paused)
            .fact("automatic_balancing", settings.is_automatic)
            .part("moves", listing);
        self.output.print_page(out, &page)?;
        if let Estimate::Outpaced { .. } = estimate {
            terminal::print_note(format!("warning: {}", summary(moves, estimate)));
        } else if are_waiting(moves) {
            terminal::print_note(format!("note: {WAIT_HINT}"));
        }
        Ok(())
    }
}

impl Cancel {
    async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let mut moves = Moving::all(&admin).await?;
        let is_named = |topic: &str| self.topics.iter().any(|named| named == topic);
        moves.retain(|one| self.topics.is_empty() || is_named(&one.partition.topic));
        let count = counted(moves.len(), "move");
        if moves.is_empty() {
            return Ok(writeln!(out, "there are no moves to cancel")?);
        }
        if self.confirm.dry_run {
            permissions::require_on_cluster(&admin, Operation::Alter, "cancel moves").await?;
            return Ok(writeln!(out, "would cancel {count}")?);
        }
        let copied = size(moves.iter().map(Moving::copied).sum());
        self.confirm.ask(
            &self.brokers,
            &format!("cancel {count} and discard the {copied} copied so far?"),
        )?;
        // Some moves may have finished while the user was deciding. Cancelling a finished move
        // between disks would reverse it.
        let now = Moving::all(&admin).await?;
        moves.retain(|one| {
            now.iter().any(|now| (&now.partition, &now.route) == (&one.partition, &one.route))
        });
        cancel(&admin, &moves).await?;
        writeln!(out, "cancelled {}", counted(moves.len(), "move"))?;
        if MoveSettings::read(&admin).await?.is_automatic {
            terminal::print_note("note: cluster.balance=auto may start new moves later");
        }
        Ok(())
    }
}

async fn cancel(admin: &Admin, moves: &[Moving]) -> Result<(), Failure> {
    let mut reassignments = Vec::new();
    let mut origins = BTreeMap::<_, BTreeMap<_, _>>::new();
    for Moving { partition, route, .. } in moves {
        match route {
            Route::Brokers { .. } => reassignments.push((partition.clone(), None)),
            Route::Disks { broker, from, .. } => {
                origins.entry(*broker).or_default().insert(partition.clone(), from.clone());
            }
        }
    }
    let mut each = admin.reassign_each(&reassignments, ReplicationFactor::MayChange).await?;
    for (broker, origins) in origins {
        each.extend(admin.move_replicas(broker, &origins).await?);
    }
    let mut outcome = Outcome::default();
    for error in each.into_iter().filter_map(|(_, done)| done.err()) {
        if error.code() != Some(ErrorCode::NoReassignmentInProgress) {
            outcome.failed(error.into());
        }
    }
    outcome.done()
}
