//! Starts brokers with the variables and mounted files of Kafka's container images, in a directory
//! that stands for the image's root.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use protocol::messages::{
    DescribeClusterRequest, DescribeQuorumRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
};
use sapwood_tests::authority::Authority;
use sapwood_tests::fixtures::listeners::list;
use sapwood_tests::process::{Child, CmdOutput, free_port, http, sapwood_command, wait};
use sapwood_tests::raw_client::{RawClient, frame};
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(60);
const CLUSTER_ID: &str = "MkU3OEVBNTcwNTJENDM2Qk";
const AUTHORIZER: &str =
    "AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// The files and variables of a container.
struct Container {
    root: TempDir,
    variables: Vec<(String, String)>,
}

impl Container {
    /// `lines` has a `NAME=value` on each line, and `prefix` is put before each name.
    fn new(prefix: &str, lines: &str) -> Self {
        Self { root: TempDir::new().expect("a directory"), variables: Vec::new() }
            .with(prefix, lines)
    }

    fn with(mut self, prefix: &str, lines: &str) -> Self {
        let pairs = lines.lines().filter_map(|line| line.trim().split_once('='));
        self.variables.extend(pairs.map(|(name, value)| (format!("{prefix}{name}"), value.into())));
        self
    }

    fn path(&self, path: &str) -> PathBuf {
        self.root.path().join(path.trim_start_matches('/'))
    }

    fn file(self, path: &str, content: &str) -> Self {
        let path = self.path(path);
        fs::create_dir_all(path.parent().expect("a directory")).expect("the directory");
        fs::write(path, content).expect("the file");
        self
    }

    fn volume(self, path: &str) -> Self {
        let table = format!(
            "1 0 0:1 / / rw - overlay overlay rw\n2 1 0:2 /volume {path} rw - ext4 /dev/vda rw\n"
        );
        self.file("/proc/self/mountinfo", &table)
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = sapwood_command().expect("the binary");
        command
            .env("SAPWOOD_IMAGE_ROOT", self.root.path())
            .env("XDG_DATA_HOME", self.path("/var/lib"));
        command.env("SAPWOOD_HTTP_LISTENER", "").envs(self.variables.clone()).args(words);
        command
    }

    /// Returns whether the broker would start, and the settings and problems that `check-config`
    /// prints.
    fn check(&self) -> (bool, String) {
        let output =
            CmdOutput::by(&mut self.command(&["server", "check-config"])).expect("it runs");
        (output.code == Some(0), output.out + &output.err)
    }

    fn assert_has(&self, key: &str, value: &str) {
        let (starts, report) = self.check();
        let has = |line: &str| line.starts_with(&format!("{key} ")) && line.contains(value);
        assert!(starts && report.lines().any(has), "{key}={value}\n{report}");
    }

    fn assert_refused(&self, remedy: &str) {
        let (starts, report) = self.check();
        assert!(!starts && report.contains(remedy), "{report}");
    }

    fn spawn(&self) -> Child {
        Child::start("sapwood", &mut self.command(&["server", "start"]), &self.path("log"))
            .expect("it starts")
    }
}

/// Waits for the line that Testcontainers waits for.
fn ready(broker: Child) -> Child {
    let has_line =
        || broker.output().contains("Transitioning from RECOVERY to RUNNING").then_some(());
    assert!(wait::until("the broker", LIMIT, has_line).is_ok(), "{}", broker.output_tail());
    broker
}

fn local(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

/// Returns whether a user may create a topic.
fn creates_topic(port: u16, mechanism: &str, user: &str, password: &str) -> bool {
    let dir = TempDir::new().expect("a directory");
    let file = dir.path().join("client.properties");
    let login = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n\
         sasl.jaas.config=LoginModule required username=\"{user}\" password=\"{password}\";"
    );
    fs::write(&file, login).expect("the file");
    let mut command = sapwood_command().expect("the binary");
    command.args([
        "topic",
        "create",
        &format!("{user}-{mechanism}"),
        "-b",
        &local(port).to_string(),
    ]);
    CmdOutput::by(command.arg("--command-config").arg(file)).expect("it runs").code == Some(0)
}

