//! A fence locks producers out of the source.

use sapwood_tests::process::{CmdOutput, Properties, Sapwood, run_sapwood, wait, write_numbers};

use super::LIMIT;

/// The exit code of a command that is not authorized.
const DENIED: Option<i32> = Some(4);

/// Runs a command as a super user.
pub(super) fn administer(broker: &Sapwood, words: &str) -> String {
    run_sapwood(&broker.address().to_string(), words).unwrap_or_else(|error| panic!("{error:#}"))
}

/// Returns the client settings of a user, each after `flag`.
pub(super) fn login(flag: &str, user: &str) -> String {
    let settings = [
        "security.protocol=SASL_PLAINTEXT",
        "sasl.mechanism=SCRAM-SHA-256",
        &format!("sasl.username={user}"),
        "sasl.password=a-long-secret",
    ];
    settings.map(|setting| format!("{flag} {setting}")).join(" ")
}

/// Runs a command as alice, and returns its exit code.
fn as_alice(broker: &Sapwood, words: &str) -> Option<i32> {
    let address = broker.properties().scram_address();
    let words = format!("{words} -b {address} {}", login("-X", "alice"));
    CmdOutput::by_sapwood(&words.split(' ').collect::<Vec<_>>()).expect("sapwood runs").code
}

/// Returns a source at which alice may write, and a cluster that copies it.
fn start(link_flags: &str) -> (Sapwood, Sapwood) {
    let secure = |properties: &mut Properties| {
        properties.set("link.allow.wider.access", "true").enable_scram_and_acls();
    };
    let start = || Sapwood::start_with(secure).expect("a broker");
    let old = start();
    let new = start();
    administer(&new, "user create alice --password a-long-secret");
    for words in [
        "topic create orders -p 1",
        "user create link --password a-long-secret",
        "user create alice --password a-long-secret",
        "acl create --allow link --topic * --operation read,describe-configs",
        "acl create --allow link --group * --operation describe",
        "acl create --allow link --transactional-id * --operation describe",
        "acl create --allow link --cluster --operation describe,describe-configs,alter",
        "acl create --allow alice --topic orders --producer",
    ] {
        administer(&old, words);
    }
    let source = old.properties().scram_address();
    let settings = login("--source-setting", "link");
    administer(&new, &format!("link create old --source {source} {settings}{link_flags}"));
    let is_copied = || administer(&new, "topic list").contains("orders").then_some(());
    wait::until_slowly("the topic", LIMIT, is_copied).expect("in time");
    (old, new)
}

fn has_fence(source: &Sapwood) -> bool {
    administer(source, "acl list").contains("sapwood-fence")
}

#[test]
#[ignore = "slow: switches twice"]
fn a_fence_is_removed_if_its_switch_fails_and_is_not_copied_if_it_succeeds() {
    let (old, new) = start("");
    let acls = administer(&old, "acl list");
    let address = new.address().to_string();
    let failed = std::thread::scope(|scope| {
        let switching = scope.spawn(|| run_sapwood(&address, "link switch old --fence"));
        wait::until("the fence", LIMIT, || has_fence(&old).then_some(())).expect("in time");
        // The fence does not apply to a super user.
        write_numbers(&old.address().to_string(), "orders", 0..1).expect("a record");
        switching.join().expect("no panic")
    });
    assert!(failed.is_err(), "{failed:?}");
    assert_eq!(administer(&old, "acl list"), acls);

    let record = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&record, "hello\n").expect("a record");
    let write = format!("topic produce orders --file {}", record.path().display());
    assert_eq!(as_alice(&old, &write), Some(0));
    administer(&new, "link switch old --fence --wait 1m");
    assert_eq!(as_alice(&old, &write), DENIED);
    assert_eq!(as_alice(&new, &write), Some(0));
    assert_eq!(administer(&new, "topic consume orders -o start -e -q"), "0\nhello\nhello\n");
    administer(&new, "link finish old --yes");
}

#[test]
#[ignore = "slow: restarts the broker"]
fn the_fence_of_a_killed_switch_is_reported() {
    let (old, mut new) = start(" --skip-acls");
    let address = new.address().to_string();
    std::thread::scope(|scope| {
        scope.spawn(|| run_sapwood(&address, "link switch old --fence"));
        wait::until("the fence", LIMIT, || has_fence(&old).then_some(())).expect("in time");
        new.kill();
    });
    new.restart().expect("a restart");
    let text = "the fence of an unfinished switch denies writes at the source: orders";
    let is_reported = || administer(&new, "link describe old -o json").contains(text).then_some(());
    wait::until_slowly("the problem", LIMIT, is_reported).expect("in time");
    assert!(administer(&new, "link finish old --force --dry-run").contains(text));
}
