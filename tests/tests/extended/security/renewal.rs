//! Renewing the certificates of `server secure`, and replacing its authority.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::Path;

use sapwood_tests::authority::{Authority, text};
use sapwood_tests::fixtures::secured::sapwood;
use sapwood_tests::process::{CmdOutput, Properties, Sapwood, free_port, wait};

use super::LIMIT;

const HOSTS: [&str; 3] = ["127.0.0.22", "127.0.0.23", "127.0.0.24"];

/// Copies the files of a host from the operator's directory to that host's own.
fn copy_to_host(config_dir: &Path, host: &str) {
    for name in ["ca.pem".to_owned(), format!("{host}.pem")] {
        fs::copy(config_dir.join(&name), config_dir.with_file_name(host).join(&name))
            .expect("a copy");
    }
}

fn start(config_dir: &Path, host: &str, port: u16) -> Sapwood {
    let mut properties = Properties::secured(config_dir, host, port);
    let own = config_dir.with_file_name(host);
    properties.set("ssl.keystore.location", &text(&own.join(format!("{host}.pem"))));
    properties.set("ssl.truststore.location", &text(&own.join("ca.pem")));
    copy_to_host(config_dir, host);
    Sapwood::start_from(properties).expect("a broker")
}

/// Returns whether an administrator who trusts these certificates finds all brokers healthy.
fn is_healthy(config_dir: &Path, trusted: &str) -> bool {
    let file = config_dir.with_file_name("trusted.pem");
    fs::write(&file, trusted).expect("a file");
    let admin = text(&config_dir.join("admin.properties"));
    let trust = format!("ssl.truststore.location={}", text(&file));
    let words = ["--command-config", &admin, "-X", &trust, "--timeout", "5s", "cluster", "health"];
    CmdOutput::by_sapwood(&words).expect("sapwood runs").code == Some(0)
}

#[test]
fn certificates_and_their_authority_are_replaced_one_host_at_a_time() {
    let dir = tempfile::tempdir().expect("a directory");
    let config_dir = &dir.path().join("safe");
    let port = free_port();
    let secure = |flags: &str| sapwood(&format!("server secure {} {flags}", text(config_dir)));
    let read = |name: &str| fs::read_to_string(config_dir.join(name)).expect(name);
    let await_health = |trusted: &str| {
        let is_healthy = || is_healthy(config_dir, trusted).then_some(());
        wait::until_slowly("a healthy cluster", LIMIT, is_healthy).expect("in time");
    };
    secure(&format!("--port {port} --host {}", HOSTS.join(" --host ")));
    let mut brokers = std::thread::scope(|scope| {
        HOSTS
            .map(|host| scope.spawn(move || start(config_dir, host, port)))
            .map(|thread| thread.join().expect("the broker serves"))
    });
    sapwood(&format!("--command-config {}/admin.properties topic create logs", text(config_dir)));
    let first = read("ca.pem");

    for step in
        ["renew", "replace-authority add", "replace-authority switch", "replace-authority retire"]
    {
        let trusted = read("ca.pem");
        let certificate = read("127.0.0.22.pem");
        secure(&format!("--{step}"));
        assert!(trusted != read("ca.pem") || certificate != read("127.0.0.22.pem"), "{step}");
        // A restart makes the only host with the new files connect to the others anew. The client
        // has the old files too.
        copy_to_host(config_dir, HOSTS[0]);
        brokers[0].stop().expect("it stops");
        brokers[0].restart().expect(step);
        await_health(&trusted);
        // The others never restart. A client that trusts only their certificates shows that they
        // have loaded them.
        for host in HOSTS {
            copy_to_host(config_dir, host);
        }
        await_health(&HOSTS.map(|host| read(&format!("{host}.pem"))).concat());
    }
    await_health(&read("monitoring/ca.pem"));
    assert!(!read("ca.pem").contains(first.trim()), "the old authority is still trusted");
    assert!(!is_healthy(config_dir, &first));
}

#[test]
fn steps_keep_modes_and_other_authorities_and_are_refused_out_of_order() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = |name: &str| dir.path().join(name);
    let read = |name: &str| fs::read_to_string(path(name)).expect(name);
    let secure = |flags: &str| {
        let words = format!("server secure {} {flags}", text(dir.path()));
        CmdOutput::by_sapwood(&Vec::from_iter(words.split(' '))).expect("sapwood runs")
    };
    let refuses = |flags: &str, reason: &str| {
        let output = secure(flags);
        assert!(output.code != Some(0) && output.err.contains(reason), "{output:?}");
    };
    let run_ok = |flags: &str| assert_eq!(secure(flags).code, Some(0), "{flags}");
    refuses("--renew", "has no files of brokers");
    run_ok("--host one --host two");
    let others = Authority::new("clients").expect("an authority");
    let others = fs::read_to_string(others.certificate()).expect("a certificate");
    fs::write(path("ca.pem"), read("ca.pem") + &others).expect("a file");
    fs::set_permissions(path("one.pem"), Permissions::from_mode(0o440)).expect("a mode");

    let before = ["one.pem", "two.pem"].map(read);
    refuses("--renew --host three", "choose among one, two");
    run_ok("--renew --host one");
    assert!(read("one.pem") != before[0] && read("two.pem") == before[1]);

    fs::remove_file(path("ca.key")).expect("the key is lost");
    refuses("--replace-authority switch", "no new authority");
    run_ok("--replace-authority add");
    run_ok("--replace-authority add");
    assert_eq!(read("ca.pem").matches("BEGIN").count(), 3);
    refuses("--replace-authority retire", "run --replace-authority switch first");
    run_ok("--replace-authority switch");
    run_ok("--replace-authority retire");
    assert_eq!(read("ca.pem").matches("BEGIN").count(), 2);
    assert!(read("ca.pem").contains(others.trim()));
    let mode = |name| fs::metadata(path(name)).expect(name).mode() & 0o777;
    assert_eq!(["one.pem", "ca.key", "ca.pem"].map(mode), [0o440, 0o600, 0o644]);
}

#[test]
fn renewal_spares_the_certificate_of_another_issuer_and_follows_a_link() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = |name: &str| dir.path().join(name);
    let read = |name: &str| fs::read_to_string(path(name)).expect(name);
    let secure = format!("server secure {}", text(dir.path()));
    sapwood(&format!("{secure} --host one --host two"));
    fs::rename(path("one.pem"), path("target")).expect("a move");
    symlink("target", path("one.pem")).expect("a link");
    let other = Authority::new("other").expect("an authority");
    fs::copy(other.sign("two", &["two"]).expect("a certificate"), path("two.pem")).expect("a copy");

    let before = ["target", "two.pem"].map(read);
    sapwood(&format!("{secure} --replace-authority add"));
    for flags in ["--renew", "--replace-authority switch"] {
        let words = format!("{secure} {flags}");
        let output = CmdOutput::by_sapwood(&Vec::from_iter(words.split(' '))).expect("it runs");
        assert!(output.code == Some(1) && output.err.contains("two.pem has no"), "{output:?}");
        assert_eq!(["target", "two.pem"].map(read), before);
    }
    sapwood(&format!("{secure} --renew --host one"));
    assert!(path("one.pem").is_symlink() && read("target") != before[0]);
    fs::remove_file(path("two.pem")).expect("the file is moved away");
    sapwood(&format!("{secure} --renew --host two"));
    assert!(path("two.pem").is_file());
}
