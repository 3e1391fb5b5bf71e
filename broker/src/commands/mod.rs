//! Commands that an operator runs on the machine of a broker: they read its configuration or files
//! on disk, or describe this binary.
//!
//! Commands that connect to a cluster are in the client (`client/cli/`), which never reads a
//! broker's files.
//!
//! - [`log`]: `sapwood log dump|verify`, which read partitions, and change nothing.
//! - [`kafka_scripts`]: the replacements for Kafka's scripts, from all crates. The name that the
//!   binary was invoked with selects one.
//! - [`install_shims`]: `sapwood install-shims`, which creates links with the names of those
//!   scripts.
//! - [`CheckConfig`] and [`ConfigCommand`]: `sapwood server check-config` and
//!   `sapwood server config explain|list`.
//! - [`LinkCommand`]: `sapwood link`, which adds `link users` to the commands of the client.
//! - [`Probe`]: `sapwood server probe`, the health check of a container.
//! - [`CanStop`]: `sapwood server can-stop`, which passes a connection with the credentials of a
//!   node to the checks of the client.
//! - [`Secure`]: `sapwood server secure`, which creates certificates and the configuration of a
//!   broker on a public network.
//! - [`Kubernetes`]: `sapwood kubernetes`, the parts of the Helm chart that need a program.
//! - [`Generate`]: `sapwood generate`, which writes a dashboard, alert rules and a configuration
//!   for Prometheus.
//! - [`Completion`] and [`Manual`]: `sapwood completion` and `sapwood man`, generated from the
//!   definition of the command line.

mod can_stop;
mod check_config;
mod completion;
mod config;
mod config_warnings;
mod generate;
pub mod install_shims;
pub mod kafka_scripts;
mod kubernetes;
mod link;
pub mod log;
mod man;
mod own_client;
mod probe;
mod process;
mod recover_quorum;
mod secure;

use std::io::{self, Write};
use std::process::ExitCode;

use cli::{Exit, Failure};

pub use can_stop::CanStop;
pub use check_config::CheckConfig;
pub use completion::Completion;
pub use config::ConfigCommand;
pub use generate::Generate;
pub use kubernetes::Kubernetes;
pub use link::LinkCommand;
pub use man::Manual;
use own_client::own_client;
pub use probe::Probe;
pub use recover_quorum::RecoverQuorum;
pub use secure::Secure;

/// Runs a command that prints to standard output, and reports its failure on standard error.
fn run_with_output(run: impl FnOnce(&mut (dyn Write + Send)) -> Result<(), Failure>) -> ExitCode {
    let mut out = io::BufWriter::with_capacity(64 << 10, io::stdout());
    let done = run(&mut out);
    // Output from before the failure is still worth printing.
    let flushed = out.flush().map_err(Failure::from);
    match done.and(flushed) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            if failure.exit() != Exit::Done {
                cli::terminal::print_error(&failure);
            }
            failure.exit().into()
        }
    }
}
