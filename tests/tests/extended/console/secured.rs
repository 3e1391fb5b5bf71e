//! The console of a cluster from `sapwood server secure`, whose brokers use TLS and passwords among
//! themselves.

use std::thread;

use sapwood_tests::authority::text;
use sapwood_tests::process::{CmdOutput, Properties, Sapwood, free_port, wait};

use super::console_client::{ConsoleClient, LIMIT, assert_fails};

const HOSTS: [&str; 3] = ["127.0.0.2", "127.0.0.3", "127.0.0.4"];

fn sapwood(words: &str) {
    let output = CmdOutput::by_sapwood(&words.split(' ').collect::<Vec<_>>());
    let output = output.expect("sapwood runs");
    assert_eq!(output.code, Some(0), "{words}: {output:?}");
}

#[test]
#[ignore = "slow: it starts three brokers with TLS"]
fn a_user_reaches_all_brokers_of_a_secured_cluster_within_the_acls() {
    let dir = tempfile::tempdir().expect("a directory");
    let consoles = HOSTS.map(|_| ConsoleClient::of_free_port());
    let config_dir = dir.path().join("safe");
    let port = free_port();
    let hosts = HOSTS.join(" --host ");
    sapwood(&format!("server secure {} --port {port} --host {hosts}", text(&config_dir)));
    let _brokers = thread::scope(|scope| {
        let starting = [0, 1, 2].map(|at| {
            let mut properties = Properties::secured(&config_dir, HOSTS[at], port);
            properties.set("http.listener", &consoles[at].address.to_string());
            scope.spawn(move || Sapwood::start_from(properties).expect("a broker"))
        });
        starting.map(|thread| thread.join().expect("the broker serves"))
    });
    for command in [
        "topic create secret",
        "user create ada --password hers",
        "acl create --allow ada --producer --consumer --topic logs --group hers",
        "acl create --allow ada --operation describe --cluster",
    ] {
        sapwood(&format!("--command-config {}/admin.properties {command}", text(&config_dir)));
    }

    let ada = consoles.each_ref().map(|console| console.logged_in("ada:hers"));
    for (anonymous, ada) in consoles.iter().zip(&ada) {
        ada.sees("/", "Brokers up 3 of 3");
        assert_eq!(anonymous.get("/").status, 401);
    }
    assert_fails(ada[0].submit("/new-topic", &[("name", "his")]), "AUTHORIZATION_FAILED");
    ada[0].submit("/new-topic", &[("name", "logs"), ("partitions", "3")]).expect("a topic");
    // Each broker leads one of the partitions.
    for partition in ["0", "1", "2"] {
        let value = format!("record-{partition}");
        let fields = [("partition", partition), ("value", &value)];
        let sent = || ada[0].submit("/topics/logs/send", &fields).ok();
        wait::until("a record to be sent", LIMIT, sent).expect("a record");
        for ada in &ada {
            ada.sees("/topics/logs/records", &value);
        }
    }
    for ada in &ada {
        assert!(!ada.sees("/topics", "logs").contains("secret"));
        assert_eq!(ada.get("/topics/secret/records").status, 403);
    }
}