#[test]
fn three_nodes_with_bitnamis_variables_form_one_secured_cluster() {
    let ports = [(); 3].map(|()| (free_port(), free_port()));
    let voters = ports.iter().enumerate().map(|(id, (_, port))| format!("{id}@{}", local(*port)));
    let voters = voters.collect::<Vec<_>>().join(",");
    let node = |id: usize| {
        let clients = local(ports[id].0);
        let controllers = local(ports[id].1);
        let keys = format!(
            "NODE_ID={id}
             PROCESS_ROLES=controller,broker
             CONTROLLER_QUORUM_VOTERS={voters}
             LISTENERS=INTERNAL://{clients},CONTROLLER://{controllers}
             LISTENER_SECURITY_PROTOCOL_MAP=INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
             CONTROLLER_LISTENER_NAMES=CONTROLLER
             INTER_BROKER_LISTENER_NAME=INTERNAL
             SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN
             SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
             SUPER_USERS=User:ada;User:node;User:quorum
             {AUTHORIZER}"
        );
        let users = format!(
            "KRAFT_CLUSTER_ID={CLUSTER_ID}
             CLIENT_USERS=ada,bob
             CLIENT_PASSWORDS=hers,his
             INTER_BROKER_USER=node
             INTER_BROKER_PASSWORD=one
             CONTROLLER_USER=quorum
             CONTROLLER_PASSWORD=t\"wo"
        );
        Container::new("KAFKA_CFG_", &keys).with("KAFKA_", &users).volume("/bitnami")
    };
    let nodes = [0, 1, 2].map(node);
    let _brokers = nodes.each_ref().map(Container::spawn).map(ready);

    let port = ports[0].0;
    let mut ada = RawClient::log_in(local(port), "ada", "hers");
    let mut has_all_brokers = || {
        Some(ada.call(0, &DescribeClusterRequest::default())).filter(|all| all.brokers.len() == 3)
    };
    assert_eq!(
        &*wait::until("three brokers", LIMIT, &mut has_all_brokers)
            .expect("one cluster")
            .cluster_id,
        CLUSTER_ID
    );
    assert!(nodes.iter().all(|node| node.path("/bitnami/kafka/data/meta.properties").exists()));
    for mechanism in ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"] {
        assert!(creates_topic(port, mechanism, "ada", "hers"), "{mechanism}");
    }
    assert!(!creates_topic(port, "PLAIN", "bob", "his"), "no ACL allows it");

    let mut client = RawClient::connect(local(ports[0].1));
    client.call(1, &SaslHandshakeRequest::default().with_mechanism("PLAIN".into()));
    let login = SaslAuthenticateRequest::default().with_auth_bytes("\0ada\0hers".into());
    assert_ne!(
        client.call(1, &login).error_code,
        0,
        "ada is not a user of the controller listener"
    );

    // Without a login, the controller listener serves neither administrators nor nodes.
    let controller = local(ports[0].1);
    let request = frame(0, &DescribeQuorumRequest::default());
    assert_eq!(RawClient::connect(controller).try_send(&request), None);
    RawClient::log_in(controller, "quorum", "t\"wo").send(&request);
    let inter_node = b"\0\0\0\x0bSW\0\0\0\0\0\x01\0\0\xff";
    assert_eq!(RawClient::connect(controller).try_send(inter_node), None);
    assert!(RawClient::log_in(controller, "quorum", "t\"wo").try_send(inter_node).is_some());
}

