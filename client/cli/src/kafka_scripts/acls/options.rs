//! The options of `kafka-acls`, and their valid combinations.

use client::admin::PatternFilter;
use protocol::acl::PatternType;

use crate::kafka_scripts::{JavaException, Kind, Opt, Parsed, Parser, Stop};

pub(super) const BOOTSTRAP_SERVER: Opt = Opt::value(
    "bootstrap-server",
    "server to connect to",
    "A list of host/port pairs to use for establishing the connection to the Kafka cluster. This list should be in the form \
     host1:port1,host2:port2,... This config is required for acl management using admin client API.",
);
pub(super) const BOOTSTRAP_CONTROLLER: Opt = Opt::value(
    "bootstrap-controller",
    "controller to connect to",
    "A list of host/port pairs to use for establishing the connection to the Kafka cluster. This list should be in the form \
     host1:port1,host2:port2,... This config is required for acl management using admin client API.",
);
pub(super) const COMMAND_CONFIG: Opt = Opt::value(
    "command-config",
    "command-config",
    "A property file containing configs to be passed to Admin Client.",
)
.optional();
pub(super) const TOPIC: Opt = Opt::value(
    "topic",
    "topic",
    "topic to which ACLs should be added or removed. A value of '*' indicates ACL should apply to all topics.",
);
pub(super) const CLUSTER: Opt = Opt::flag("cluster", "Add/Remove cluster ACLs.");
pub(super) const GROUP: Opt = Opt::value(
    "group",
    "group",
    "Consumer Group to which the ACLs should be added or removed. A value of '*' indicates the ACLs should apply to all \
     groups.",
);
pub(super) const TRANSACTIONAL_ID: Opt = Opt::value(
    "transactional-id",
    "transactional-id",
    "The transactionalId to which ACLs should be added or removed. A value of '*' indicates the ACLs should apply to all \
     transactionalIds.",
);
pub(super) const IDEMPOTENT: Opt = Opt::flag(
    "idempotent",
    "Enable idempotence for the producer. This should be used in combination with the --producer option. Note that \
     idempotence is enabled automatically if the producer is authorized to a particular transactional-id.",
);
pub(super) const DELEGATION_TOKEN: Opt = Opt::value(
    "delegation-token",
    "delegation-token",
    "Delegation token to which ACLs should be added or removed. A value of '*' indicates ACL should apply to all tokens.",
);
const RESOURCE_PATTERN_TYPE: Opt = Opt::value(
    "resource-pattern-type",
    "",
    "The type of the resource pattern or pattern filter. When adding acls, this should be a specific pattern type, e.g. \
     'literal' or 'prefixed'. When listing or removing acls, a specific pattern type can be used to list or remove acls from \
     specific resource patterns, or use the filter values of 'any' or 'match', where 'any' will match any pattern type, but \
     will match the resource name exactly, where as 'match' will perform pattern matching to list or remove all acls that \
     affect the supplied resource(s). WARNING: 'match', when used in combination with the '--remove' switch, should be used \
     with care.",
)
.of(Kind::Other("ANY|MATCH|LITERAL|PREFIXED"))
.defaults_to("LITERAL");
pub(super) const ADD: Opt = Opt::flag("add", "Indicates you are trying to add ACLs.");
pub(super) const REMOVE: Opt = Opt::flag("remove", "Indicates you are trying to remove ACLs.");
const LIST: Opt = Opt::flag(
    "list",
    "List ACLs for the specified resource, use --topic <topic> or --group <group> or --cluster to specify a resource.",
);
pub(super) const OPERATION: Opt = Opt::value(
    "operation",
    "",
    "Operation that is being allowed or denied. Valid operation names are: \n\
     \tAll\n\tRead\n\tWrite\n\tCreate\n\tDelete\n\tAlter\n\tDescribe\n\tClusterAction\n\tDescribeConfigs\n\tAlterConfigs\n\
     \tIdempotentWrite\n\tCreateTokens\n\tDescribeTokens\n\tTwoPhaseCommit\n",
)
.defaults_to("All");
pub(super) const ALLOW_PRINCIPAL: Opt = Opt::value(
    "allow-principal",
    "allow-principal",
    "principal is in principalType:name format. Note that principalType must be supported by the Authorizer being used. For \
     example, User:'*' is the wild card indicating all users.",
);
pub(super) const DENY_PRINCIPAL: Opt = Opt::value(
    "deny-principal",
    "deny-principal",
    "principal is in principalType:name format. By default anyone not added through --allow-principal is denied access. You \
     only need to use this option as negation to already allowed set. Note that principalType must be supported by the \
     Authorizer being used. For example if you wanted to allow access to all users in the system but not test-user you can \
     define an ACL that allows access to User:'*' and specify --deny-principal=User:test@EXAMPLE.COM. AND PLEASE REMEMBER \
     DENY RULES TAKES PRECEDENCE OVER ALLOW RULES.",
);
pub(super) const PRINCIPAL: Opt = Opt::value(
    "principal",
    "principal",
    "List ACLs for the specified principal. principal is in principalType:name format. Note that principalType must be \
     supported by the Authorizer being used. Multiple --principal option can be passed.",
)
.optional();
pub(super) const ALLOW_HOST: Opt = Opt::value(
    "allow-host",
    "allow-host",
    "Host from which principals listed in --allow-principal will have access. If you have specified --allow-principal then \
     the default for this option will be set to '*' which allows access from all hosts.",
);
pub(super) const DENY_HOST: Opt = Opt::value(
    "deny-host",
    "deny-host",
    "Host from which principals listed in --deny-principal will be denied access. If you have specified --deny-principal \
     then the default for this option will be set to '*' which denies access from all hosts.",
);
pub(super) const PRODUCER: Opt = Opt::flag(
    "producer",
    "Convenience option to add/remove ACLs for producer role. This will generate ACLs that allows WRITE,DESCRIBE and CREATE \
     on topic.",
);
pub(super) const CONSUMER: Opt = Opt::flag(
    "consumer",
    "Convenience option to add/remove ACLs for consumer role. This will generate ACLs that allows READ,DESCRIBE on topic and \
     READ on group.",
);
pub(super) const FORCE: Opt = Opt::flag("force", "Assume Yes to all queries and do not prompt.");
pub(super) const USER_PRINCIPAL: Opt = Opt::value(
    "user-principal",
    "user-principal",
    "Specifies a user principal as a resource in relation with the operation. For instance one could grant CreateTokens or \
     DescribeTokens permission on a given user principal.",
);

