//! The command line of `kafka-features`.

use crate::kafka_scripts::argparse::{Arg, Command, Group, Parser, Type};

pub(super) const BOOTSTRAP_SERVER: Arg = Arg::value(
    &["--bootstrap-server"],
    "BOOTSTRAP_SERVER",
    "A comma-separated list of host:port pairs to use for establishing the connection to the Kafka cluster.",
)
.in_group(0);
pub(super) const BOOTSTRAP_CONTROLLER: Arg = Arg::value(
    &["--bootstrap-controller"],
    "BOOTSTRAP_CONTROLLER",
    "A comma-separated list of host:port pairs to use for establishing the connection to the KRaft quorum.",
)
.in_group(0);
pub(super) const COMMAND_CONFIG: Arg = Arg::value(
    &["--command-config"],
    "COMMAND_CONFIG",
    "Property file containing configs to be passed to Admin Client.",
);
pub(super) const NODE_ID: Arg = Arg::value(
    &["--node-id"],
    "NODE_ID",
    "The node id to which the requests should be sent. If not specified, the requests will be sent to an arbitrary \
     controller/broker.",
)
.of(Type::Integer);
/// Several commands declare this argument and the next four, with different help texts. Values are
/// stored by argument name, so these constants retrieve the values for all of those commands.
pub(super) const METADATA: Arg = metadata(
    "DEPRECATED -- The level to which we should upgrade the metadata. For example, 3.3-IV3.",
);
pub(super) const RELEASE_VERSION: Arg = release_version(
    "The release version to update all features to. For example, 3.9-IV0 will set metadata.version=21 and \
     kraft.version=1. Use the version-mapping command to learn which features will be set for any given version.",
);
pub(super) const FEATURE: Arg = feature(
    "A feature upgrade we should perform, in feature=level format. For example: `metadata.version=5`.",
);
pub(super) const DRY_RUN: Arg =
    Arg::flag(&["--dry-run"], "Validate this upgrade, but do not perform it.");
pub(super) const UNSAFE: Arg = Arg::flag(
    &["--unsafe"],
    "Perform this downgrade even if it may irreversibly destroy metadata.",
);

const fn metadata(help: &'static str) -> Arg {
    Arg::value(&["--metadata"], "METADATA", help)
}

const fn release_version(help: &'static str) -> Arg {
    Arg::value(&["--release-version"], "RELEASE_VERSION", help)
}

const fn feature(help: &'static str) -> Arg {
    Arg::value(&["--feature"], "FEATURE", help).repeated()
}

pub(super) const DESCRIBE: &str = "describe";
pub(super) const UPGRADE: &str = "upgrade";
pub(super) const DOWNGRADE: &str = "downgrade";
pub(super) const DISABLE: &str = "disable";
pub(super) const VERSION_MAPPING: &str = "version-mapping";
pub(super) const FEATURE_DEPENDENCIES: &str = "feature-dependencies";

pub(super) const PARSER: Parser = Parser {
    prog: "kafka-features",
    description: "This tool manages feature flags in Kafka.",
    args: &[BOOTSTRAP_SERVER, BOOTSTRAP_CONTROLLER, COMMAND_CONFIG],
    groups: &[Group::at_most_one()],
    commands: &[
        Command {
            name: DESCRIBE,
            description: "",
            help: "Describes the current active feature flags.",
            args: &[NODE_ID],
            groups: &[],
        },
        Command {
            name: UPGRADE,
            description: "",
            help: "Upgrade one or more feature flags.",
            args: &[METADATA, RELEASE_VERSION, FEATURE, DRY_RUN],
            groups: &[],
        },
        Command {
            name: DOWNGRADE,
            description: "",
            help: "Downgrade one or more feature flags.",
            args: &[
                metadata(
                    "DEPRECATED -- The level to which we should downgrade the metadata. For example, 3.3-IV0.",
                ),
                release_version(
                    "The release version to downgrade all features to. For example, 3.9-IV0 will set metadata.version=21 \
                     and kraft.version=1. Use the version-mapping command to learn which features will be set for any \
                     given version.",
                ),
                feature(
                    "A feature downgrade we should perform, in feature=level format. For example: `metadata.version=5`.",
                ),
                UNSAFE,
                Arg::flag(&["--dry-run"], "Validate this downgrade, but do not perform it."),
            ],
            groups: &[],
        },
        Command {
            name: DISABLE,
            description: "",
            help: "Disable one or more feature flags. This is the same as downgrading the version to zero.",
            args: &[
                feature("A feature flag to disable."),
                Arg::flag(
                    &["--unsafe"],
                    "Disable this feature flag even if it may irreversibly destroy metadata.",
                ),
                Arg::flag(&["--dry-run"], "Perform a dry-run of this disable operation."),
            ],
            groups: &[],
        },
        Command {
            name: VERSION_MAPPING,
            description: "",
            help: "Look up the corresponding features for a given metadata version. Using the command with no \
                   --release-version  argument will return the mapping for the latest stable metadata version",
            args: &[release_version(
                "The release version to use for the corresponding feature mapping. The minimum is 3.3-IV3; the default is \
                 4.4-IV2",
            )],
            groups: &[],
        },
        Command {
            name: FEATURE_DEPENDENCIES,
            description: "",
            help: "Look up dependencies for a given feature version. If the feature is not known or the version not yet \
                   defined, an error is thrown. Multiple features can be specified.",
            args: &[feature(
                "The feature and version to look up dependencies for, in feature=version format. For example: \
                 `metadata.version=5`.",
            )
            .required()],
            groups: &[],
        },
    ],
    titles_commands: false,
    shows_defaults: true,
};
