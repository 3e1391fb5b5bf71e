//! Users of the cluster, and the SASL mechanisms with which they authenticate.

use sapwood_tests::fixtures::listeners::MODULE;
use sapwood_tests::fixtures::logins::{add_logins, login, with};
use sapwood_tests::process::{CmdOutput, NewCluster, Sapwood, sapwood_command, wait};
use std::os::unix::process::CommandExt;
use std::time::Duration;

#[test]
fn a_cluster_has_the_users_that_it_was_formatted_with() {
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| {
        address = add_logins(properties);
        let file = properties.write().expect("write the configuration").display().to_string();
        let mut format = sapwood_command().expect("the binary");
        format.arg0("kafka-storage.sh").args(["format", "--standalone", "-c", &file]);
        format.args(["-t", "AAAAAAAAAAAAAAAAAAAAAQ"]);
        format.args(["--add-scram", "SCRAM-SHA-256=[name=ada,password=replaced]"]);
        format.args(["--add-scram", "SCRAM-SHA-256=[name=ada,password=hers]"]);
        format.args(["--add-scram", "SCRAM-SHA-512=[name=bob,password=his]"]);
        let output = CmdOutput::by(&mut format).expect("sapwood runs");
        assert_eq!(output.code, Some(0), "{output:?}");
    });
    let mut broker = broker.expect("a broker");
    let ada = login(&address, "SCRAM-SHA-256", "ada", "hers");
    for user in [&ada, &login(&address, "SCRAM-SHA-512", "bob", "his")] {
        assert_eq!(with(user, &["topic", "list"]).code, Some(0), "{user:?}");
    }
    let open = broker.address().to_string();
    let deleted = CmdOutput::by_sapwood(&["-b", &open, "user", "delete", "ada", "-y"]);
    assert_eq!(deleted.expect("sapwood runs").code, Some(0));
    broker.restart().expect("the broker restarts");
    assert_eq!(with(&ada, &["topic", "list"]).code, Some(4), "a deleted user must be rejected");
}

#[test]
fn a_cluster_has_its_initial_users_although_its_nodes_restarted_before_it_formed() {
    let cluster = NewCluster::of(2, |_, properties| {
        properties.set("initial.scram.users", "ScramLoginModule required user_ada='hers';");
    });
    let cluster = cluster.expect("a configuration");
    for node in &cluster.nodes {
        let command = sapwood_command().expect("the binary");
        let mut alone = Sapwood::launch(node, command).expect("a node");
        let is_waiting = || alone.output().contains("waiting for all controllers").then_some(());
        wait::until("the node to wait for the other", Duration::from_secs(60), is_waiting)
            .expect("in time");
        alone.kill();
    }

    let cluster = cluster.start().expect("a cluster");
    let users = CmdOutput::by_sapwood(&["-b", &cluster.bootstrap(), "user", "list"]);
    let users = users.expect("sapwood runs");
    assert!(users.out.contains("ada"), "{users:?}");
}

#[test]
fn beside_a_jaas_line_each_mechanism_accepts_only_the_users_that_it_does_in_kafka() {
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| {
        address = add_logins(properties);
        let line = format!("{MODULE} user_bob='his';");
        properties.set("listener.name.sasl_plaintext.plain.sasl.jaas.config", &line);
    });
    let mut broker = broker.expect("a broker");
    let open = broker.address().to_string();
    let created =
        CmdOutput::by_sapwood(&["-b", &open, "user", "create", "ada", "--password", "hers"]);
    assert_eq!(created.expect("sapwood runs").code, Some(0));
    let code = |mechanism, user, password| {
        with(&login(&address, mechanism, user, password), &["topic", "list"]).code
    };
    assert_eq!(code("SCRAM-SHA-256", "ada", "hers"), Some(0));
    assert_eq!(code("PLAIN", "ada", "hers"), Some(4));
    assert_eq!(code("PLAIN", "bob", "his"), Some(0));
    assert_eq!(code("SCRAM-SHA-256", "bob", "his"), Some(4));

    broker.stop().expect("a clean shutdown");
    let restarted = broker.restart_with(|properties| {
        properties.set("sasl.plain.stored.users.enable", "true");
    });
    restarted.expect("the broker restarts");
    assert_eq!(code("PLAIN", "ada", "hers"), Some(0));
}
