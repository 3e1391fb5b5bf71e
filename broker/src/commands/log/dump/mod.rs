//! `sapwood log dump`: prints the contents of a partition's files.
//!
//! There is a module for each kind of file. Each prints its items through the [`Printer`]: as a
//! line of text, a line of JSON, or an item of YAML.

mod auxiliary_files;
mod batches;
mod indexes;
mod printer;

use std::io::Write;
use std::path::{Path, PathBuf};

use clap::Args;
use cli::Failure;
use cli::output::{OutputArgs, OutputFormat};
use client::coordinator_topics::CoordinatorTopic;
use storage::segment::name::FileKind;

use super::decode::Decoder;
use super::files::{Content, DirKind, cannot_read, list, partition_name};
use printer::{Printer, Style};

/// The arguments of `sapwood log dump`.
#[derive(Debug, Args)]
#[command(
    after_help = "Exits with 1 if a file is damaged. Zeros after the last batch of a segment are not damage: \
                        a broker preallocates space, and releases it when it stops."
)]
pub struct Dump {
    /// Partition directories, log dirs, or individual files (segments, indexes, snapshots,
    /// checkpoints)
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Also print the records, with their keys and values
    #[arg(long)]
    print_data_log: bool,
    /// Also print the records, without their keys and values
    #[arg(long)]
    deep_iteration: bool,
    /// Decode keys and values as records of __consumer_offsets
    #[arg(long)]
    offsets_decoder: bool,
    /// Decode keys and values as records of __transaction_state
    #[arg(long, conflicts_with = "offsets_decoder")]
    transaction_log_decoder: bool,
    /// Decode keys and values as records of __share_group_state
    #[arg(long, conflicts_with_all = ["offsets_decoder", "transaction_log_decoder"])]
    share_group_state_decoder: bool,
    /// Print only the keys and values of records
    #[arg(long)]
    skip_record_metadata: bool,
    /// Read at most this many bytes of each segment
    #[arg(long, value_name = "BYTES")]
    max_bytes: Option<u64>,
    #[command(flatten)]
    output: OutputArgs,
}

impl Dump {
    /// Prints the contents of all paths.
    pub(super) fn run(&self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let style = self.style()?;
        super::files::warn_of_journal(&self.paths);
        let mut printer = Printer::new(out, style);
        for path in &self.paths {
            self.path(path, &mut printer)?;
        }
        match printer.damaged() {
            0 => Ok(()),
            1 => Err(Failure::failed("1 file is damaged")),
            count => Err(Failure::failed(format!("{count} files are damaged"))),
        }
    }

    /// Returns the style of the output. Rejects `-o csv` and `-o name`, because files of different
    /// kinds have no columns in common.
    fn style(&self) -> Result<Style, Failure> {
        match self.output.format {
            OutputFormat::Table | OutputFormat::Wide => {
                Ok(Style::Text { headings: !self.output.no_headers })
            }
            OutputFormat::Json => Ok(Style::Json),
            OutputFormat::Yaml => Ok(Style::Yaml),
            OutputFormat::Csv | OutputFormat::Name => {
                Err(Failure::usage("-o csv and -o name are not supported: no common columns")
                    .advise("use -o table, or -o json or yaml for programs"))
            }
        }
    }

    fn path(&self, path: &Path, printer: &mut Printer<'_>) -> Result<(), Failure> {
        let info = std::fs::metadata(path).map_err(|error| cannot_read(path, &error))?;
        if !info.is_dir() {
            let content = Content::of(path).ok_or_else(|| {
                Failure::usage(format!(
                    "{} is not a file of a partition or log dir",
                    path.display()
                ))
            })?;
            return self.file(path, content, printer);
        }
        let kind = DirKind::of(path)?;
        for entry in list(path)? {
            match Content::of(&entry) {
                Some(content) if entry.is_file() => self.file(&entry, content, printer)?,
                _ if kind == DirKind::LogDir && partition_name(&entry).is_some() => {
                    self.path(&entry, printer)?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn file(
        &self,
        path: &Path,
        content: Content,
        printer: &mut Printer<'_>,
    ) -> Result<(), Failure> {
        printer.begin(path)?;
        let done = match content {
            Content::Segment(name) => match name.kind {
                FileKind::Log => batches::dump(path, &self.options(), printer),
                FileKind::OffsetIndex => indexes::offsets(path, name.base, printer),
                FileKind::TimeIndex => indexes::times(path, name.base, printer),
                FileKind::TransactionIndex => {
                    auxiliary_files::transactions(path, name.base, printer)
                }
                FileKind::TransactionChecksum => Ok(()),
                FileKind::ProducerSnapshot => auxiliary_files::snapshot(path, printer),
            },
            Content::Epochs => auxiliary_files::epochs(path, printer),
            Content::PartitionMetadata => auxiliary_files::partition_metadata(path, printer),
            Content::Identity => auxiliary_files::identity(path, printer),
            Content::Checkpoint(kind) => auxiliary_files::checkpoint(path, kind, printer),
        };
        done.map_err(|error| cannot_read(path, &error))
    }

    fn options(&self) -> batches::Options {
        let decoder = match (self.offsets_decoder, self.transaction_log_decoder) {
            (true, _) => Decoder::Coordinator(CoordinatorTopic::Offsets),
            (_, true) => Decoder::Coordinator(CoordinatorTopic::Transactions),
            _ if self.share_group_state_decoder => {
                Decoder::Coordinator(CoordinatorTopic::ShareStates)
            }
            _ => Decoder::Text,
        };
        let data = self.print_data_log || decoder != Decoder::Text || self.skip_record_metadata;
        batches::Options {
            records: data || self.deep_iteration,
            data: data.then_some(decoder),
            metadata: !self.skip_record_metadata,
            bytes_max: self.max_bytes.unwrap_or(u64::MAX),
        }
    }
}
