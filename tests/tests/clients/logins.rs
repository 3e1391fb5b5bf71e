//! Common clients authenticate: with every SASL mechanism that they support, with and without TLS,
//! and with a certificate. Each client writes and reads a topic that its user may access, and must
//! report the right error for a wrong password or a forbidden topic.

mod kcat;
mod kerberos;
mod secured;
mod tls;

use sapwood_tests::peers::Peer;

use secured::{ExpectedErrors, logs_in};

const MECHANISMS: &[&str] = &["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"];

/// The Java client, with the settings of Logstash's plugin.
fn java(version: &str) {
    let errors = ExpectedErrors {
        unauthenticated: "SaslAuthenticationException",
        forbidden: "TopicAuthorizationException",
    };
    logs_in(&Peer::logstash(version).expect("the peer"), "auto-create", MECHANISMS, &errors);
}

#[test]
fn logstash_9_on_the_java_client_4_2_logs_in() {
    java("4.2.0");
}

#[test]
#[ignore = "slow: starts a JVM for each login"]
fn logstash_8_on_the_java_client_3_9_logs_in() {
    java("3.9.1");
}

#[test]
fn confluent_kafka_logs_in() {
    let errors = ExpectedErrors {
        unauthenticated: "_AUTHENTICATION",
        forbidden: "TOPIC_AUTHORIZATION_FAILED",
    };
    logs_in(&Peer::confluent_kafka().expect("the peer"), "auto-create", MECHANISMS, &errors);
}

fn kafka_python(version: &str, scenario: &str, unauthenticated: &'static str) {
    let errors = ExpectedErrors { unauthenticated, forbidden: "TopicAuthorizationFailedError" };
    logs_in(&Peer::kafka_python(version).expect("the peer"), scenario, MECHANISMS, &errors);
}

/// This client uses SaslHandshake v0, which cannot report an authentication failure: the broker
/// closes the connection, as Kafka does. Its producer waits for an unauthorized topic as if it were
/// being created, so the test checks the admin client's error instead.
#[test]
fn kafka_python_2_0_logs_in() {
    kafka_python("2.0.2", "codec-none", "<authenticating>");
}

#[test]
#[ignore = "soak tier"]
fn the_newest_kafka_python_logs_in() {
    kafka_python("3.0.13", "auto-create", "SaslAuthenticationFailedError");
}

#[test]
fn aiokafka_logs_in() {
    let errors = ExpectedErrors {
        unauthenticated: "SaslAuthenticationFailed",
        forbidden: "TopicAuthorizationFailedError",
    };
    logs_in(&Peer::aiokafka().expect("the peer"), "auto-create", MECHANISMS, &errors);
}

#[test]
fn franz_go_logs_in() {
    let errors = ExpectedErrors {
        unauthenticated: "SASL_AUTHENTICATION_FAILED",
        forbidden: "TOPIC_AUTHORIZATION_FAILED",
    };
    logs_in(&Peer::go("franz-go").expect("the peer"), "auto-create", MECHANISMS, &errors);
}

#[test]
fn sarama_logs_in() {
    let errors = ExpectedErrors {
        unauthenticated: "SASL Authentication failed",
        forbidden: "not authorized to access this topic",
    };
    logs_in(&Peer::go("sarama").expect("the peer"), "auto-create", MECHANISMS, &errors);
}

#[test]
fn kafka_go_logs_in() {
    let errors = ExpectedErrors {
        unauthenticated: "SASL Authentication Failed",
        forbidden: "Topic Authorization Failed",
    };
    logs_in(&Peer::go("kafka-go").expect("the peer"), "codec-none", MECHANISMS, &errors);
}

#[test]
fn kafkajs_logs_in() {
    let errors = ExpectedErrors {
        unauthenticated: "KafkaJSSASLAuthenticationError",
        forbidden: "Not authorized to access topics",
    };
    logs_in(&Peer::kafkajs().expect("the peer"), "auto-create", MECHANISMS, &errors);
}

#[test]
#[ignore = "slow: builds the client"]
fn rskafka_logs_in() {
    let errors = ExpectedErrors {
        unauthenticated: "SaslAuthenticationFailed",
        forbidden: "TopicAuthorizationFailed",
    };
    logs_in(&Peer::rust("rskafka").expect("the peer"), "codec-none", MECHANISMS, &errors);
}
