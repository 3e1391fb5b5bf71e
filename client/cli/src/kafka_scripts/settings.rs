//! Converting the properties of Kafka's clients to options of this client.
//!
//! This uses the table in [`client::settings`] but accepts only the Java client's property names.
//! Like Kafka's tools, it ignores keys that have no effect, and reports invalid values with Kafka's
//! messages.

use client::consumer::ConsumerOptions;
use client::producer::{Acks, ProducerOptions};
use client::settings::{Integer, InvalidSetting, InvalidValue, Kind, Settings, Width};

use super::{JavaException, Properties};

const CONFIG_EXCEPTION: &str = "org.apache.kafka.common.config.ConfigException";
const ASSIGNORS: &str = "partition.assignment.strategy";
/// Kafka's eager sticky assignor, and the cooperative assignor that this client uses instead.
const REPLACEMENT: (&str, &str) = (
    "org.apache.kafka.clients.consumer.StickyAssignor",
    "org.apache.kafka.clients.consumer.CooperativeStickyAssignor",
);

/// Converts properties to producer options.
pub fn producer_options(config: &Properties) -> Result<ProducerOptions, JavaException> {
    let settings = settings(Kind::Producer, config)?;
    let mut options = ProducerOptions::default();
    settings.apply_to_producer(&mut options);
    // Kafka silently disables idempotence if `acks` is not `all`, but fails if idempotence was
    // enabled explicitly.
    let idempotence = settings.get("enable.idempotence");
    let idempotence = idempotence.is_some_and(|text| text.eq_ignore_ascii_case("true"));
    if idempotence && options.acks != Acks::All {
        let message = "Must set acks to all in order to use the idempotent producer. Otherwise we cannot guarantee idempotence.";
        return Err(JavaException::new(CONFIG_EXCEPTION, message));
    }
    Ok(options)
}

/// Converts properties to consumer options.
pub fn consumer_options(config: &Properties) -> Result<ConsumerOptions, JavaException> {
    let mut config = config.clone();
    if let Some(names) = config.get(ASSIGNORS) {
        let names = names.replace(REPLACEMENT.0, REPLACEMENT.1);
        config.set(ASSIGNORS, names);
    }
    let mut options = ConsumerOptions::default();
    settings(Kind::Consumer, &config)?.apply_to_consumer(&mut options);
    Ok(options)
}

/// Returns the properties that affect clients of this kind.
pub(super) fn settings(kind: Kind, config: &Properties) -> Result<Settings, JavaException> {
    Settings::of_java(kind, config.iter()).map_err(exception)
}

/// Converts an invalid setting to the exception that Kafka's tools throw.
pub(super) fn exception(invalid: InvalidSetting) -> JavaException {
    match invalid {
        InvalidSetting::Value { key, value, cause } => invalid_value(key, &value, &cause),
        other => JavaException::new(CONFIG_EXCEPTION, other.to_string()),
    }
}

/// Returns the exception that Kafka's clients throw for an invalid value.
fn invalid_value(key: &str, value: &str, problem: &InvalidValue) -> JavaException {
    let reason = match problem {
        InvalidValue::NotInteger(integer) | InvalidValue::TooLarge(integer) => {
            format!("Not a number of type {}", java_type(*integer))
        }
        InvalidValue::TooSmall(integer) => format!("Value must be at least {}", integer.least),
        InvalidValue::NotBoolean => "Expected value to be either true or false".into(),
        InvalidValue::NotAChoice(_) if key == "auto.offset.reset" => format!(
            "Invalid value `{value}` for configuration auto.offset.reset. The value must be either 'earliest', 'latest', 'none' or of the format 'by_duration:<PnDTnHnMn.nS.>'."
        ),
        InvalidValue::NotAChoice(choice) => {
            format!("String must be one of: {}", choice.words.join(", "))
        }
        InvalidValue::UnknownClass => {
            let class = "org.apache.kafka.common.KafkaException";
            return JavaException::new(class, "Failed to construct kafka consumer");
        }
        InvalidValue::Unsupported(reason) => (*reason).to_owned(),
    };
    let message = format!("Invalid value {value} for configuration {key}: {reason}");
    JavaException::new(CONFIG_EXCEPTION, message)
}

fn java_type(integer: Integer) -> &'static str {
    match integer.width {
        Width::Int => "INT",
        Width::Long => "LONG",
    }
}

/// Parses arguments of the form `key=value`. A missing value is treated as empty.
pub fn key_values(texts: &[String]) -> Vec<(String, String)> {
    let pair = |text: &String| match text.split_once('=') {
        Some((key, value)) => (key.to_owned(), value.to_owned()),
        None => (text.clone(), String::new()),
    };
    texts.iter().map(pair).collect()
}

#[cfg(test)]
mod tests {
    use client::consumer::Assignor;

    use super::*;

    fn properties(pairs: &[(&str, &str)]) -> Properties {
        let mut properties = Properties::default();
        for (key, value) in pairs.iter() {
            properties.set(key, *value);
        }
        properties
    }

    #[test]
    fn errors_are_worded_as_in_kafka() {
        for (key, value, reason) in [
            ("linger.ms", "x", "Not a number of type LONG"),
            ("delivery.timeout.ms", "3000000000", "Not a number of type INT"),
            ("max.in.flight.requests.per.connection", "0", "Value must be at least 1"),
            ("enable.idempotence", "yes", "Expected value to be either true or false"),
            ("acks", "2", "String must be one of: all, -1, 0, 1"),
        ] {
            let exception = producer_options(&properties(&[(key, value)])).expect_err(key);
            let message = format!("Invalid value {value} for configuration {key}: {reason}");
            assert_eq!(exception, JavaException::new(CONFIG_EXCEPTION, message));
        }
    }

    #[test]
    fn unknown_settings_are_ignored() {
        let unknown = [("acks", "many"), ("no.such.key", "1"), ("request.required.acks", "2")];
        assert_eq!(consumer_options(&properties(&unknown)), Ok(ConsumerOptions::default()));
    }

    #[test]
    fn explicit_idempotence_requires_acks_of_all_replicas() {
        let acks = ("acks", "1");
        let without_idempotence = producer_options(&properties(&[acks])).expect("a producer");
        assert!(!without_idempotence.idempotent);
        assert!(producer_options(&properties(&[acks, ("enable.idempotence", "true")])).is_err());
    }

    #[test]
    fn the_eager_sticky_assignor_is_replaced_and_custom_ones_are_rejected() {
        let both = format!("{}, {}", REPLACEMENT.0, REPLACEMENT.1);
        let options = consumer_options(&properties(&[(ASSIGNORS, &both)])).expect("a consumer");
        assert_eq!(options.assignors, [Assignor::CooperativeSticky; 2]);
        assert!(consumer_options(&properties(&[(ASSIGNORS, "a.B")])).is_err());
    }
}
