//! Brokers that were secured with a single command.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use sapwood_tests::authority::text;
use sapwood_tests::fixtures::secured::{sapwood, start};
use sapwood_tests::process::{CmdOutput, Properties, Sapwood, binary, free_port, wait};

use super::LIMIT;

/// Adds a broker to a running cluster with the commands that `server secure` prints.
fn add_broker(folder: &Path, host: &str, port: u16) -> Sapwood {
    let printed = sapwood(&format!("server secure {} --host {host}", text(folder)));
    let allow = printed.lines().find(|line| line.contains("acl create"));
    sapwood(allow.and_then(|line| line.strip_prefix("  sapwood ")).expect("a command"));
    start(folder, host, port)
}

#[test]
fn three_hosts_replicate_their_topics_and_a_fourth_can_join() {
    const HOSTS: [&str; 3] = ["127.0.0.2", "127.0.0.3", "127.0.0.4"];
    let dir = tempfile::tempdir().expect("a directory");
    let (folder, port) = (&dir.path().join("safe"), free_port());
    sapwood(&format!(
        "server secure {} --port {port} --host {}",
        text(folder),
        HOSTS.join(" --host ")
    ));
    std::thread::scope(|scope| {
        let starting = HOSTS.map(|host| scope.spawn(move || start(folder, host, port)));
        let _brokers = starting.map(|thread| thread.join().expect("the broker serves"));
        let admin = format!("--command-config {}/admin.properties", text(folder));
        sapwood(&format!("{admin} topic create logs"));
        let topics = sapwood(&format!("{admin} topic list -o csv"));
        assert!(topics.contains("logs,3,3"), "{topics}");
        let settings = sapwood(&format!("{admin} topic config list logs -o csv"));
        assert!(settings.contains("min.insync.replicas,2"), "{settings}");

        let doctor = || {
            let admin = text(&folder.join("admin.properties"));
            CmdOutput::by_sapwood(&["--command-config", &admin, "doctor", "-o", "csv"])
                .expect("output")
                .out
        };
        let fresh = doctor();
        assert!(fresh.contains("replication,ok"), "{fresh}");
        let of_machine = ["open files", "memory maps", "log dir"];
        let mut warnings = fresh.lines().filter(|row| row.contains(",warning,"));
        assert!(
            warnings.all(|row| of_machine.iter().any(|check| row.starts_with(check))),
            "{fresh}"
        );
        sapwood(&format!("{admin} topic create single -r 1"));
        sapwood(&format!("{admin} topic create strict -r 2"));
        let warnings = ["replica's disk fails: single", "while one broker is down: strict"];
        let warned = wait::until("the warnings", LIMIT, || {
            let findings = doctor();
            warnings.iter().all(|warning| findings.contains(warning)).then_some(())
        });
        assert!(warned.is_ok(), "{}", doctor());

        let _fourth = add_broker(folder, "127.0.0.5", port);
        sapwood(&format!("{admin} topic create wide -r 4"));
    });
}

