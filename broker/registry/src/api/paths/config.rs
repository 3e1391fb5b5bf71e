//! `/config`: the configuration of a subject, of a context or of the whole registry.

use serde_json::{Map, Value};

use crate::api::call::{Call, require_valid_name};
use crate::api::failure::{Code, Failure, Outcome};
use crate::api::reply;
use crate::api::submission::require_valid_rules;
use crate::catalog::{Config, Level, Slot, subject, to_json};

/// The maximum size of a configuration. Each registration reads it.
const CONFIG_BYTES_MAX: usize = 64 << 10;

/// The name of the level in a change and in its response.
const LEVEL_IN_CHANGE: &str = "compatibility";

/// The name of the level everywhere else.
const LEVEL: &str = "compatibilityLevel";

/// The other fields that a change may set. Each is a field of [`Config`].
pub(in crate::api) const FIELDS: [&str; 9] = [
    "alias",
    "normalize",
    "validateNewSchemas",
    "compatibilityPolicy",
    "compatibilityGroup",
    "defaultMetadata",
    "overrideMetadata",
    "defaultRuleSet",
    "overrideRuleSet",
];

/// Confluent's boolean settings that this registry lacks, each with the value that matches its
/// behavior.
pub(in crate::api) const FIXED_FIELDS: [(&str, bool); 2] =
    [("validateFields", false), ("validateRules", true)];

pub(in crate::api) fn get(call: &mut Call<'_>) -> Outcome {
    let scope = call.scope();
    call.access.require_to_see_settings(&scope)?;
    if call.query.flag("defaultToGlobal") {
        return reply::json(&call.catalog.config(&scope));
    }
    reply::json(&own(call, &scope).ok_or_else(|| {
        let reason =
            format!("Subject '{scope}' does not have subject-level compatibility configured");
        Code::NoOwnConfig.because(reason)
    })?)
}

pub(in crate::api) fn put(call: &mut Call<'_>) -> Outcome {
    let scope = call.scope();
    call.access.require_to_configure(&scope)?;
    require_valid_name(&scope)?;
    let config = changed(call.catalog.own_config(&scope), call.request.body()?)?;
    if config.alias.is_some() && subject::split(&scope).1.is_empty() {
        return Err(Code::InvalidBody.because("Only a subject can have an alias"));
    }
    call.require_writable(&scope)?;
    let mut response = fields_of(&config);
    if let Some(level) = response.remove(LEVEL) {
        response.insert(LEVEL_IN_CHANGE.into(), level);
    }
    let mut draft = call.draft();
    draft.set_config(&scope, config);
    call.commit(draft)?;
    reply::json(&response)
}

pub(in crate::api) fn delete(call: &mut Call<'_>) -> Outcome {
    let scope = call.scope();
    call.access.require_to_configure(&scope)?;
    let old = own(call, &scope).ok_or_else(|| Failure::subject_not_found(&scope))?;
    call.require_writable(&scope)?;
    let mut draft = call.draft();
    draft.remove(&Slot::Config(scope.into()));
    call.commit_regardless_of_size(draft)?;
    reply::json(&old)
}

/// Returns a scope's own configuration, with the level that applies. The global one always exists.
fn own(call: &Call<'_>, scope: &str) -> Option<Config> {
    let is_global = scope.is_empty() || scope == subject::GLOBAL_CONTEXT;
    let mut config = call.catalog.own_config(scope).cloned().or(is_global.then(Config::default))?;
    config.compatibility_level = call.catalog.config(scope).compatibility_level;
    Some(config)
}

/// Applies a change: an absent field stays, and `null` removes one.
fn changed(old: Option<&Config>, mut change: Map<String, Value>) -> Outcome<Config> {
    let mut fields = old.map(fields_of).unwrap_or_default();
    // Some clients send the level under both names, and others send back the subject of a response.
    let other_level = change.remove(LEVEL);
    change.remove("subject");
    if let Some(level) = change.remove(LEVEL_IN_CHANGE).or(other_level) {
        fields.insert(LEVEL.into(), valid_level(&level)?);
    }
    for (name, value) in change {
        require_effect(&name, &value)?;
        fields.insert(name, value);
    }
    fields.retain(|_, value| !value.is_null());
    let mut config: Config = serde_json::from_value(Value::Object(fields)).map_err(|error| {
        Code::InvalidBody.because(format!("The configuration is invalid: {error}"))
    })?;
    if let Some(policy) = &mut config.compatibility_policy {
        policy.make_ascii_uppercase();
        if !["STRICT", "LENIENT"].contains(&policy.as_str()) {
            let reason = format!("Invalid compatibility policy {policy}. Use STRICT or LENIENT");
            return Err(Code::InvalidLevel.because(reason));
        }
    }
    require_valid_rules(config.default_rule_set.as_ref())?;
    require_valid_rules(config.override_rule_set.as_ref())?;
    if to_json(&config).len() > CONFIG_BYTES_MAX {
        let reason = format!("A configuration may have at most {CONFIG_BYTES_MAX} bytes");
        return Err(Code::TooLarge.because(reason));
    }
    Ok(config)
}

/// Fails if the registry would ignore a field. Any field may be removed.
fn require_effect(name: &str, value: &Value) -> Outcome<()> {
    if FIELDS.contains(&name) || value.is_null() {
        return Ok(());
    }
    match FIXED_FIELDS.iter().find(|(fixed, _)| *fixed == name) {
        Some((_, behavior)) if value.as_bool() == Some(*behavior) => Ok(()),
        Some((_, behavior)) => Err(Code::InvalidBody.because(format!(
            "This registry supports only {name}={behavior}. Leave the field out"
        ))),
        None => Err(Code::InvalidBody.because(format!(
            "This registry has no setting {name:.100}. It has {LEVEL_IN_CHANGE}, {}",
            FIELDS.join(", ")
        ))),
    }
}

fn valid_level(level: &Value) -> Outcome<Value> {
    match level.as_str().and_then(Level::named) {
        Some(level) => Ok(level.name().into()),
        None if level.is_null() => Ok(Value::Null),
        None => Err(Code::InvalidLevel.because(
            "Invalid compatibility level. Valid values are none, backward, forward, full, \
             backward_transitive, forward_transitive, and full_transitive",
        )),
    }
}

fn fields_of(config: &Config) -> Map<String, Value> {
    match serde_json::to_value(config) {
        Ok(Value::Object(fields)) => fields,
        _ => Map::new(),
    }
}