#[test]
fn a_jaas_file_in_kafka_opts_names_the_users() {
    let port = free_port();
    let jaas = r#"
        // The brokers' section.
        sasl_plaintext.KafkaServer {
            org.apache.kafka.common.security.plain.PlainLoginModule required /* user_eve="x" */
            username="ada" password="h//e;}rs" user_ada="h//e;}rs";
            org.apache.kafka.common.security.plain.PlainLoginModule required
            user_ada="later" user_cy = "second";
        };
        KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_bob="his"; };
        Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="zk"; };"#;
    let keys = format!(
        "LISTENERS=SASL_PLAINTEXT://{}
         INTER_BROKER_LISTENER_NAME=SASL_PLAINTEXT
         SASL_ENABLED_MECHANISMS=PLAIN
         CFG_NUM_PARTITIONS=2",
        local(port)
    );
    let container = Container::new("KAFKA_", &keys).file("/jaas.conf", jaas);
    let option = format!(
        "OPTS=-Xmx1G -Djava.security.auth.login.config={}",
        container.path("/jaas.conf").display()
    );
    let container = container.with("KAFKA_", &option);
    let broker = ready(container.spawn());
    assert!(creates_topic(port, "PLAIN", "ada", "h//e;}rs"));
    assert!(creates_topic(port, "PLAIN", "cy", "second"));
    for (user, password) in [("ada", "later"), ("eve", "x"), ("bob", "his"), ("user", "bitnami")] {
        assert!(!creates_topic(port, "PLAIN", user, password), "{user}");
    }
    drop(broker);

    let container = container.file("/jaas.conf", "KafkaServer { com.example.Ldap required; };");
    container.assert_refused("Use one of Kafka's own login modules");
    let container = container.file("/jaas.conf", "KafkaServer {");
    container.assert_refused("its syntax is invalid");
    fs::remove_file(container.path("/jaas.conf")).expect("the file is removed");
    container.assert_refused("Mount the file there");
}

#[test]
fn a_placeholder_in_a_jaas_file_is_a_system_property_and_never_the_password() {
    let port = free_port();
    let keys = format!(
        "LISTENERS=SASL_PLAINTEXT://{}
         INTER_BROKER_LISTENER_NAME=SASL_PLAINTEXT
         SASL_ENABLED_MECHANISMS=PLAIN",
        local(port)
    );
    let jaas = r#"KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required
        username="ada" password="h${of.ada}s" user_ada="h${of.ada}s"; };"#;
    let container = Container::new("KAFKA_", &keys).file("/jaas.conf", jaas);
    let file = container.path("/jaas.conf");
    let option = format!("JMX_OPTS=-Djava.security.auth.login.config={}", file.display());
    let container = container.with("KAFKA_", &option);
    container.assert_refused("the placeholder ${of.ada} has no value");
    let container = container
        .with("", "JAVA_TOOL_OPTIONS=-Dof.ada=i\nKAFKA_OPTS=-Dof.ada=a -Dof.ada=er -Dof.adam=i");
    let _broker = ready(container.spawn());
    assert!(!creates_topic(port, "PLAIN", "ada", "h${of.ada}s"));
    assert!(creates_topic(port, "PLAIN", "ada", "hers"));
}

#[test]
fn bitnamis_variables_also_apply_beside_kafka_listeners() {
    let authority = Authority::new("ours").expect("an authority");
    let own = authority.sign("broker", &["127.0.0.1"]).expect("a certificate");
    let read = |file: &Path| fs::read_to_string(file).expect("a file");
    let address = local(free_port()).to_string();
    let keys = format!("LISTENERS=SSL://{address}\nINTER_BROKER_LISTENER_NAME=SSL\nTLS_TYPE=PEM");
    let ca = authority.certificate();
    let container = Container::new("KAFKA_", &keys)
        .file("/bitnami/kafka/config/certs/kafka.keystore.pem", &read(&own))
        .file("/bitnami/kafka/config/certs/kafka.truststore.pem", &read(&ca));
    container.assert_refused("Set KAFKA_TLS_CLIENT_AUTH");
    let container = container.with("KAFKA_", "TLS_CLIENT_AUTH=required");
    let _broker = ready(container.spawn());
    let known = list(&address, &[("ssl.ca.location", &ca), ("ssl.keystore.location", &own)]);
    assert_eq!(known.code, Some(0), "{known:?}");
    let anonymous = list(&address, &[("ssl.ca.location", &ca)]);
    assert!(anonymous.err.contains("a certificate is required"), "{anonymous:?}");
}

