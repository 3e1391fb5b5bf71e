//! The log levels of this broker, which clients describe and alter as a separate config resource
//! (KIP-412).
//!
//! Changes apply to this process only: the controller does not store them, and a restart resets
//! them.

use std::collections::BTreeMap;

use engine::controller::ApiError;
use protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use protocol::{ConfigOperation, ConfigSource, ErrorCode, StrBytes};

use crate::Broker;
use crate::telemetry::loggers::{Level, Loggers, ROOT};

/// Returns every logger with its level.
pub(super) fn describe(
    broker: &Broker,
    name: &str,
) -> Result<Vec<DescribeConfigsResourceResult>, ApiError> {
    check_broker(broker, name)?;
    let entry = |(logger, level): (&'static str, Level)| {
        DescribeConfigsResourceResult::default()
            .with_name(StrBytes::from_static_str(logger))
            .with_value(Some(StrBytes::from_static_str(level.name())))
            .with_config_source(ConfigSource::BrokerLogger.code())
            .with_documentation(None)
    };
    Ok(loggers()?.all().into_iter().map(entry).collect())
}

/// Changes log levels: either all of the requested ones, or none.
pub(super) fn alter(
    broker: &Broker,
    requested: &AlterConfigsResource,
    validate_only: bool,
) -> Result<(), ApiError> {
    check_broker(broker, &requested.resource_name)?;
    let changes: Vec<_> = requested.configs.iter().map(change).collect::<Result<_, _>>()?;
    if validate_only {
        return Ok(());
    }
    let levels: BTreeMap<_, _> =
        changes.iter().map(|(logger, level)| (logger, level.map(Level::name))).collect();
    tracing::info!(?levels, "changing logger levels");
    loggers()?.change(changes);
    Ok(())
}

fn loggers() -> Result<&'static Loggers, ApiError> {
    let nothing =
        || ApiError::new(ErrorCode::InvalidRequest, "Logging is not enabled in this process.");
    Loggers::of_process().ok_or_else(nothing)
}

fn check_broker(broker: &Broker, name: &str) -> Result<(), ApiError> {
    if name == broker.node.id.to_string() {
        return Ok(());
    }
    let id = broker.node.id;
    let message = match name.parse::<i32>() {
        Ok(other) => format!("Unexpected broker id, expected {id} but received {other}"),
        Err(_) => format!("Broker id must be an integer, but it is: {name}"),
    };
    Err(ApiError::new(ErrorCode::InvalidRequest, message))
}

fn change(requested: &AlterableConfig) -> Result<(&'static str, Option<Level>), ApiError> {
    let name = requested.name.as_str();
    let logger = Loggers::find(name).ok_or_else(|| {
        ApiError::new(ErrorCode::InvalidConfig, format!("Logger {name} does not exist!"))
    })?;
    match ConfigOperation::from_code(requested.config_operation) {
        Some(ConfigOperation::Set) => {
            level(name, requested.value.as_deref()).map(|level| (logger, Some(level)))
        }
        Some(ConfigOperation::Delete) if logger == ROOT => {
            let message = format!("Removing the log level of the {ROOT} logger is not allowed");
            Err(ApiError::new(ErrorCode::InvalidRequest, message))
        }
        Some(ConfigOperation::Delete) => Ok((logger, None)),
        other => {
            let operation = match other {
                Some(ConfigOperation::Append) => "APPEND operation".to_owned(),
                Some(ConfigOperation::Subtract) => "SUBTRACT operation".to_owned(),
                _ => format!("Unknown operation type {}", requested.config_operation),
            };
            let message = format!("{operation} is not allowed for the BROKER_LOGGER resource");
            Err(ApiError::new(ErrorCode::InvalidRequest, message))
        }
    }
}

fn level(logger: &str, text: Option<&str>) -> Result<Level, ApiError> {
    text.and_then(Level::named).ok_or_else(|| {
        let levels: Vec<&str> = Level::ALL.iter().map(|level| level.name()).collect();
        let message = format!(
            "Cannot set the log level of {logger} to {} as it is not a supported log level. Valid log levels are {}",
            text.unwrap_or("null"),
            levels.join(", ")
        );
        ApiError::new(ErrorCode::InvalidConfig, message)
    })
}