#[test]
fn the_brokers_change_their_own_password_and_doctor_names_a_step_that_was_skipped() {
    const HOSTS: [&str; 3] = ["127.0.0.12", "127.0.0.13", "127.0.0.14"];
    const JAAS: &str = "listener.name.sasl_ssl.plain.sasl.jaas.config";
    let dir = tempfile::tempdir().expect("a directory");
    let (folder, port) = (&dir.path().join("safe"), free_port());
    sapwood(&format!(
        "server secure {} --port {port} --host {}",
        text(folder),
        HOSTS.join(" --host ")
    ));
    let mut brokers = std::thread::scope(|scope| {
        HOSTS
            .map(|host| scope.spawn(move || start(folder, host, port)))
            .map(|thread| thread.join().expect("the broker serves"))
    });
    let admin = format!("--command-config {}/admin.properties", text(folder));
    sapwood(&format!("{admin} topic create logs"));
    let old = brokers[0].properties().get(JAAS).split('"').nth(3).expect("a password").to_owned();
    let step = |broker: &mut Sapwood, changes: &[(&str, &str)]| {
        broker.stop().expect("it stops");
        let change = |properties: &mut Properties| {
            for (key, (from, to)) in [JAAS, "super.users"].into_iter().zip(changes) {
                let value = properties.get(key).replace(from, to);
                properties.set(key, &value);
            }
        };
        broker.restart_with(change).expect("it starts");
    };
    let (login, entry) =
        (format!(r#"username="broker" password="{old}""#), format!(r#" user_broker="{old}""#));
    let new_login = r#"username="broker2" password="new""#;

    step(&mut brokers[2], &[(&login, new_login)]);
    let doctor = || {
        CmdOutput::by_sapwood(&Vec::from_iter(admin.split(' ').chain(["doctor"])))
            .expect("output")
            .out
    };
    let named = wait::until_slowly("the cause", LIMIT, || {
        doctor().contains("refuses the login of broker 3").then_some(())
    });
    assert!(named.is_ok(), "{}", doctor());
    step(&mut brokers[2], &[(new_login, &login)]);

    let steps: [&[_]; 3] = [
        &[
            (" user_admin", r#" user_broker2="new" user_admin"#),
            ("User:admin;", "User:admin;User:broker2;"),
        ],
        &[(&*login, new_login)],
        &[(&*entry, ""), ("User:broker;", "")],
    ];
    for changes in steps {
        for broker in &mut brokers {
            sapwood(&format!("{admin} cluster health -w -e"));
            step(broker, changes);
        }
    }
    sapwood(&format!("{admin} cluster health -w -e"));
}

#[test]
fn a_single_host_can_be_joined_by_another() {
    let dir = tempfile::tempdir().expect("a directory");
    let (folder, port) = (&dir.path().join("safe"), free_port());
    sapwood(&format!("server secure {} --port {port} --host 127.0.0.6", text(folder)));
    let _nodes = [start(folder, "127.0.0.6", port), add_broker(folder, "127.0.0.7", port)];
    sapwood(&format!("--command-config {}/admin.properties topic create wide -r 2", text(folder)));
}

/// Regression test: the broker logged that it was waiting to create a new cluster.
#[test]
fn a_broker_that_is_not_authorized_to_join_points_to_the_log_of_the_controller() {
    let dir = tempfile::tempdir().expect("a directory");
    let (folder, port) = (&dir.path().join("safe"), free_port());
    sapwood(&format!("server secure {} --port {port} --host 127.0.0.9", text(folder)));
    sapwood(&format!("server secure {} --host 127.0.0.10", text(folder)));
    let mut controller = start(folder, "127.0.0.9", port);
    let properties = Properties::secured(folder, "127.0.0.10", port);
    let broker = Sapwood::launch(&properties, Command::new(binary().expect("the binary")));
    let broker = broker.expect("a broker");
    let explained = wait::until("the reason", LIMIT, || {
        let is_logged = controller.child().output().contains("CN=127.0.0.10 is not authorized");
        (is_logged && broker.output().contains("its log says why")).then_some(())
    });
    assert!(explained.is_ok(), "{}\n{}", broker.output_tail(), controller.child().output_tail());
}

#[test]
fn monitoring_is_set_up_for_all_hosts_and_a_later_host_gets_the_same_settings() {
    let dir = tempfile::tempdir().expect("a directory");
    let secure = |flags: &str| sapwood(&format!("server secure {} {flags}", text(dir.path())));
    let read = |name: &str| fs::read_to_string(dir.path().join(name)).expect(name);
    secure("--host one --host ::1 --http-port 8443 --broker-dir /etc/sapwood");
    let scrapes = read("monitoring/prometheus.yml");
    assert!(scrapes.contains(r#"["one:8443", "[::1]:8443"]"#), "{scrapes}");
    let password = fs::metadata(dir.path().join("monitoring/sapwood.password"));
    assert_eq!(password.expect("the password").mode() & 0o777, 0o600);

    assert!(secure("--host three").contains("add three:8443 to the targets"));
    let added = read("three.properties");
    for line in [
        "listeners=SASL_SSL://:9092",
        "http.listener=https://0.0.0.0:8443",
        "ssl.keystore.location=/etc/sapwood/three.pem",
    ] {
        assert!(added.lines().any(|one| one == line), "{line} is not in {added}");
    }
    let [first, second, third] = ["one", "::1", "three"].map(|host| {
        let file = read(&format!("{host}.properties"));
        let key = file.lines().find_map(|line| line.strip_prefix("password.encoder.secret="));
        key.expect("a key for the secrets of links").to_owned()
    });
    assert!(first.len() >= 20 && first == second && first == third, "{first} {second} {third}");
    for flag in ["--http-port=9093", "--broker-dir=etc"] {
        let refused = CmdOutput::by_sapwood(&["server", "secure", &text(dir.path()), flag]);
        assert_eq!(refused.expect("sapwood runs").code, Some(2), "{flag}");
    }
}
