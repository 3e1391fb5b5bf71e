//! `kafka-delegation-tokens`: creates, renews, expires and describes delegation tokens.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::admin::DelegationToken;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::java::principal;
use super::lazy_admin::LazyAdmin;
use super::{JavaException, Kind, Opt, Output, Parsed, Parser, Script, Stop};

/// `kafka-delegation-tokens.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-delegation-tokens",
    classes: &[
        "org.apache.kafka.tools.DelegationTokenCommand",
        "kafka.admin.DelegationTokenCommand",
    ],
    run: |args| PARSER.run(&args, tokens),
};

const BOOTSTRAP_SERVER: Opt =
    Opt::value("bootstrap-server", "", "REQUIRED: server(s) to use for bootstrapping.");
const COMMAND_CONFIG: Opt = Opt::value(
    "command-config",
    "",
    "REQUIRED: A property file containing configs to be passed to Admin Client. Token management operations are allowed in \
     secure mode only. This config file is used to pass security related configs.",
);
const CREATE: Opt = Opt::flag(
    "create",
    "Create a new delegation token. Use --renewer-principal option to pass renewer principals.",
);
const RENEW: Opt = Opt::flag(
    "renew",
    "Renew delegation token. Use --renew-time-period option to set renew time period.",
);
const EXPIRE: Opt = Opt::flag(
    "expire",
    "Expire delegation token. Use --expiry-time-period option to expire the token.",
);
const DESCRIBE: Opt = Opt::flag(
    "describe",
    "Describe delegation tokens for the given principals. Use --owner-principal to pass owner/renewer principals. If \
     --owner-principal option is not supplied, all the user-owned tokens and tokens where the user has Describe permissions \
     will be returned.",
);
const OWNER_PRINCIPAL: Opt = Opt::value(
    "owner-principal",
    "",
    "owner is a Kafka principal. They should be in principalType:name format.",
)
.optional();
const RENEWER_PRINCIPAL: Opt = Opt::value(
    "renewer-principal",
    "",
    "renewer is a Kafka principal. They should be in principalType:name format.",
)
.optional();
const MAX_LIFE_TIME_PERIOD: Opt = Opt::value(
    "max-life-time-period",
    "",
    "Max life period for the token in milliseconds. If the value is -1, then token max life time will default to the server \
     side config value of (delegation.token.max.lifetime.ms).",
)
.optional()
.of(Kind::Long);
const RENEW_TIME_PERIOD: Opt = Opt::value(
    "renew-time-period",
    "",
    "Renew time period in milliseconds. If the value is -1, then the renew time period will default to the server side config \
     value of (delegation.token.expiry.time.ms).",
)
.optional()
.of(Kind::Long);
const EXPIRY_TIME_PERIOD: Opt = Opt::value(
    "expiry-time-period",
    "",
    "Expiry time period in milliseconds. If the value is -1, then the token will get invalidated immediately.",
)
.optional()
.of(Kind::Long);
const HMAC: Opt = Opt::value("hmac", "", "HMAC of the delegation token").optional();

const PARSER: Parser = Parser::new(
    "kafka-delegation-tokens",
    &[
        BOOTSTRAP_SERVER,
        COMMAND_CONFIG,
        CREATE,
        RENEW,
        EXPIRE,
        DESCRIBE,
        OWNER_PRINCIPAL,
        RENEWER_PRINCIPAL,
        MAX_LIFE_TIME_PERIOD,
        RENEW_TIME_PERIOD,
        EXPIRY_TIME_PERIOD,
        HMAC,
    ],
);

async fn tokens(args: &[String], output: &mut Output) -> Result<(), Stop> {
    let parsed = PARSER.parse(args)?;
    parsed.help_or_version(
        "This tool helps to create, renew, expire, or describe delegation tokens.",
    )?;
    if parsed.count(&[CREATE, RENEW, EXPIRE, DESCRIBE]) != 1 {
        return Err(Stop::Usage(
            "Command must include exactly one action: --create, --renew, --expire or --describe"
                .into(),
        ));
    }
    check(&parsed)?;
    let client = LazyAdmin::of(&parsed, BOOTSTRAP_SERVER, COMMAND_CONFIG)?;
    if parsed.has(CREATE) {
        create(&parsed, &client, output).await
    } else if parsed.has(RENEW) {
        renew(&parsed, &client, output).await
    } else if parsed.has(EXPIRE) {
        expire(&parsed, &client, output).await
    } else {
        describe(&parsed, &client, output).await
    }
}

fn check(parsed: &Parsed) -> Result<(), Stop> {
    parsed.require(&[BOOTSTRAP_SERVER, COMMAND_CONFIG])?;
    for (action, needed) in [
        (CREATE, &[MAX_LIFE_TIME_PERIOD][..]),
        (RENEW, &[HMAC, RENEW_TIME_PERIOD]),
        (EXPIRE, &[HMAC, EXPIRY_TIME_PERIOD]),
    ] {
        if parsed.has(action) {
            parsed.require(needed)?;
        }
    }
    parsed.forbid(CREATE, &[HMAC, RENEW_TIME_PERIOD, EXPIRY_TIME_PERIOD])?;
    parsed.forbid(
        RENEW,
        &[RENEWER_PRINCIPAL, MAX_LIFE_TIME_PERIOD, EXPIRY_TIME_PERIOD, OWNER_PRINCIPAL],
    )?;
    parsed.forbid(EXPIRE, &[RENEW, MAX_LIFE_TIME_PERIOD, RENEW_TIME_PERIOD, OWNER_PRINCIPAL])?;
    parsed.forbid(DESCRIBE, &[RENEW_TIME_PERIOD, MAX_LIFE_TIME_PERIOD, HMAC, EXPIRY_TIME_PERIOD])
}

