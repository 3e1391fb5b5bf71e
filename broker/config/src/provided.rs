//! Static values that come from configuration providers.
//!
//! Variables are resolved once, when the configuration is loaded. Dynamic values are never
//! resolved, because a client could then read the broker's files. The provided value of any key may
//! be a secret, so reports show the variables in its place.

use std::collections::BTreeMap;

use client::properties::{ProviderError, Providers, Variable};

use super::layers::{Layers, StaticValue};
use super::problem::{Problem, Severity};

/// Resolves the variables in all settings. Removes the settings that configure a provider, and
/// those that cannot be resolved.
pub(crate) fn resolve(
    settings: &mut BTreeMap<String, StaticValue>,
    environment: &[(String, String)],
    problems: &mut Vec<Problem>,
) {
    let written = settings.iter().map(|(key, setting)| (key.as_str(), setting.text.as_str()));
    let providers = Providers::new(written).map_err(|ProviderError { subject, reason, remedy }| {
        let origin = settings.get(&subject).map(|setting| format!(" ({})", setting.origin));
        problems.push(Problem::error(subject + &origin.unwrap_or_default(), reason, remedy));
    });
    let variable = |name: &str| {
        environment.iter().find(|(found, _)| found == name).map(|(_, value)| value.clone())
    };
    settings.retain(|key, _| !Providers::is_provider_key(key));
    settings.retain(|key, setting| {
        let Ok(providers) = &providers else {
            return Variable::all_in(&setting.text).next().is_none();
        };
        match providers.resolve(&setting.text, variable) {
            Ok(Some(text)) => setting.template = Some(std::mem::replace(&mut setting.text, text)),
            Ok(None) => {}
            Err(ProviderError { subject, reason, remedy }) => {
                let what = format!("{subject} in {key} ({})", setting.origin);
                problems.push(Problem::error(what, reason, remedy));
                return false;
            }
        }
        true
    });
}

/// Warns of variables whose provider is not among `names`. They remain in the value as plain text.
pub(crate) fn unresolved(layers: &Layers, names: &[String]) -> Vec<Problem> {
    let is_listed = |variable: Variable<'_>| names.iter().any(|name| name == variable.provider);
    let warn = |(key, setting): (&String, &StaticValue)| {
        (!Variable::all_in(setting.as_written()).all(is_listed)).then(|| {
            let problem = Problem::error(
                format!("{key} ({})", setting.origin),
                "it contains a variable whose provider is not in config.providers, so the variable is not replaced",
                "Add the provider to config.providers",
            );
            problem.with_severity(Severity::Warning)
        })
    };
    layers.statics().iter().filter_map(warn).collect()
}

/// Replaces the provided values that a problem quotes with their variables.
pub(crate) fn conceal(layers: &Layers, problem: &mut Problem) {
    for (key, setting) in layers.statics() {
        let Some(template) = &setting.template else { continue };
        let value = setting.text.trim();
        let template = template.trim();
        // A number or a short word also occurs by chance, as in "at least 1", so it is only
        // replaced after its key.
        let is_distinctive = value.len() > 4 && value.parse::<f64>().is_err();
        for text in [&mut problem.what, &mut problem.reason, &mut problem.remedy] {
            if is_distinctive {
                *text = text.replace(value, template);
            } else if !value.is_empty() {
                *text = text.replace(&format!("{key}={value}"), &format!("{key}={template}"));
            }
        }
    }
}
