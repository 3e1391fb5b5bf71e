//! The conventions that `apache/kafka` and `confluentinc/cp-kafka` share.

use super::Translation;
use crate::environment::KAFKA_PREFIX;
use crate::layers::Origin;
use crate::listeners::Endpoints;
use crate::value::Value;

/// The directory in which the images look for key stores and their passwords.
const SECRETS: &str = "/etc/kafka/secrets";

/// The variables that name a store in [`SECRETS`], with their keys.
const STORES: [(&str, &str); 2] = [
    ("KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"),
    ("KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"),
];

/// The variables that name a file in [`SECRETS`] with a password, with their keys.
const PASSWORDS: [(&str, &str); 3] = [
    ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"),
    ("KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"),
    ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"),
];

/// Sets the locations and passwords of the stores. A node without TLS may share these variables,
/// but not the files.
pub(super) fn keystores(translation: &mut Translation<'_>) {
    if !translation.listeners().values().any(|protocol| protocol.uses_tls()) {
        return;
    }
    let secrets = translation.path(SECRETS);
    for (variable, key) in STORES {
        if let Some(file) = translation.variable(variable) {
            translation.set(key, secrets.join(file).to_string_lossy(), variable);
        }
    }
    let checks_clients = translation.listeners().keys().any(|name| {
        matches!(translation.get_for(name, "ssl.client.auth"), Some("required" | "requested"))
    });
    for (variable, key) in PASSWORDS {
        // The images only need the trust store's password if clients are asked for certificates.
        let is_needed = checks_clients || key != "ssl.truststore.password";
        let file =
            translation.variable(variable).filter(|file| is_needed || secrets.join(file).exists());
        if let Some(password) =
            file.and_then(|file| translation.read(&secrets.join(file), variable))
        {
            translation.set(key, password.trim_end_matches(['\r', '\n']), variable);
        }
    }
}

/// Sets the cluster id. Other programs also use the name `CLUSTER_ID`, so it only counts in an
/// image or next to Kafka's variables.
pub(super) fn cluster_id(translation: &mut Translation<'_>) {
    let is_kafkas = |key: &String| {
        translation.variable_of(key).is_some_and(|name| name.starts_with(KAFKA_PREFIX))
    };
    if translation.root().is_none() && !translation.settings.keys().any(is_kafkas) {
        return;
    }
    for variable in ["KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID", "CLUSTER_ID"] {
        if let Some(id) = translation.variable(variable) {
            translation.set("cluster.id", id, variable);
        }
    }
}

/// Sets the listeners that the images default to.
pub(super) fn listeners(translation: &mut Translation<'_>) {
    if translation.variable_of("advertised.listeners").is_some()
        && translation.get("advertised.listeners") == Some("")
    {
        translation.settings.remove("advertised.listeners");
    }
    if translation.root().is_none() {
        return;
    }
    embedded_zookeeper(translation);
    confluent_local(translation);
    if translation.get("listeners").is_some() {
        return;
    }
    // The container's own name is random, and a client on the host cannot resolve it.
    translation.set_default("advertised.listeners", "PLAINTEXT://localhost:9092", Origin::Image);
    let advertised = translation.variable("KAFKA_ADVERTISED_LISTENERS").map(Endpoints::parse);
    if let Some(Ok(Endpoints(advertised))) = advertised {
        let bound = advertised.iter().map(|one| format!("{}://:{}", one.name, one.address.port));
        translation.set(
            "listeners",
            bound.collect::<Vec<_>>().join(","),
            "KAFKA_ADVERTISED_LISTENERS",
        );
    }
}

/// Sets the protocols that `confluentinc/confluent-local` defaults to, if the listeners have the
/// three names that this image uses. They may lack `PLAINTEXT_HOST` if the controller listener is
/// not named, which Kafka itself would refuse.
fn confluent_local(translation: &mut Translation<'_>) {
    let Some(Ok(Endpoints(own))) = translation.get("listeners").map(Endpoints::parse) else {
        return;
    };
    let mut names: Vec<&str> = own.iter().map(|one| one.name.as_str()).collect();
    names.sort_unstable();
    let is_unnamed = translation.get("controller.listener.names").is_none();
    if names == ["CONTROLLER", "PLAINTEXT", "PLAINTEXT_HOST"]
        || (names == ["CONTROLLER", "PLAINTEXT"] && is_unnamed)
    {
        let map = "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT";
        translation.set_default("listener.security.protocol.map", map, Origin::Image);
        translation.set_default("controller.listener.names", "CONTROLLER", Origin::Image);
    }
}

/// Replaces the ZooKeeper that Testcontainers starts in the broker's container with the broker's
/// own ZooKeeper service. If a real ZooKeeper runs at that address, other brokers may share it. The
/// port is then in use, and this broker does not start.
fn embedded_zookeeper(translation: &mut Translation<'_>) {
    const VARIABLE: &str = "KAFKA_ZOOKEEPER_CONNECT";
    let port =
        translation.variable(VARIABLE).and_then(|address| address.strip_prefix("localhost:"));
    if let Some(port) = port.filter(|port| port.parse::<u16>().is_ok()) {
        translation.settings.remove("zookeeper.connect");
        translation.set("zookeeper.listener", format!("127.0.0.1:{port}"), VARIABLE);
    }
}
