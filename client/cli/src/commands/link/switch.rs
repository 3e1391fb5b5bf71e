//! `sapwood link switch`: makes the copies of a link accept records, if the broker's checks pass.

use std::io::Write;
use std::time::Duration;

use clap::Args;
use client::admin::{Admin, LinkAction, LinkChange, LinkCheck};
use client::error::Kind;
use tokio::time::{Instant, sleep};

use super::require_link;
use crate::args::DurationArg;
use crate::brokers::BrokerArgs;
use crate::failure::Failure;
use crate::output::{Cell, Column, Listing, OutputArgs, OutputFormat};
use crate::terminal::print_note;

/// The pause between two attempts with `--wait`.
const PAUSE: Duration = Duration::from_secs(2);

/// The arguments of `link switch`.
#[derive(Debug, Args)]
pub struct Switch {
    /// Name of the link
    #[arg(value_name = "LINK")]
    name: String,
    /// Deny all writes to the link's topics at the source; undone if the switch fails
    #[arg(long)]
    fence: bool,
    /// Only run the checks
    #[arg(long)]
    dry_run: bool,
    /// Wait up to this long for the checks to pass
    #[arg(long, value_name = "TIME")]
    wait: Option<DurationArg>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const CHECKS: &[Column] = &[
    Column::text("check"),
    Column::text("passed").essential(),
    Column::prose("detail").essential(),
];

impl Switch {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let change = LinkChange {
            link: self.name.clone(),
            action: LinkAction::Switch,
            dry_run: self.dry_run,
            fence: self.fence,
            force: false,
        };
        let admin = self.brokers.admin()?;
        require_link(&admin, &self.name).await?;
        if let Some(DurationArg(limit)) = self.wait {
            await_checks(&admin, &change, limit).await?;
        }
        let checks = submit(&admin, change).await?;
        let is_table = matches!(self.output.format, OutputFormat::Table | OutputFormat::Wide);
        if !is_table || !checks.is_empty() {
            self.output.print(out, &listing(&checks))?;
        }
        if let Some(failed) = checks.iter().find(|check| !check.passed) {
            return Err(Failure::failed(format!("cannot switch link \"{}\"", self.name))
                .because(reason(failed))
                .advise("remove the cause, or add `--wait 10m` to wait until the checks pass"));
        }
        if is_table && self.dry_run {
            writeln!(out, "would switch link \"{}\"", self.name)?;
        } else if is_table {
            writeln!(
                out,
                "switched link \"{}\": start the clients with this cluster's address",
                self.name
            )?;
        }
        Ok(())
    }
}

/// Sends a change, and returns its checks.
pub(super) async fn submit(admin: &Admin, change: LinkChange) -> Result<Vec<LinkCheck>, Failure> {
    let link = change.link.clone();
    let dry_run = change.dry_run;
    admin.change_link(change).await.map_err(|error| match error.kind() {
        // The broker may have made the change before the connection was lost.
        Kind::Unreachable if !dry_run => Failure::from(error)
            .advise(format!("`sapwood link describe {link}` shows whether the change was made")),
        _ => error.into(),
    })
}

/// Repeats the checks until they pass or the time is up. The change itself then runs them once
/// more.
async fn await_checks(admin: &Admin, change: &LinkChange, limit: Duration) -> Result<(), Failure> {
    let started = Instant::now();
    let mut reported = String::new();
    while started.elapsed() < limit {
        let checks = admin.change_link(LinkChange { dry_run: true, ..change.clone() }).await?;
        let Some(failed) = checks.iter().find(|check| !check.passed) else { break };
        let cause = reason(failed);
        if cause != reported {
            print_note(format!("waiting: {cause}"));
            reported = cause;
        }
        sleep(PAUSE).await;
    }
    Ok(())
}

pub(super) fn reason(failed: &LinkCheck) -> String {
    if failed.text.is_empty() {
        format!("the check \"{}\" has failed", failed.check)
    } else {
        failed.text.clone()
    }
}

fn listing(checks: &[LinkCheck]) -> Listing {
    let mut listing = Listing::new(CHECKS);
    for LinkCheck { check, passed, is_forced, text } in checks {
        let detail = Some(text.as_str()).filter(|text| !text.is_empty());
        let passed = if *is_forced { Cell::shown(false, "forced") } else { (*passed).into() };
        listing.row([Cell::from(check.as_str()), passed, detail.into()]);
    }
    listing
}
