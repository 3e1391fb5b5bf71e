//! A Java client authenticates with a Kerberos ticket, from Debian's key distribution centre.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use sapwood_tests::peers::Peer;
use sapwood_tests::process::{
    Child, CmdOutput, Properties, Sapwood, free_port, run_checked, target_dir, workspace,
};

const REALM: &str = "SAPWOOD.TEST";
const LIMIT: Duration = Duration::from_secs(60);
const BUILD_LIMIT: Duration = Duration::from_secs(1800);

/// A realm, with its key distribution centre on a separate port.
struct Realm {
    dir: PathBuf,
    _kdc: Child,
}

impl Realm {
    fn start(dir: &Path) -> Self {
        let port = free_port();
        let write =
            |name: &str, text: String| std::fs::write(dir.join(name), text).expect("written");
        write(
            "krb5.conf",
            format!(
                "[libdefaults]\ndefault_realm = {REALM}\ndns_lookup_kdc = false\ndns_canonicalize_hostname = false\nrdns = false\n\
                 udp_preference_limit = 1\n[realms]\n{REALM} = {{\n kdc = 127.0.0.1:{port}\n}}\n"
            ),
        );
        let dir_path = dir.display();
        write(
            "kdc.conf",
            format!(
                "[kdcdefaults]\nkdc_listen = 127.0.0.1:{port}\nkdc_tcp_listen = 127.0.0.1:{port}\n[realms]\n{REALM} = {{\n\
                  database_name = {dir_path}/principals\n key_stash_file = {dir_path}/stash\n}}\n"
            ),
        );
        let command = |program: &str| {
            let mut command = Command::new(program);
            command.envs(Self::variables(dir));
            command
        };
        let create_arguments = ["create", "-s", "-P", "nobody needs it"];
        run_checked("kdb5_util", command("/usr/sbin/kdb5_util").args(create_arguments), LIMIT)
            .expect("a database");
        for principal in ["kafka/localhost", "ada", "eve"] {
            let name = principal.split('/').next().expect("the principal has a name");
            let keytab = dir.join(format!("{name}.keytab")).display().to_string();
            for query in
                [format!("addprinc -randkey {principal}"), format!("ktadd -k {keytab} {principal}")]
            {
                let mut command = command("/usr/sbin/kadmin.local");
                run_checked("kadmin.local", command.args(["-q", &query]), LIMIT)
                    .expect("a principal");
            }
        }
        let mut kdc = command("/usr/sbin/krb5kdc");
        let kdc = Child::start("krb5kdc", kdc.arg("-n"), &dir.join("kdc.log"));
        Self { dir: dir.to_owned(), _kdc: kdc.expect("a key distribution center") }
    }

    fn variables(dir: &Path) -> [(&'static str, PathBuf); 2] {
        [("KRB5_CONFIG", dir.join("krb5.conf")), ("KRB5_KDC_PROFILE", dir.join("kdc.conf"))]
    }

    fn keytab(&self, name: &str) -> String {
        self.dir.join(format!("{name}.keytab")).display().to_string()
    }
}

/// Builds the broker with Kerberos support.
fn binary() -> PathBuf {
    let packages = ["libkrb5-dev", "libclang-dev", "krb5-kdc", "krb5-admin-server"];
    let mut apt = Command::new("sh");
    let install = "apt-get update -qq; DEBIAN_FRONTEND=noninteractive apt-get install -y -qq";
    apt.args(["-ec", &format!("{install} {}", packages.join(" "))]);
    run_checked("apt-get install", &mut apt, BUILD_LIMIT).expect("Debian's packages");
    let target = target_dir().join("gssapi");
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(workspace()).args(["build", "--package", "sapwood"]);
    cargo.args(["--features", "gssapi", "--target-dir"]).arg(&target);
    run_checked("cargo build with Kerberos", &mut cargo, BUILD_LIMIT).expect("a broker");
    target.join("debug/sapwood")
}

#[test]
#[ignore = "soak tier"]
fn a_kerberos_client_is_authenticated_as_its_principal() {
    let binary = binary();
    let dir = tempfile::tempdir().expect("a directory");
    let realm = Realm::start(dir.path());
    let mut properties = Properties::alone(dir.path());
    let address = format!("localhost:{}", free_port());
    for (key, more) in [
        ("listeners", format!("TICKETS://{address}")),
        ("advertised.listeners", format!("TICKETS://{address}")),
        ("listener.security.protocol.map", "TICKETS:SASL_PLAINTEXT".to_owned()),
    ] {
        let value = format!("{},{more}", properties.get(key));
        properties.set(key, &value);
    }
    let login = format!(
        "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab=\"{}\" principal=\"kafka/localhost@{REALM}\";",
        realm.keytab("kafka")
    );
    properties
        .set("sasl.enabled.mechanisms", "GSSAPI")
        .set("sasl.kerberos.service.name", "kafka")
        .set("listener.name.tickets.gssapi.sasl.jaas.config", &login)
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("super.users", "User:ANONYMOUS");
    let broker = Sapwood::of_release(properties, &binary).expect("a broker");
    let open = broker.address().to_string();
    let permissions = ["--producer", "--consumer", "--topic", "logs-", "--group", "logs-"];
    let allow = ["-b", &open, "acl", "create", "--allow", "ada", "--prefixed"];
    let output = CmdOutput::by_sapwood(&[&allow[..], &permissions].concat()).expect("sapwood runs");
    assert_eq!(output.code, Some(0), "{output:?}");

    let java = Peer::logstash("4.2.0").expect("the peer");
    let connect_as = |name: &str, keytab: &str| {
        let configuration = dir.path().join("krb5.conf");
        let variables = [
            ("PEER_PROTOCOL", "SASL_PLAINTEXT".to_owned()),
            ("PEER_SERVICE", "kafka".to_owned()),
            ("PEER_USER", format!("{name}@{REALM}")),
            ("PEER_KEYTAB", realm.keytab(keytab)),
            ("JAVA_TOOL_OPTIONS", format!("-Djava.security.krb5.conf={}", configuration.display())),
        ];
        java.try_as(&variables, &address, "logs-", "auto-create").expect("the peer runs")
    };
    assert_eq!(connect_as("ada", "ada"), Ok(()));
    let eve = connect_as("eve", "eve").expect_err("eve may not use the topic");
    assert!(eve.contains("TopicAuthorizationException"), "{eve}");
    let refusal = connect_as("ada", "eve").expect_err("eve does not have ada's key");
    assert!(refusal.contains("Exception"), "{refusal}");
}
