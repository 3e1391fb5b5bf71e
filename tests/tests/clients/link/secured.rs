//! A source with TLS, users and ACLs. The link has only the permissions that
//! `docs/migrating/moving-in.md` lists.

use sapwood_tests::authority::{Authority, text};
use sapwood_tests::peers::{Copiers, KafkaCluster, apache};
use sapwood_tests::process::{Cluster, CmdOutput, Properties, wait};

use super::migration::{LIMIT, Migration, TOPIC, await_output, output};

const PERMISSIONS: [&str; 5] = [
    "--allow link --topic * --operation read,describe-configs",
    "--allow link --group * --operation describe",
    "--allow link --transactional-id * --operation describe",
    "--allow link --cluster --operation describe,describe-configs,alter",
    "--allow alice --topic * --producer",
];

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn users_acls_and_transactions_are_migrated_behind_a_fence() {
    let authority = Authority::new("ours").expect("an authority");
    let kafka = KafkaCluster::start_with(apache::VERSION, 1, |it| secure(it, &authority));
    let sapwood = Cluster::start_with(1, |_, properties| secure(properties, &authority));
    let alice = login("-X", "alice", &authority);
    let migration = Migration::between(kafka.expect("Apache Kafka"), sapwood.expect("Sapwood"));
    let source = migration.kafka.properties(1).scram_address().to_owned();
    let target = migration.sapwood.brokers[0].properties().scram_address();
    // Kafka rejects a request that changes both mechanisms of a user.
    for user in ["link", "alice", "bob"] {
        migration.on_source(&format!("user create {user} --password secret-of-{user}"));
    }
    migration.on_source("user delete bob --yes");
    for permission in PERMISSIONS {
        migration.on_source(&format!("acl create {permission}"));
    }
    migration.on_source("topic create from to -p 4");
    await_write(&source, &alice, Some(0));
    migration.link(&format!("--source {source} {}", login("--source-setting", "link", &authority)));
    import_users(&migration);
    await_output(&migration.target, "acl list", "alice");

    let mut copiers = Copiers::of(migration.source.clone()).expect("librdkafka");
    copiers.fill(0..400);
    copiers.finish(400);
    // The copiers are killed in the middle of their work, and may leave transactions open.
    copiers.fill(400..4_000);
    drop(copiers);
    migration.switch("switch --fence");
    let mut copiers = Copiers::of(migration.target.clone()).expect("librdkafka");
    copiers.fill(4_000..4_400);
    copiers.finish(4_400);
    copiers.assert_never_restarted();

    await_write(&source, &alice, Some(4));
    await_write(target, &alice, Some(0));
    assert!(!migration.on_target("acl list").contains("fence"));
    migration.on_target("link finish kafka --yes");
}

/// Enables ACLs, and adds a listener that requires TLS and SCRAM.
fn secure(properties: &mut Properties, authority: &Authority) {
    properties.enable_scram_and_acls();
    let identity = authority.sign("broker", &["127.0.0.1"]).expect("a certificate");
    let protocols = properties.get("listener.security.protocol.map");
    let protocols = protocols.replace("SASL_PLAINTEXT", "SASL_SSL");
    properties
        .set("listener.security.protocol.map", &protocols)
        .set("ssl.keystore.type", "PEM")
        .set("ssl.keystore.location", &text(&identity));
}

fn import_users(migration: &Migration) {
    let import = format!("link users kafka --from {}", migration.kafka.metadata_dir().display());
    assert!(migration.on_target(&format!("{import} --dry-run")).contains("alice"));
    assert!(!migration.on_target("user list").contains("alice"));
    migration.on_target(&import);
    await_output(&migration.target, "user list", "alice  SCRAM-SHA-256,SCRAM-SHA-512");
}

/// Returns the client settings of a user, each after `flag`.
fn login(flag: &str, user: &str, authority: &Authority) -> String {
    let settings = [
        "security.protocol=SASL_SSL",
        &format!("ssl.truststore.location={}", text(&authority.certificate())),
        "sasl.mechanism=SCRAM-SHA-256",
        &format!("sasl.username={user}"),
        &format!("sasl.password=secret-of-{user}"),
    ];
    settings.map(|setting| format!("{flag} {setting}")).join(" ")
}

/// Writes a record with these client settings, until the command has this exit code.
fn await_write(bootstrap: &str, settings: &str, code: Option<i32>) {
    let record = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&record, "hello\n").expect("a record");
    let file = record.path().display();
    let words = format!("topic produce {TOPIC} --file {file} {settings}");
    let mut last: Option<CmdOutput> = None;
    let has_code = || (last.insert(output(bootstrap, &words)).code == code).then_some(());
    let written = wait::until_slowly("the outcome of a write", LIMIT, has_code);
    assert!(written.is_ok(), "{last:#?}");
}
