//! `kafka-storage`: formats log dirs, and shows their state.
//!
//! Our broker formats an empty log dir by itself, so this tool is not needed. It exists for guides
//! and scripts that use it. It writes each dir's `meta.properties` as the broker would, but with
//! the given cluster id.

mod dirs;
mod levels;
mod options;
mod releases;

use std::path::Path;
use std::process::ExitCode;

use cli::kafka_scripts::argparse::{Parsed, Refused};
use cli::kafka_scripts::{JavaException, Output, Script, start};
use config::{BrokerConfig, InitialControllers, Sources, load};
use platform::Random;
use protocol::ids::TopicId;
use server::lifecycle::BootstrapMetadata;

use crate::migration::kraft::releases::LATEST;
use options::PARSER;

/// `kafka-storage.sh`.
pub(super) const SCRIPT: Script =
    Script { name: "kafka-storage", classes: &["kafka.tools.StorageTool"], run };

#[expect(clippy::needless_pass_by_value, reason = "the signature of a script")]
fn run(args: Vec<String>) -> ExitCode {
    start(async |output| storage(&args, output))
}

fn storage(args: &[String], output: &mut Output) -> u8 {
    let parsed = match PARSER.parse(args, output) {
        Ok(parsed) => parsed,
        Err(Refused::Help) => return 0,
        Err(Refused::Invalid) => return 1,
    };
    let done = match parsed.command() {
        Some(options::INFO) => info(&parsed, output),
        Some(options::FORMAT) => format(&parsed, output).map(|()| 0),
        Some(options::VERSION_MAPPING) => version_mapping(&parsed, output).map(|()| 0),
        Some(options::FEATURE_DEPENDENCIES) => dependencies(&parsed, output).map(|()| 0),
        _ => {
            output.line(TopicId(Random::system().uuid()));
            Ok(0)
        }
    };
    done.unwrap_or_else(|exception| {
        if exception.is_a("TerseException") {
            output.error(exception.message())
        } else {
            output.error(format!("Exception in thread \"main\" {exception}"))
        }
        1
    })
}

/// Returns the broker's configuration. It must be valid.
fn configuration(parsed: &Parsed) -> Result<std::sync::Arc<BrokerConfig>, JavaException> {
    let file = parsed.text(&options::CONFIG).unwrap_or_default();
    if !Path::new(&file).exists() {
        return Err(JavaException::new("java.nio.file.NoSuchFileException", file));
    }
    let to_failure = |error: config::ConfigError| {
        JavaException::new("org.apache.kafka.common.config.ConfigException", error.to_string())
    };
    // Kafka ignores unknown keys.
    let sources =
        Sources::of_process(Some(Path::new(&file)), Vec::new(), true).map_err(to_failure)?;
    let (settings, _) = load(&sources).into_settings().map_err(to_failure)?;
    Ok(settings.broker().clone())
}

fn info(parsed: &Parsed, output: &mut Output) -> Result<u8, JavaException> {
    let config = configuration(parsed)?;
    let report = dirs::inspect(&config)?;
    let list = |output: &mut Output, one: &str, many: &str, lines: &[String]| {
        if !lines.is_empty() {
            output.line(if lines.len() == 1 { one } else { many });
            for line in lines.iter() {
                output.line(format!("  {line}"));
            }
            output.line("");
        }
    };
    list(output, "Found log directory:", "Found log directories:", &report.found);
    if let Some(identity) = &report.identity {
        output.line(format!("Found metadata: {identity}"));
        output.line("");
    }
    list(output, "Found problem:", "Found problems:", &report.problems);
    Ok(u8::from(!report.problems.is_empty()))
}

fn format(parsed: &Parsed, output: &mut Output) -> Result<(), JavaException> {
    let config = configuration(parsed)?;
    let initial = match parsed.text(&options::INITIAL_CONTROLLERS) {
        _ if parsed.has(&options::STANDALONE) => Some(InitialControllers::Standalone),
        _ if parsed.has(&options::NO_INITIAL_CONTROLLERS) => Some(InitialControllers::Others),
        Some(these) => Some(InitialControllers::parse(&these).map_err(releases::terse)?),
        None => None,
    };
    if initial.is_none() && config.node.process_roles.controller && config.cluster.voters.is_empty()
    {
        return Err(releases::terse(
            "Because controller.quorum.voters is not set on this controller, you must specify one of the following: --standalone, --initial-controllers, or --no-initial-controllers.".into(),
        ));
    }
    let name = parsed.text(&options::RELEASE_VERSION);
    let users = parsed.texts(&options::ADD_SCRAM);
    let release = levels::chosen(name.as_deref(), &parsed.texts(&options::FEATURE))?;
    let levels = levels::lowered(release, !users.is_empty())?;
    let bootstrap = BootstrapMetadata::new(&users, levels).map_err(|text| {
        releases::terse(format!(
            "Failed to parse scram argument {text:?}: use SCRAM-SHA-256=[name=ada,password=hers] or SCRAM-SHA-512, optionally with iterations=4096, or with salt and saltedpassword in base64 instead of the password"
        ))
    })?;
    let wanted = dirs::FormatOptions {
        cluster_id: parsed.text(&options::CLUSTER_ID).unwrap_or_default(),
        skips_formatted: parsed.has(&options::IGNORE_FORMATTED),
        initial,
        bootstrap,
        release,
    };
    dirs::format(&config, &wanted, output)
}

fn version_mapping(parsed: &Parsed, output: &mut Output) -> Result<(), JavaException> {
    let name = parsed.text(&options::MAPPED_VERSION);
    let lines = releases::mapping(name.as_deref().unwrap_or(LATEST))?;
    for line in lines.iter() {
        output.line(line);
    }
    Ok(())
}

fn dependencies(parsed: &Parsed, output: &mut Output) -> Result<(), JavaException> {
    for text in parsed.texts(&options::FEATURES) {
        for line in releases::dependencies(&text)?.iter() {
            output.line(line);
        }
    }
    Ok(())
}
