//! Finding out who writes, who is throttled, and who gets errors.

use sapwood_tests::fixtures::logins::{login, with};
use sapwood_tests::process::{Cluster, Properties, run_sapwood, wait};

use super::{LIMIT, Pipeline, assert_has};

#[tokio::test]
async fn the_list_names_the_writer_the_throttled_client_and_the_sender_of_large_records() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs audit -c max.message.bytes=100kB");
    pipeline.run("quota set --client noisy --produce 10kB");
    let line = |bytes: usize| format!("{}\n", "x".repeat(bytes)).into_bytes();
    pipeline.produce("logs -X client.id=noisy", &line(50_000));
    pipeline.produce("audit -X client.id=quiet", &line(10));
    pipeline.produce("audit -X client.id=oversized", &line(200_000));

    let writers = pipeline.rows("client list -t logs");
    assert_eq!(
        (writers.len(), &writers[0]["client"], &writers[0]["address"]),
        (1, &"noisy".into(), &"127.0.0.1".into()),
        "{writers:?}"
    );
    assert!(writers[0]["throttled_ms"].as_i64() > Some(3_000), "{writers:?}");
    assert_has(writers[0]["software"].as_str().expect("the software"), "sapwood");
    let failing = pipeline.rows("client list --errors -t audit");
    assert_eq!(
        (&failing[0]["client"], &failing[0]["last_error"]),
        (&"oversized".into(), &"MESSAGE_TOO_LARGE in audit".into())
    );
    assert_has(&pipeline.run("top --once"), "/s in");
}

#[test]
fn users_see_only_the_clients_and_topics_that_they_may_describe() {
    let pipeline = Pipeline::start_with(Properties::enable_scram_and_acls);
    pipeline.run("topic create open secret");
    for user in ["ada", "bob"] {
        pipeline.run(&format!("user create {user} --password {user}-password"));
        pipeline.run(&format!("acl create --allow {user} --operation all --topic open"));
    }
    pipeline.run("acl create --allow bob --operation describe --cluster");
    pipeline.produce("secret -X client.id=shipper", b"x\n");
    let run = |user: &str, words: &str| {
        let settings = login(
            pipeline.0.properties().scram_address(),
            "SCRAM-SHA-256",
            user,
            &format!("{user}-password"),
        );
        with(&settings, &Vec::from_iter(words.split(' ')))
    };
    let [own, all] = ["ada", "bob"].map(|user| run(user, "client list --all").out);
    assert!(own.contains("ada") && !own.contains("shipper"), "{own}");
    assert!(all.contains("shipper") && !all.contains("secret"), "{all}");
    for words in ["topic delete secret --purge -y", "quota list --usage"] {
        assert_eq!(run("bob", words).code, Some(4), "{words}");
    }
    assert_has(&pipeline.run("topic list"), "secret");
}

#[test]
fn a_client_of_several_brokers_is_one_row_and_followers_are_none() {
    let cluster = Cluster::start(3).expect("a cluster");
    let run = |words: &str| run_sapwood(&cluster.bootstrap(), words).expect(words);
    run("bench produce -t logs --replicas 3 -n 3000 -X client.id=shipper");
    assert_has(&run("topic list -o csv"), "logs,3,3");
    let is_listed = || (run("client list -t logs -o name") == "shipper\n").then_some(());
    wait::until_slowly("one row", LIMIT, is_listed)
        .unwrap_or_else(|_| panic!("{}", run("client list --all")));
}