async fn create(parsed: &Parsed, client: &LazyAdmin, output: &mut Output) -> Result<(), Stop> {
    let renewers = principals(parsed, RENEWER_PRINCIPAL)?;
    let lifetime = long(parsed, MAX_LIFE_TIME_PERIOD)?;
    output.line(format!(
        "Calling create token operation with renewers :[{}] , max-life-time-period :{lifetime}",
        renewers.join(", ")
    ));
    let owners = principals(parsed, OWNER_PRINCIPAL)?;
    client.reach_wrapped("createDelegationToken", output).await?;
    let owner = owners.first().map(String::as_str);
    let token = client
        .admin
        .create_token(owner, &renewers, lifetime)
        .await
        .map_err(JavaException::wrapped)?;
    output.line(format!("Created delegation token with tokenId : {}", token.id));
    print(&[token], output);
    Ok(())
}

async fn renew(parsed: &Parsed, client: &LazyAdmin, output: &mut Output) -> Result<(), Stop> {
    let period = long(parsed, RENEW_TIME_PERIOD)?;
    let hmac = parsed.value(HMAC)?.unwrap_or_default();
    output.line(format!(
        "Calling renew token operation with hmac :{hmac} , renew-time-period :{period}"
    ));
    let secret = secret(&hmac)?;
    client.reach_wrapped("renewDelegationToken", output).await?;
    let until = client.admin.renew_token(secret, period).await.map_err(JavaException::wrapped)?;
    output.text(format!("Completed renew operation. New expiry date : {}", date(until)));
    Ok(())
}

async fn expire(parsed: &Parsed, client: &LazyAdmin, output: &mut Output) -> Result<(), Stop> {
    let period = long(parsed, EXPIRY_TIME_PERIOD)?;
    let hmac = parsed.value(HMAC)?.unwrap_or_default();
    output.line(format!(
        "Calling expire token operation with hmac :{hmac} , expire-time-period :{period}"
    ));
    let secret = secret(&hmac)?;
    client.reach_wrapped("expireDelegationToken", output).await?;
    let until = client.admin.expire_token(secret, period).await.map_err(JavaException::wrapped)?;
    output.text(format!("Completed expire operation. New expiry date : {}", date(until)));
    Ok(())
}

async fn describe(parsed: &Parsed, client: &LazyAdmin, output: &mut Output) -> Result<(), Stop> {
    let owners = principals(parsed, OWNER_PRINCIPAL)?;
    output.line(if owners.is_empty() {
        "Calling describe token operation for current user.".to_owned()
    } else {
        format!("Calling describe token operation for owners: [{}]", owners.join(", "))
    });
    client.reach_wrapped("describeDelegationToken", output).await?;
    let tokens = client.admin.describe_tokens(&owners).await.map_err(JavaException::wrapped)?;
    output.text(format!("Total number of tokens : {}", tokens.len()));
    print(&tokens, output);
    Ok(())
}

/// Returns the value of a numeric option. If the value is missing, returns the
/// `NullPointerException` that Kafka's tool throws.
fn long(parsed: &Parsed, option: Opt) -> Result<i64, JavaException> {
    let message = "Cannot invoke \"java.lang.Long.longValue()\" because the return value of \
                   \"joptsimple.OptionSet.valueOf(joptsimple.OptionSpec)\" is null";
    let missing = || JavaException::new("java.lang.NullPointerException", message);
    parsed.number(option)?.ok_or_else(missing)
}

fn secret(hmac: &str) -> Result<Vec<u8>, JavaException> {
    let invalid = |_| JavaException::illegal_argument("Input byte array has incorrect ending byte");
    STANDARD.decode(hmac).map_err(invalid)
}

fn principals(parsed: &Parsed, option: Opt) -> Result<Vec<String>, JavaException> {
    parsed.values(option)?.iter().map(|text| principal(text)).collect()
}

/// Prints each token as a paragraph, like Kafka's tool.
fn print(tokens: &[DelegationToken], output: &mut Output) {
    let mut row = |cells: [&str; 8]| {
        let [id, hmac, owner, requester, renewers, issued, until, latest] = cells;
        output.line(format!(
            "\n{id:<15} {hmac:<30} {owner:<15} {requester:<15} {renewers:<25} {issued:<15} {until:<15} {latest:<15}"
        ));
    };
    row([
        "TOKENID",
        "HMAC",
        "OWNER",
        "REQUESTER",
        "RENEWERS",
        "ISSUEDATE",
        "EXPIRYDATE",
        "MAXDATE",
    ]);
    for token in tokens {
        let secret = STANDARD.encode(&token.secret);
        let renewers = format!("[{}]", token.renewers.join(", "));
        let [issued, until, latest] = [token.issued, token.until, token.latest].map(date);
        let id = &*token.id;
        let owner = &*token.owner;
        let requester = &*token.requester;
        row([id, &secret, owner, requester, &renewers, &issued, &until, &latest]);
    }
}

/// Formats a time in the local time zone, like Java.
fn date(millis: i64) -> String {
    let time = Timestamp::from_millisecond(millis).unwrap_or_default();
    time.to_zoned_datetime(TimeZone::system()).strftime("%Y-%m-%dT%H:%M").to_string()
}
