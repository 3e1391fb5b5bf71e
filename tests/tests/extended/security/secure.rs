//! Clusters that were secured with a single command.

use sapwood_tests::authority::text;
use sapwood_tests::fixtures::secured::{add_broker, sapwood, start};
use sapwood_tests::process::{CmdOutput, Properties, Sapwood, free_port, wait};

use super::LIMIT;

#[test]
fn three_hosts_replicate_their_topics_and_a_fourth_can_join() {
    const HOSTS: [&str; 3] = ["127.0.0.2", "127.0.0.3", "127.0.0.4"];
    let dir = tempfile::tempdir().expect("a directory");
    let config_dir = &dir.path().join("safe");
    let port = free_port();
    sapwood(&format!(
        "server secure {} --port {port} --host {}",
        text(config_dir),
        HOSTS.join(" --host ")
    ));
    std::thread::scope(|scope| {
        let starting = HOSTS.map(|host| scope.spawn(move || start(config_dir, host, port)));
        let _brokers = starting.map(|thread| thread.join().expect("the broker serves"));
        let admin = format!("--command-config {}/admin.properties", text(config_dir));
        sapwood(&format!("{admin} topic create logs"));
        let topics = sapwood(&format!("{admin} topic list -o csv"));
        assert!(topics.contains("logs,3,3"), "{topics}");
        let settings = sapwood(&format!("{admin} topic config list logs -o csv"));
        assert!(settings.contains("min.insync.replicas,2"), "{settings}");

        let doctor = || {
            let admin = text(&config_dir.join("admin.properties"));
            CmdOutput::by_sapwood(&["--command-config", &admin, "doctor", "-o", "csv"])
                .expect("output")
                .out
        };
        let of_machine = ["open files", "memory maps", "log dir"];
        // The last broker may still be joining the quorum or the ISR.
        let is_clean = || {
            let findings = doctor();
            let mut warnings = findings.lines().filter(|row| row.contains(",warning,"));
            let are_of_machine =
                warnings.all(|row| of_machine.iter().any(|check| row.starts_with(check)));
            (findings.contains("replication,ok") && are_of_machine).then_some(())
        };
        assert!(wait::until_slowly("no warning", LIMIT, is_clean).is_ok(), "{}", doctor());
        sapwood(&format!("{admin} topic create single -r 1"));
        sapwood(&format!("{admin} topic create strict -r 2"));
        let warnings = ["replica's disk fails: single", "while one broker is down: strict"];
        let warned = wait::until("the warnings", LIMIT, || {
            let findings = doctor();
            warnings.iter().all(|warning| findings.contains(warning)).then_some(())
        });
        assert!(warned.is_ok(), "{}", doctor());

        let _fourth = add_broker(config_dir, "127.0.0.5", port);
        sapwood(&format!("{admin} topic create wide -r 4"));
    });
}

#[test]
fn the_brokers_change_their_own_password_and_doctor_names_a_step_that_was_skipped() {
    const HOSTS: [&str; 3] = ["127.0.0.12", "127.0.0.13", "127.0.0.14"];
    const JAAS: &str = "listener.name.sasl_ssl.plain.sasl.jaas.config";
    let dir = tempfile::tempdir().expect("a directory");
    let config_dir = &dir.path().join("safe");
    let port = free_port();
    sapwood(&format!(
        "server secure {} --port {port} --host {}",
        text(config_dir),
        HOSTS.join(" --host ")
    ));
    let mut brokers = std::thread::scope(|scope| {
        HOSTS
            .map(|host| scope.spawn(move || start(config_dir, host, port)))
            .map(|thread| thread.join().expect("the broker serves"))
    });
    let admin = format!("--command-config {}/admin.properties", text(config_dir));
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
    let login = format!(r#"username="broker" password="{old}""#);
    let entry = format!(r#" user_broker="{old}""#);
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