#[test]
fn bitnamis_general_client_auth_causes_a_warning_where_it_asks_for_no_certificate() {
    const WARNING: &str = "Set KAFKA_TLS_SASL_SSL_CLIENT_AUTH to required or none";
    let container = Container::new("KAFKA_CFG_", "LISTENERS=SASL_SSL://:9093")
        .with("KAFKA_", "TLS_CLIENT_AUTH=required");
    let (_, report) = container.check();
    assert!(report.contains(WARNING), "{report}");
    let (_, report) = container.with("KAFKA_", "TLS_SASL_SSL_CLIENT_AUTH=required").check();
    assert!(!report.contains(WARNING), "{report}");
}

#[test]
fn a_security_setting_that_would_admit_other_clients_than_in_kafka_is_refused() {
    const TLS: &str = "LISTENERS=SSL://:9093";
    const SASL: &str = "LISTENERS=SASL_PLAINTEXT://:9092\nSASL_ENABLED_MECHANISMS=PLAIN";
    for (listeners, variables, remedy) in [
        (TLS, "TLS_CLIENT_AUTH=required\nSSL_CLIENT_AUTH=none", "Remove one of them"),
        (TLS, "TLS_TYPO_CLIENT_AUTH=required", "Use the name of a listener"),
        (TLS, "TLS_TYPE=P12", "Set it to JKS or PEM"),
        (TLS, "OPTS=-Djavax.net.ssl.trustStore=ours.jks", "Set ssl.truststore.location instead"),
        (TLS, "OPTS=-Djdk.tls.server.protocols=TLSv1.3", "Set ssl.enabled.protocols instead"),
        (TLS, "OPTS=-Djava.security.properties=/java.security", "Remove it, and restrict TLS"),
        (TLS, "OPTS=-Djdk.tls.namedGroups=secp384r1", "Remove it, and restrict TLS"),
        (TLS, "OPTS=-Djdk.tls.server.SignatureSchemes=ed25519", "Remove it, and restrict TLS"),
        (TLS, "JMX_OPTS=-Djdk.tls.maxCertificateChainLength=1", "Remove it, and restrict TLS"),
        (TLS, "OPTS=-Xmx1G @/options", "Write its options in KAFKA_OPTS"),
        (SASL, "OPTS=-XX:VMOptionsFile=/options", "Write its options in KAFKA_OPTS"),
        (
            TLS,
            "SSL_TRUSTSTORE_CERTIFICATES=all\nLISTENER_NAME_SSL_SSL_TRUSTSTORE_LOCATION=few.pem",
            "Set only one of them for each listener",
        ),
        (SASL, "INTER_BROKER_PASSWORD=theirs", "Set KAFKA_CLIENT_PASSWORDS"),
        (
            SASL,
            "SASL_JAAS_CONFIG=PlainLoginModule required user_ada=hers;",
            "Set listener.name.sasl_plaintext.plain.sasl.jaas.config instead",
        ),
        (
            SASL,
            "LISTENER_NAME_SASL__PLAINTEXT_PLAIN_SASL_JAAS_CONFIG=com.example.Ldap required user_ada=hers;",
            "its login module is not the one for PLAIN",
        ),
    ] {
        Container::new("KAFKA_", listeners).with("KAFKA_", variables).assert_refused(remedy);
    }
}

#[test]
fn java_options_that_admit_the_same_clients_are_not_refused() {
    let harmless = "-Djava.security.egd=file:/dev/./urandom -Djdk.tls.client.protocols=TLSv1.2 \
                    -Djavax.net.ssl.trustStorePassword=secret -Djavax.net.debug=ssl";
    let without_tls = "-Djdk.tls.namedGroups=secp384r1 @/options";
    for (listener, options) in [("SSL://:9093", harmless), ("PLAINTEXT://:9092", without_tls)] {
        let container = Container::new("KAFKA_", &format!("LISTENERS={listener}\nOPTS={options}"));
        let (_, output) = container.check();
        assert!(!output.contains("Sapwood has no JVM, so its TLS"), "{output}");
        assert!(!output.contains("Write its options"), "{output}");
    }
}

