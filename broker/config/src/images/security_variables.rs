//! The variables of the images that control access, other than those that are simply keys.
//!
//! A variable in this table takes effect wherever a listener could use it, or keeps the broker from
//! starting.

use Image::{ApacheAndConfluent, Bitnami};

/// The images that know a variable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Image {
    ApacheAndConfluent,
    /// Each of its variables can also be given in a file, which `<variable>_FILE` names.
    Bitnami,
}

/// The variables, in which `*` stands for the name of a listener.
const VARIABLES: [(&str, Image); 18] = [
    ("KAFKA_SSL_KEYSTORE_CREDENTIALS", ApacheAndConfluent),
    ("KAFKA_SSL_KEYSTORE_FILENAME", ApacheAndConfluent),
    ("KAFKA_SSL_KEY_CREDENTIALS", ApacheAndConfluent),
    ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", ApacheAndConfluent),
    ("KAFKA_SSL_TRUSTSTORE_FILENAME", ApacheAndConfluent),
    ("KAFKA_BROKER_PASSWORD", Bitnami),
    ("KAFKA_BROKER_USER", Bitnami),
    ("KAFKA_CERTIFICATE_PASSWORD", Bitnami),
    ("KAFKA_CLIENT_PASSWORDS", Bitnami),
    ("KAFKA_CLIENT_USERS", Bitnami),
    ("KAFKA_CONTROLLER_PASSWORD", Bitnami),
    ("KAFKA_CONTROLLER_USER", Bitnami),
    ("KAFKA_INTER_BROKER_PASSWORD", Bitnami),
    ("KAFKA_INTER_BROKER_USER", Bitnami),
    ("KAFKA_TLS_*_CLIENT_AUTH", Bitnami),
    ("KAFKA_TLS_CLIENT_AUTH", Bitnami),
    ("KAFKA_TLS_TRUSTSTORE_FILE", Bitnami),
    ("KAFKA_TLS_TYPE", Bitnami),
];

/// Returns the images that know this variable, if it is in the table.
pub(super) fn image_of(variable: &str) -> Option<Image> {
    let found = VARIABLES.into_iter().find(|(pattern, image)| {
        let in_file = variable.strip_suffix("_FILE").filter(|_| *image == Bitnami);
        in_file.into_iter().chain([variable]).any(|name| matches(pattern, name))
    });
    found.map(|(_, image)| image)
}

fn matches(pattern: &str, name: &str) -> bool {
    match pattern.split_once('*') {
        Some((start, end)) => name.strip_prefix(start).is_some_and(|rest| rest.ends_with(end)),
        None => pattern == name,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::path::Path;

    use super::*;
    use crate::environment;
    use crate::images::Translation;
    use crate::layers::{Origin, StaticValue};
    use crate::problem::{Problem, Severity};

    /// A node with a listener for each use of a variable.
    const NODE: [(&str, &str); 5] = [
        ("LISTENERS", "SSL://:1,INTERNAL://:2,CONTROLLER://:3"),
        ("LISTENER_SECURITY_PROTOCOL_MAP", "SSL:SSL,INTERNAL:SASL_SSL,CONTROLLER:SASL_SSL"),
        ("LISTENER_NAME_CONTROLLER_SSL_CLIENT_AUTH", "required"),
        ("CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
        ("INTER_BROKER_LISTENER_NAME", "INTERNAL"),
    ];

    /// Returns the settings of that node with one more variable, and the errors.
    fn translate(prefix: &str, variable: &str) -> (BTreeMap<String, StaticValue>, Vec<Problem>) {
        let node = NODE.map(|(name, value)| (format!("{prefix}{name}"), value.to_owned()));
        let mut environment = node.to_vec();
        environment.push((variable.into(), "requested".into()));
        let setting = |(name, value): &(String, String)| {
            let key = environment::key(name, value)?;
            Some((key, StaticValue::new(value, Origin::Environment(name.clone()))))
        };
        let mut settings: BTreeMap<_, _> = environment.iter().filter_map(setting).collect();
        let mut problems = Vec::new();
        Translation { environment: &environment, settings: &mut settings, problems: &mut problems }
            .apply(false, Path::new("data"));
        problems.retain(|problem| problem.severity == Severity::Error);
        (settings, problems)
    }

    #[test]
    fn each_variable_changes_the_settings_or_is_refused() {
        let mut ignored = Vec::new();
        for prefix in [environment::KAFKA_PREFIX, environment::BITNAMI_PREFIX] {
            let (without, errors) = translate(prefix, "UNRELATED");
            assert_eq!(errors, []);
            for (pattern, image) in VARIABLES {
                let name = pattern.replace('*', "INTERNAL");
                let in_file = (image == Bitnami).then(|| format!("{name}_FILE"));
                for variable in in_file.into_iter().chain([name]) {
                    assert_eq!(environment::key(&variable, ""), None, "{variable} is not a key");
                    let (with, errors) = translate(prefix, &variable);
                    if with == without && errors.is_empty() {
                        ignored.push(format!("{variable} beside {prefix}LISTENERS"));
                    }
                }
            }
        }
        assert!(ignored.is_empty(), "{ignored:#?}");
    }
}