pub(super) const PARSER: Parser = Parser::new(
    "kafka-acls",
    &[
        BOOTSTRAP_SERVER,
        BOOTSTRAP_CONTROLLER,
        COMMAND_CONFIG,
        TOPIC,
        CLUSTER,
        GROUP,
        TRANSACTIONAL_ID,
        IDEMPOTENT,
        DELEGATION_TOKEN,
        RESOURCE_PATTERN_TYPE,
        ADD,
        REMOVE,
        LIST,
        OPERATION,
        ALLOW_PRINCIPAL,
        DENY_PRINCIPAL,
        PRINCIPAL,
        ALLOW_HOST,
        DENY_HOST,
        PRODUCER,
        CONSUMER,
        FORCE,
        USER_PRINCIPAL,
    ],
);

/// Parses the command line, and checks the combination of options.
pub(super) fn parse(args: &[String]) -> Result<Parsed, Stop> {
    let parsed = PARSER.parse(args).map_err(Stop::into_usage)?;
    parsed.help_or_version("This tool helps to manage acls on kafka.")?;
    let refuse = |message: &str| Err(Stop::Usage(message.into()));
    match parsed.count(&[BOOTSTRAP_SERVER, BOOTSTRAP_CONTROLLER]) {
        0 => {
            return refuse("One of --bootstrap-server or --bootstrap-controller must be specified");
        }
        1 => {}
        _ => {
            return refuse(
                "Only one of --bootstrap-server or --bootstrap-controller must be specified",
            );
        }
    }
    if parsed.count(&[ADD, REMOVE, LIST]) != 1 {
        return refuse("Command must include exactly one action: --list, --add, --remove. ");
    }
    parsed.forbid(
        LIST,
        &[PRODUCER, CONSUMER, ALLOW_HOST, ALLOW_PRINCIPAL, DENY_HOST, DENY_PRINCIPAL],
    )?;
    // `--producer` and `--consumer` already determine which operations are allowed.
    for role in [PRODUCER, CONSUMER] {
        parsed.forbid(role, &[OPERATION, DENY_PRINCIPAL, DENY_HOST])?;
    }
    check_role(&parsed)?;
    Ok(parsed)
}

fn check_role(parsed: &Parsed) -> Result<(), Stop> {
    let has = |option| parsed.has(option);
    let lacks_a_resource = !has(TOPIC) || !has(GROUP);
    let has_other_resources = !has(PRODUCER) && (has(CLUSTER) || has(TRANSACTIONAL_ID));
    let message = if has(PRINCIPAL) && !has(LIST) {
        "The --principal option is only available if --list is set"
    } else if has(PRODUCER) && !has(TOPIC) {
        "With --producer you must specify a --topic"
    } else if has(IDEMPOTENT) && !has(PRODUCER) {
        "The --idempotent option is only available if --producer is set"
    } else if has(CONSUMER) && (lacks_a_resource || has_other_resources) {
        "With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option should be specified."
    } else {
        return Ok(());
    };
    Err(Stop::Usage(message.into()))
}

/// Returns the pattern type for resource names.
pub(super) fn pattern(parsed: &Parsed) -> Result<PatternFilter, JavaException> {
    let text = parsed.value(RESOURCE_PATTERN_TYPE)?.unwrap_or_default();
    match text.to_ascii_lowercase().as_str() {
        "any" => Ok(PatternFilter::Any),
        "match" => Ok(PatternFilter::Match),
        "literal" => Ok(PatternFilter::Of(PatternType::Literal)),
        "prefixed" => Ok(PatternFilter::Of(PatternType::Prefixed)),
        _ => Err(RESOURCE_PATTERN_TYPE.invalid(&text)),
    }
}