/// The rules are those of `libkafka.sh` and `kafka-env.sh` in release 4.3 of the image.
#[test]
fn a_variable_that_has_another_effect_in_bitnamis_image_is_refused() {
    const NODE: &str = "CFG_LISTENERS=SSL://:9093,SASL_PLAINTEXT://:9092";
    for (variables, remedy) in [
        ("SSL_CLIENT_AUTH=none", "rename it to KAFKA_CFG_SSL_CLIENT_AUTH"),
        ("SUPER_USERS=User:eve", "rename it to KAFKA_CFG_SUPER_USERS"),
        ("ALLOW_EVERYONE_IF_NO_ACL_FOUND=true", "rename it to KAFKA_CFG_ALLOW_EVERYONE"),
        ("SASL_ENABLED_MECHANISMS=PLAIN", "rename it to KAFKA_CFG_SASL_ENABLED_MECHANISMS"),
        ("OPTS_FILE=/options", "Set KAFKA_OPTS instead"),
        ("HEAP_OPTS_FILE=/options", "Set KAFKA_HEAP_OPTS instead"),
        ("MOUNTED_CONF_DIR_FILE=/directory", "Set KAFKA_MOUNTED_CONF_DIR instead"),
        ("INITIAL_CONTROLLERS_COMMAND=true", "Set KAFKA_INITIAL_CONTROLLERS instead"),
        (
            "OPTS=-Djava.security.auth.login.config=/jaas.conf\nCLIENT_PASSWORDS=hers",
            "mount the file as /bitnami/kafka/config/kafka_jaas.conf",
        ),
    ] {
        Container::new("KAFKA_", NODE).with("KAFKA_", variables).assert_refused(remedy);
    }
}

#[test]
fn the_data_is_on_the_users_volume() {
    for (volume, dir) in [
        ("/var/lib/kafka/data", "/var/lib/kafka/data"),
        ("/var/lib/kafka", "/var/lib/kafka/data"),
        ("/bitnami/kafka", "/bitnami/kafka/data"),
        ("/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"),
        ("/tmp/kafka-logs", "/tmp/kafka-logs"),
        ("/tmp", "/var/lib/sapwood"),
    ] {
        Container::new("", "").volume(volume).assert_has("log.dirs", dir);
    }
    let moved = Container::new("", "")
        .volume("/var/lib/kafka/data")
        .file("/var/lib/sapwood/meta.properties", "");
    moved.assert_refused("Set KAFKA_LOG_DIRS to one of them");
    let (starts, report) = moved.with("KAFKA_", "LOG_DIRS=/var/tmp/elsewhere").check();
    assert!(starts && report.contains("it is lost with the container"), "{report}");
}

#[test]
fn the_defaults_and_the_mounted_file_of_apaches_image_apply() {
    Container::new("", "").assert_has("advertised.listeners", "PLAINTEXT://localhost:9092");
    Container::new("", "CLUSTER_ID=ours").assert_has("cluster.id", "ours");
    Container::new("KAFKA_", "ADVERTISED_LISTENERS=PLAINTEXT://kafka:29092")
        .assert_has("listeners", "PLAINTEXT://:29092");
    for path in ["/mnt/shared/config/server.properties", "/bitnami/kafka/config/server.properties"]
    {
        let container = Container::new("KAFKA_", "NUM_PARTITIONS=7")
            .file(path, "node.id=5\nnum.partitions=3\nconfluent.key=1");
        container.assert_has("node.id", "5");
        container.assert_has("num.partitions", "7");
    }
}

#[test]
fn stores_and_their_passwords_are_read_from_the_secrets_directory() {
    let keys =
        "LISTENERS=SSL://:9093\nSSL_KEYSTORE_FILENAME=kafka.jks\nSSL_KEYSTORE_CREDENTIALS=password";
    let container = Container::new("KAFKA_", keys);
    container.assert_refused("which KAFKA_SSL_KEYSTORE_CREDENTIALS names");
    container
        .file("/etc/kafka/secrets/password", "secret\n")
        .assert_refused("/etc/kafka/secrets/kafka.jks");
}

