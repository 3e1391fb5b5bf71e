//! `sapwood schema import`: copies a running registry, with the same ids and versions.
//!
//! A pass reads both registries, and writes the difference. So an import keeps no state between
//! runs, and can be repeated.

mod order;
mod reporter;
mod settings;
mod snapshot;
mod target;
mod versions;

use std::io::Write;

use clap::Args;

use super::endpoint::{Endpoint, RegistryArgs};
use super::setting::Setting;
use crate::Signals;
use crate::args::DurationArg;
use crate::failure::Failure;
use crate::terminal::{print_error, print_note};
use reporter::Reporter;
use settings::{Comparison, Settings};
use snapshot::Snapshot;
use target::Target;
use versions::Versions;

/// The arguments of `sapwood schema import`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  sapwood schema import --from http://old-registry:8081 --dry-run
  sapwood schema import --from https://USER:PASSWORD@old-registry:8081 --follow

Exit codes: 0 everything is copied, 3 there are conflicts. Other errors have the usual codes.")]
pub struct Import {
    /// URL of the registry to copy; it may include USER:PASSWORD@
    #[arg(long, value_name = "URL")]
    from: String,
    /// Keep copying changes until Ctrl-C or SIGTERM
    #[arg(long, conflicts_with = "dry_run")]
    follow: bool,
    /// Pause between two passes of --follow
    #[arg(long, value_name = "TIME", default_value = "10s", requires = "follow")]
    interval: DurationArg,
    /// Only show what would happen
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    registry: RegistryArgs,
}

/// An import that is under way.
struct Importer<'a> {
    source: Endpoint,
    target: Target,
    settings: Settings,
    reporter: Reporter<'a>,
}

impl Import {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        if self.dry_run {
            self.registry.require_administrator("import schemas").await?;
        }
        let mut importer = Importer {
            source: self.registry.endpoint_at(&self.from)?,
            target: Target::new(self.registry.endpoint()?, self.dry_run),
            settings: Settings::default(),
            reporter: Reporter::new(out, self.dry_run),
        };
        let mut signals = Signals::with_hangup();
        let copied = tokio::select! {
                    copied = Box::pin(self.repeat(&mut importer)) => copied,
                    _ = signals.next() => if self.follow && importer.reporter.is_complete() {
        Ok(())
        } else {
        Err(stopped())
        },
                };
        let restored = tokio::select! {
            restored = importer.target.restore_modes() => restored,
            // Ctrl-C ends the wait for a registry that is down.
            () = signals.interrupt() => Err(stopped()),
        };
        if let (Err(_), Err(failure)) = (&copied, &restored) {
            print_error(failure);
        }
        copied.and(restored)?;
        importer.reporter.finish()
    }

    /// Runs one pass, or repeats it with `--follow`. Only an error in the first pass is fatal.
    async fn repeat(&self, importer: &mut Importer<'_>) -> Result<(), Failure> {
        importer.run_pass().await?;
        if !self.follow {
            return Ok(());
        }
        print_note(format!("following the {}; Ctrl-C stops", importer.source.name));
        loop {
            tokio::time::sleep(self.interval.0).await;
            let Err(failure) = importer.run_pass().await else { continue };
            if failure.is_silent() {
                return Err(failure);
            }
            print_error(failure);
            importer.reporter.record_failure();
            if let Err(failure) = importer.target.restore_modes().await {
                print_error(failure);
            }
        }
    }
}

impl Importer<'_> {
    async fn run_pass(&mut self) -> Result<(), Failure> {
        let Self { source, target, settings, reporter } = self;
        let scopes = snapshot::scopes(source).await?;
        let wanted = Snapshot::read(source, &scopes).await?.without_inherited_modes();
        let mut present = Snapshot::read(target.endpoint(), &scopes).await?;
        target.record_modes(&wanted, &mut present);
        reporter.begin_pass();
        let diverged = Versions::new(&wanted, &present, target, reporter).copy().await?;
        let comparison = Comparison { wanted: &wanted, present: &present, diverged: &diverged };
        settings.copy(Setting::Compatibility, comparison, target, reporter).await?;
        target.restore_modes().await?;
        // Modes come last, because a read-only registry refuses all other changes.
        settings.copy(Setting::Mode, comparison, target, reporter).await?;
        reporter.end_pass();
        Ok(())
    }
}

fn stopped() -> Failure {
    Failure::failed("stopped before the import was complete").advise("run it again to continue")
}