#[test]
fn variables_that_kafka_ignores_are_warnings_and_those_that_cannot_work_are_refused() {
    let stray = "MAX_MESSAGE_BYTES=1\nRETENTION_MS=1\nLISTENERS=PLAINTEXT://:9092\nADVERTISED_HOST_NAME=kafka";
    let (starts, report) = Container::new("KAFKA_", stray).check();
    assert!(starts && report.contains("KAFKA_MAX_MESSAGE_BYTES"), "{report}");
    for (variables, remedy) in [
        ("ZOOKEEPER_CONNECT=zookeeper:2181", "Set process.roles"),
        ("CFG_ZOOKEEPER_CONNECT=zookeeper:2181", "Set process.roles"),
        ("NODE_ID_COMMAND=hostname", "Set KAFKA_CFG_NODE_ID"),
        ("LISTENER_NAME_TYPO_SSL_CLIENT_AUTH=required", "Use the name of a listener"),
        (
            "CFG_LISTENERS=SASL_PLAINTEXT://:9092\nCLIENT_USERS=a,b\nCLIENT_PASSWORDS=c",
            "one password for each user",
        ),
    ] {
        Container::new("KAFKA_", variables).assert_refused(remedy);
    }
}

#[test]
fn an_authorizer_with_an_open_controller_listener_needs_the_users_consent() {
    let keys = format!(
        "LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093\nCONTROLLER_LISTENER_NAMES=CONTROLLER\n{AUTHORIZER}"
    );
    Container::new("KAFKA_", &keys).assert_refused("controller.listener.allow.anonymous=true");
    for consent in [
        "SUPER_USERS=User:ada;User:ANONYMOUS",
        "ALLOW_EVERYONE_IF_NO_ACL_FOUND=true",
        "CONTROLLER_LISTENER_ALLOW_ANONYMOUS=true",
    ] {
        let (starts, report) = Container::new("KAFKA_", &keys).with("KAFKA_", consent).check();
        assert!(starts && report.contains("does not authenticate its peers"), "{report}");
    }
}

#[test]
fn no_setting_is_silently_overridden_by_another() {
    const FILE: &str = "/bitnami/kafka/config/server.properties";
    let secured =
        |variables| Container::new("KAFKA_", variables).file(FILE, "listeners=SSL://:9092");
    secured("CFG_LISTENERS=PLAINTEXT://:9092").assert_refused("Remove one of them");
    secured("")
        .file("/mnt/shared/config/server.properties", "node.id=1")
        .assert_refused("Mount only one");
    for (variables, remedy) in [
        ("SUPER_USERS=User:eve\nCFG_SUPER_USERS=User:ada", "Remove one of them"),
        ("MOUNTED_CONF_DIR=/config", "mount the files in /bitnami/kafka/config"),
        ("OPTS=-Dcom.sun.net.ssl.checkRevocation=true", "deny revoked principals"),
        ("CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=other:9093", "Set controller.listener.names"),
    ] {
        Container::new("KAFKA_", variables).assert_refused(remedy);
    }
}

#[test]
fn existing_data_is_never_bypassed() {
    let with_data = |variables, volume, dir: &str| {
        Container::new("KAFKA_", variables)
            .volume(volume)
            .file(&format!("{dir}/meta.properties"), "")
    };
    with_data("", "/tmp", "/tmp/kafka-logs").assert_has("log.dirs", "/tmp/kafka-logs");
    let dir = "/bitnami/kafka/data";
    with_data("CFG_LOG_DIR=/var/tmp/logs", "/bitnami", dir).assert_has("log.dirs", dir);
    with_data("LOG_DIRS=/var/tmp/logs", "/bitnami", dir)
        .assert_refused("Set KAFKA_LOG_DIRS to the volume");
}

#[test]
fn plain_accepts_only_the_users_in_bitnamis_variables() {
    let port = free_port();
    let keys = format!(
        "CFG_LISTENERS=INTERNAL://{}
         CFG_LISTENER_SECURITY_PROTOCOL_MAP=INTERNAL:SASL_PLAINTEXT
         CFG_INTER_BROKER_LISTENER_NAME=INTERNAL
         CLIENT_USERS=ada
         CLIENT_PASSWORDS=secret",
        local(port)
    );
    let container = Container::new("KAFKA_", &keys);
    container.assert_has("listener.name.internal.plain.sasl.jaas.config", "[hidden]");
    drop(ready(container.spawn()));
    fs::remove_file(container.path("log")).expect("the log is removed");
    let container = container.with("KAFKA_", "CLIENT_USERS=bob");
    let _broker = ready(container.spawn());
    assert!(creates_topic(port, "PLAIN", "bob", "secret"));
    assert!(!creates_topic(port, "PLAIN", "ada", "secret"));
}

#[test]
fn the_trust_stores_password_is_only_needed_for_client_certificates() {
    const WHY: &str = "which KAFKA_SSL_TRUSTSTORE_CREDENTIALS names";
    let keys = "LISTENERS=SSL://:9093\nSSL_TRUSTSTORE_CREDENTIALS=missing";
    let container = Container::new("KAFKA_", keys);
    let (_, report) = container.check();
    assert!(!report.contains(WHY), "{report}");
    container.with("KAFKA_", "SSL_CLIENT_AUTH=required").assert_refused(WHY);
}

#[test]
fn only_the_listeners_of_confluent_local_default_to_plain_text() {
    let keys = "LISTENERS=PLAINTEXT://:29092,CONTROLLER://:29093,PLAINTEXT_HOST://:9092";
    Container::new("KAFKA_", keys).assert_has("controller.listener.names", "CONTROLLER");
    Container::new("KAFKA_", &keys.replace(",PLAINTEXT_HOST://:9092", ""))
        .assert_has("controller.listener.names", "CONTROLLER");
    Container::new("KAFKA_", &keys.replace("PLAINTEXT_HOST", "EXTERNAL"))
        .assert_refused("has no protocol for EXTERNAL");
}

#[test]
fn a_backslash_continues_a_line_of_a_variable() {
    let mut container = Container::new("", "");
    container.variables.push(("KAFKA_NUM_PARTITIONS".into(), "1\\\n  7\n".into()));
    container.assert_has("num.partitions", "17");
}

/// Returns a container whose JVM would run Prometheus' JMX exporter on `port`, with this file.
fn with_exporter(port: u16, file: &str) -> Container {
    let lines = format!(
        "LISTENERS=PLAINTEXT://127.0.0.1:{}
         OPTS=-javaagent:/jmx_prometheus_javaagent-1.0.1.jar=127.0.0.1:{port}:/exporter.yml",
        free_port()
    );
    Container::new("KAFKA_", &lines).file("/exporter.yml", file)
}

#[test]
fn the_port_of_the_jmx_exporter_serves_the_metrics_and_no_pages() {
    let port = free_port();
    let container = with_exporter(port, "rules: []");
    let _broker = ready(container.spawn());
    let get = |path| sapwood_tests::process::http::get(local(port), path).expect("a response");
    assert!(get("/metrics").body.contains("# TYPE sapwood_"));
    assert!(get("/").body.contains("# TYPE sapwood_"));
    assert_eq!(get("/topics").status, 404);
}

#[test]
fn the_port_of_a_jmx_exporter_with_a_login_stays_closed() {
    let file = "httpServer:\n  authentication:\n    basic: {username: a, password: b}";
    let (starts, report) = with_exporter(free_port(), file).check();
    assert!(starts && report.contains("is not served"), "{report}");
}

/// Returns a broker that requires a login, and whose registry listens on `registry`.
fn secured_broker(clients: SocketAddr, registry: SocketAddr) -> Container {
    let login = "org.apache.kafka.common.security.plain.PlainLoginModule required \
                 username=\"ada\" password=\"secret\" user_ada=\"secret\";";
    let keys = format!(
        "LISTENERS=CLIENT://{clients}
         LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SASL_PLAINTEXT
         INTER_BROKER_LISTENER_NAME=CLIENT
         SASL_ENABLED_MECHANISMS=PLAIN
         SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
         LISTENER_NAME_CLIENT_PLAIN_SASL_JAAS_CONFIG={login}"
    );
    Container::new("KAFKA_", &keys)
        .with("SAPWOOD_", &format!("SCHEMA_REGISTRY_LISTENER={registry}"))
}

#[test]
fn the_registrys_port_requires_a_login_if_the_listeners_do() {
    let registry = local(free_port());
    let container = secured_broker(local(free_port()), registry);
    let _broker = ready(container.spawn());
    let get = |headers| http::request_with(registry, "GET", "/subjects", headers).expect("a reply");
    let anonymous = get("");
    assert!(anonymous.status == 401 && anonymous.body.contains("40101"), "{anonymous:?}");
    // These are `ada:wrong` and `ada:secret`.
    assert_eq!(get("authorization: Basic YWRhOndyb25n\r\n").status, 401);
    assert_eq!(get("authorization: Basic YWRhOnNlY3JldA==\r\n").body, "[]");
}

#[test]
fn a_registrys_container_waits_for_its_broker_and_forwards_with_its_login() {
    let [clients, registry] = [(); 2].map(|()| local(free_port()));
    let variables = format!(
        "KAFKASTORE_BOOTSTRAP_SERVERS=SASL_PLAINTEXT://{clients}
         KAFKASTORE_SASL_MECHANISM=PLAIN
         KAFKASTORE_SASL_JAAS_CONFIG=PlainLoginModule required username=\"ada\" password=\"secret\";
         SCHEMA_COMPATIBILITY_LEVEL=full
         LISTENERS=http://{registry}"
    );
    let container = Container::new("SCHEMA_REGISTRY_", &variables);
    let proxy = container.spawn();
    let is_waiting = || proxy.output().contains("waiting for the cluster").then_some(());
    assert!(wait::until("the container", LIMIT, is_waiting).is_ok(), "{}", proxy.output());
    // Health checks such as `nc -z`, and `curl` without `--fail`, would pass on an open port.
    assert!(TcpStream::connect(registry).is_err(), "the port is open too early");

    let broker = secured_broker(clients, local(free_port()));
    let _broker = ready(broker.spawn());
    let config = wait::until("the registry", LIMIT, || http::get(registry, "/config").ok());
    assert!(config.is_ok_and(|it| it.body.contains("FULL")), "{}", proxy.output());
    assert!(!container.path("/var/lib/sapwood").exists(), "the container runs a broker");

    let curl = concat!(env!("CARGO_MANIFEST_DIR"), "/../packaging/image/curl");
    let check = |flags: &str, path: &str| {
        let url = format!("http://{registry}{path}");
        CmdOutput::by(Command::new(curl).args([flags, &url])).expect("it runs")
    };
    assert_eq!(check("-sf", "/subjects").out, "[]");
    assert_eq!(check("-fI", "/subjects").code, Some(0));
    assert_eq!(check("-f", "/schemas/ids/7").code, Some(22));
}

#[test]
fn a_registrys_container_refuses_what_it_cannot_honor() {
    for (variable, remedy) in [
        ("KAFKASTORE_TOPIC=other", "sapwood schema import"),
        ("AUTHENTICATION_METHOD=BASIC", "schema.registry.listener"),
        ("LISTENERS=https://0.0.0.0:8081", "schema.registry.listener"),
        ("RESOURCE_EXTENSION_CLASS=com.example.Guard", "Java classes"),
        ("SCHEMA_COMPATIBILITY_LEVEL=sideways", "FULL_TRANSITIVE"),
    ] {
        let variables = format!("KAFKA_BROKERS=PLAINTEXT://kafka:9092\n{variable}");
        Container::new("SCHEMA_REGISTRY_", &variables).assert_refused(remedy);
    }
}
