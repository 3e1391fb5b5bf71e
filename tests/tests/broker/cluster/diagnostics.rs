//! The warnings of `sapwood doctor`, and the causes that it and `sapwood cluster health` name.

use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::time::Duration;

use client::admin::NewTopic;
use client::cluster::TopicSelection;
use protocol::ErrorCode;
use protocol::fields::text;
use protocol::ids::TopicName;
use sapwood_tests::fixtures::cluster::{await_all_brokers, quorum, run_cli, succeeds_in_time};
use sapwood_tests::fixtures::doctor::{
    await_finding, doctor, follow_advice, rows, suggested_command,
};
use sapwood_tests::fixtures::replicas::{count, create, nodes, until, write};
use sapwood_tests::process::{
    Child, Cluster, CmdOutput, Sapwood, free_port, http, run_checked, run_sapwood, sapwood_command,
    signal, wait,
};
use sapwood_tests::raw_client::{RawClient, one_record};
use sapwood_tests::test_client::{TestClient, partition};

const LIMIT: Duration = Duration::from_secs(60);

fn health(bootstrap: &str) -> Vec<String> {
    rows(bootstrap, &["cluster", "health"], &["check", "ok", "detail"])
}

/// The findings of `doctor` that are not "ok", except for those that depend on the test machine.
fn problems(bootstrap: &str) -> Vec<String> {
    let ignored = ["| ok |", "open files |", "memory maps |", "log dir /"];
    let mut rows = doctor(bootstrap);
    rows.retain(|row| !ignored.iter().any(|text| row.contains(text)));
    rows
}

/// Waits until the rows begin with these texts, one for each.
fn await_rows(expected: &[&str], rows: impl Fn() -> Vec<String>) {
    let matches = || {
        let rows = rows();
        let alike = rows.iter().zip(expected).all(|(row, start)| row.starts_with(start));
        (alike && rows.len() == expected.len()).then_some(())
    };
    wait::until("the expected rows", LIMIT, matches).unwrap_or_else(|_| panic!("{:#?}", rows()));
}

#[test]
fn doctor_warns_of_topics_that_depend_on_one_broker() {
    let cluster = Cluster::start(3).expect("three brokers");
    let at = cluster.bootstrap();
    let sapwood = |words: &str| run_sapwood(&at, words).expect("it succeeds");
    sapwood("topic create safe");
    await_rows(&[], || problems(&at));
    sapwood("topic create pair -r 2 -c min.insync.replicas=1");
    sapwood("topic create single -r 1");
    sapwood("topic create strict -c min.insync.replicas=3");
    sapwood("topic create lax -c min.insync.replicas=1");
    let warnings = [
        "replication | warning | topics with a single replica are lost if that replica's disk fails: single |",
        "replication | warning | topics with two replicas are left with a single copy while one broker is down: pair |",
        "replication | warning | topics whose min.insync.replicas requires every replica refuse writes while one broker is down: strict |",
        "replication | warning | topics with min.insync.replicas=1 may acknowledge writes that only one broker has: lax |",
    ];
    await_rows(&warnings, || problems(&at));
    // The broker caps min.insync.replicas=2 at the single replica.
    assert_eq!(sapwood("topic list --under-min-isr -o name"), "");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_one_broker_grows_to_three_the_advised_command_protects_all_topics() {
    let mut cluster = Cluster::of_one().expect("a broker");
    let console = SocketAddr::from(([127, 0, 0, 1], free_port()));
    cluster.brokers[0]
        .restart_with(|properties| _ = properties.set("http.listener", &console.to_string()))
        .expect("a console");
    let at = cluster.bootstrap();
    let client = TestClient::to(cluster.brokers[0].address());
    let mut topics = Vec::new();
    for name in ["logs", "orders"] {
        let topic = client.create(NewTopic::new(name).partitions(3)).await.expect("a topic");
        write(&client, &topic, 3, 0..100).await;
        topics.push(topic);
    }
    run_sapwood(&at, "group seek reader --topics logs --to start --execute").expect("an offset");
    for _ in 0..2 {
        cluster.join("broker,controller").expect("a node joins");
    }
    await_all_brokers(&cluster);

    let finding = await_finding(&at, "disk fails: logs, orders");
    let command = suggested_command(&finding).expect("a command");
    let is_advised = |row: &String| row.starts_with("warning | true") && row.contains(&command);
    assert!(health(&at).iter().any(is_advised), "{:#?}", health(&at));
    let overview = http::request_with(console, "GET", "/", "").expect("the overview").body;
    let (_, warnings) = overview.split_once("degraded\" open").expect("the warnings are open");
    assert!(warnings.contains("--min-replicas 3"), "{warnings}");

    follow_advice(&at, &finding);
    let repeated = run_sapwood(&at, &command.replace('\'', "")).expect("it can be repeated");
    assert_eq!(repeated, "no topic is left to raise to 3 replicas per partition\n");
    await_finding(&at, "every topic tolerates the loss of a broker");
    wait::until("three voters", LIMIT, || (quorum(&cluster) == (3, 0)).then_some(()))
        .expect("the new nodes vote");

    cluster.brokers[0].kill();
    std::fs::remove_dir_all(cluster.brokers[0].properties().log_dir()).expect("remove the data");
    let client = TestClient::to(cluster.brokers[1].address());
    for topic in &topics {
        until(&client, topic, |leader, isr| leader.is_some() && isr.len() == 2).await;
        assert_eq!(count(&client, topic, 3).await, 100);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_minimum_of_replicas_spreads_the_new_ones_and_removes_none() {
    let cluster = Cluster::start(3).expect("three brokers");
    await_all_brokers(&cluster);
    let at = cluster.brokers[0].address().to_string();
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = create(&client, 3, &[1], 1).await;
    client.admin().reassign(&[(partition(&topic, 0), nodes(&[1, 2, 3]))]).await.expect("a move");
    let shown = run_sapwood(&at, "topic alter logs --min-replicas 2 --dry-run").expect("a plan");
    assert!(shown.starts_with("would raise 1 topic to 2 replicas per partition"), "{shown}");
    run_sapwood(&at, "topic alter logs --min-replicas 2").expect("the moves start");
    until(&client, &topic, |_, isr| isr.len() >= 2).await;
    let view = client.cluster().refresh(TopicSelection::All).await.expect("the metadata");
    let partitions = view.topics[&topic].partitions.iter();
    let mut replicas = Vec::from_iter(partitions.map(|one| one.replicas.clone()));
    replicas[1..].sort();
    assert_eq!(replicas, [nodes(&[1, 2, 3]), nodes(&[1, 2]), nodes(&[1, 3])]);
}

#[test]
fn doctor_warns_of_an_open_listener_beside_an_authorizer() {
    let mut broker = Sapwood::start_with(|properties| {
        let listeners = format!("{},OPEN://:{}", properties.get("listeners"), free_port());
        let protocols =
            format!("{},OPEN:PLAINTEXT", properties.get("listener.security.protocol.map"));
        properties.set("listeners", &listeners).set("listener.security.protocol.map", &protocols);
    })
    .expect("a broker");
    let at = broker.address().to_string();
    run_sapwood(&at, "topic create single").expect("a topic");
    await_rows(&[], || problems(&at));
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    broker.stop().expect("the broker stops");
    broker
        .restart_with(|properties| {
            properties
                .set("authorizer.class.name", authorizer)
                .set("super.users", "User:ANONYMOUS");
        })
        .expect("the broker restarts");
    let warning = "listener OPEN of broker 1 | warning | it does not authenticate clients";
    await_rows(&[warning], || problems(&at));
}

#[test]
fn doctor_warns_of_a_loopback_address_if_the_cluster_is_reached_at_another() {
    let broker = Sapwood::start().expect("a broker");
    // Linux connects 0.0.0.0 to this machine, but it is not a loopback address.
    let at = format!("0.0.0.0:{}", broker.address().port());
    let warning = "address of broker 1 | warning | it advertises the loopback address 127.0.0.1,";
    await_rows(&[warning], || problems(&at));
}

#[test]
#[ignore = "slow: creates 21,000 partitions"]
fn doctor_warns_of_a_broker_with_far_too_many_partitions() {
    let broker = Sapwood::start().expect("a broker");
    let at = broker.address().to_string();
    let tolerated = 2 * client::warnings::REPLICAS_PER_BROKER;
    for number in 0..20 {
        let words = format!("topic create wide-{number} -p {} --timeout 5m", tolerated / 20);
        run_sapwood(&at, &words).expect("a topic");
    }
    assert!(!doctor(&at).iter().any(|row| row.starts_with("partitions of")));
    run_sapwood(&at, "topic create last -p 1 --timeout 5m").expect("a topic");
    let rows = doctor(&at);
    let warning = format!("partitions of broker 1 | warning | {}", tolerated + 1);
    assert!(rows.iter().any(|row| row.starts_with(&warning)), "{rows:#?}");
}

/// Previously, the surviving broker's stale metadata made every partition look healthy.
#[test]
fn dead_brokers_are_named_as_the_cause() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let at = cluster.bootstrap();
    let [first, second] = [0, 1].map(|index| cluster.brokers[index].address());
    run_sapwood(&at, "topic create orders -p 3").expect("a topic");
    succeeds_in_time(&cluster, &["cluster", "health", "--can-stop", "1"]);
    let pids = [0, 1].map(|index| cluster.brokers[index].pid());
    // Freezing them first keeps one from reporting the death of the other.
    pids.into_iter().for_each(signal::freeze);
    cluster.brokers[..2].iter_mut().for_each(Sapwood::kill);
    let cause = "2 of 3 brokers are down and there is no active controller.";
    let advice = format!(
        "No leader can be elected, and topics and settings cannot be changed. \
         Broker 1 ({first}) is down. Broker 2 ({second}) is down. \
         Start broker 1 or 2. If it is running, check its log and the network. \
         If the disks are lost permanently, see `sapwood server recover-quorum --help`."
    );
    let failed = || health(&at).into_iter().filter(|row| row.contains("| false |")).collect();
    let expected = [
        &format!("cause | false | {cause} {advice}"),
        "a controller is active",
        "brokers respond",
        "partitions have a leader",
        "replicas are in sync | false | orders-0; orders-1; orders-2",
        "acks=all writes are possible | false | orders-0; orders-1; orders-2",
    ];
    await_rows(&expected, failed);
    let findings = doctor(&at);
    assert_eq!(findings[0], format!("cause | error | {cause} | {advice}"));
    assert!(findings.iter().any(|row| row.starts_with("pipelines | warning")), "{findings:#?}");
    for command in
        [&["doctor"][..], &["cluster", "health"], &["cluster", "health", "--can-stop", "3"]]
    {
        assert_eq!(run_cli(&cluster, command).code, Some(10), "{command:?}");
    }
    cluster.brokers[1].restart().expect("the second broker restarts");
    let cause = format!("cause | false | Broker 1 ({first}) is down. Start broker 1.");
    let expected = [&cause, "no broker is fenced", "replicas are in sync"];
    await_rows(&expected, || {
        health(&at).into_iter().filter(|row| row.contains("| false |")).collect()
    });
}

#[test]
fn a_dead_controller_is_a_warning_while_the_others_have_a_majority() {
    let mut cluster = Cluster::with_controllers(1).expect("four nodes");
    let at = cluster.bootstrap();
    let has_three_voters = || {
        let quorum = run_sapwood(&at, "cluster quorum").ok()?;
        // The third one is listed as the leader.
        (quorum.matches(" voter ").count() == 2).then_some(())
    };
    wait::until("three voters", LIMIT, has_three_voters).expect("the controllers vote");
    cluster.controllers[2].kill();
    let cause = "Controller 103 does not respond to the active controller.";
    let advice = "The cluster needs 2 of its 3 controllers, and has 2. Start node 103.";
    let row = format!("warning | true | {cause} {advice}");
    await_rows(&[&row], || health(&at).into_iter().take(1).collect());
    succeeds_in_time(&cluster, &["cluster", "health"]);
    let row = format!("controllers | warning | {cause} | {advice}");
    await_rows(&[&row], || doctor(&at).into_iter().filter(|one| one.contains(cause)).collect());

    // Previously, the broker's last known controller was called active, and its link broken.
    cluster.controllers[..2].iter_mut().for_each(Child::kill);
    let row = "cause | false | There is no active controller.";
    await_rows(&[row], || health(&at).into_iter().take(1).collect());
}

/// Previously, all brokers were up and nothing said that the partition would wait for an operator
/// forever.
#[test]
#[ignore = "slow: the controllers have to replace a voter"]
fn the_loss_of_an_only_replica_is_named_with_its_remedy() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let at = cluster.bootstrap();
    run_sapwood(&at, "topic create single --replica-assignment 3").expect("a topic");
    run_sapwood(&at, "group seek reader --topics single --to start --execute").expect("an offset");
    cluster.brokers[2].kill();
    std::fs::remove_dir_all(cluster.brokers[2].properties().log_dir()).expect("remove the data");
    cluster.brokers[2].restart().expect("the broker starts with an empty disk");
    let cause = "cause | false | Partitions of single have no replica that is known to have every acknowledged record. \
        If the lost disk cannot be brought back, accept the loss with `sapwood topic elect --unclean single`.";
    await_rows(&[cause], || health(&at).into_iter().take(1).collect());
    let mut describe = sapwood_command().expect("the binary");
    describe.args(["group", "describe", "reader", "--timeout", "1h", "-b", &at]);
    let failed =
        run_checked("group describe", &mut describe, LIMIT).expect_err("the lag is unknown");
    assert!(
        format!("{failed:#}").contains("incomplete"),
        "it does not wait for a leader: {failed:#}"
    );
    let elect = ["topic", "elect", "--unclean", "single", "--dry-run"];
    let shown = run_cli(&cluster, &elect).out;
    assert!(shown.lines().any(|row| row.contains("would lead") && row.ends_with('-')), "{shown}");
    run_sapwood(&at, "topic elect --unclean single --yes").expect("an election");
    succeeds_in_time(&cluster, &["cluster", "health"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for a session timeout"]
async fn a_broker_that_advertises_an_unreachable_address_does_not_lead() {
    let nowhere = format!("127.0.0.1:{}", free_port());
    let cluster = Cluster::start_with(3, |id, properties| {
        if id == 3 {
            properties.set("advertised.listeners", &format!("PLAINTEXT://{nowhere}"));
        }
    });
    let cluster = cluster.expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = create(&client, 1, &[3, 1, 2], 2).await;
    until(&client, &topic, |leader, isr| leader.is_some() && isr == nodes(&[1, 2])).await;
    write(&client, &topic, 1, 0..10).await;
    let cause = format!("cause | false | Broker 3 ({nowhere}) is down or unreachable");
    let at = cluster.brokers[0].address().to_string();
    await_rows(&[&cause], || health(&at).into_iter().take(1).collect());
}

/// Previously, `acks=all` failed although the broker could fetch, and its `acks=1` records were
/// discarded when the other one returned.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for a session timeout"]
async fn an_unreachable_broker_fills_the_isr_and_acknowledges_nothing_that_only_it_has() {
    let nowhere = format!("127.0.0.1:{}", free_port());
    let cluster = Cluster::start_with(4, |id, properties| {
        if id == 4 {
            properties.set("advertised.listeners", &format!("PLAINTEXT://{nowhere}"));
        }
    });
    let mut cluster = cluster.expect("four brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    // This topic shows when the controller has found the broker to be unreachable.
    let at = cluster.brokers[0].address().to_string();
    run_sapwood(&at, "topic create probe --replica-assignment 1:2:4 -c min.insync.replicas=2")
        .expect("a topic");
    let probe_topic = TopicName::new("probe").expect("a valid name");
    until(&client, &probe_topic, |_, isr| isr == nodes(&[1, 2])).await;
    let topic = create(&client, 1, &[3, 4], 2).await;
    until(&client, &topic, |_, isr| isr.len() == 2).await;
    write(&client, &topic, 1, 0..10).await;

    cluster.brokers[2].stop().expect("the leader stops");
    let mut unreachable = RawClient::connect(cluster.brokers[3].address());
    let mut request = one_record("probe", 1_000).with_acks(1);
    request.topic_data[0].name = text(topic.as_str()).into();
    let produce = || {
        let code = unreachable.call(9, &request).responses[0].partition_responses[0].error_code;
        assert_ne!(code, 0, "the other replica would discard this record");
        (code == ErrorCode::NotEnoughReplicas.code()).then_some(())
    };
    wait::until("the broker to lead", LIMIT, produce).expect("it refuses");
}

/// KIP-352. The new replica cannot catch up, because its broker is down.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_is_being_added_does_not_make_its_partition_under_replicated() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let at = cluster.brokers[0].address().to_string();
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = create(&client, 1, &[1], 2).await;
    run_sapwood(&at, "topic create degraded -p 1 -r 3").expect("a topic");
    cluster.brokers[2].stop().expect("the third broker stops");
    client.admin().reassign(&[(partition(&topic, 0), nodes(&[1, 3]))]).await.expect("it begins");
    let script = |options: &[&str]| {
        let mut command = sapwood_command().expect("the binary");
        command.arg0("kafka-topics.sh").args(["--bootstrap-server", &at, "--describe"]);
        CmdOutput::by(command.args(options)).expect("the script runs").out
    };
    let described = || script(&["--topic", "logs"]);
    let is_moving = || {
        described()
            .contains("\tIsr: 1\tAdding Replicas: 3\tRemoving Replicas: \tElr:")
            .then_some(())
    };
    wait::until("the reassignment", LIMIT, is_moving).unwrap_or_else(|_| panic!("{}", described()));
    assert!(described().contains("ReplicationFactor: 1\t"), "{}", described());

    let listed = || script(&["--under-replicated-partitions"]).lines().map(str::to_owned).collect();
    await_rows(&["\tTopic: degraded\t"], listed);
    let list = |option| run_sapwood(&at, &format!("topic list {option} -o name")).expect("topics");
    assert_eq!([list("--under-replicated"), list("--under-min-isr")], ["degraded\n", ""]);
    let health = health(&at);
    for row in
        ["replicas are in sync | false | degraded-0", "acks=all writes are possible | true | null"]
    {
        assert!(health.contains(&row.to_owned()), "{health:#?}");
    }
    assert!(doctor(&at).contains(&"replicas are in sync | error | degraded-0 | null".to_owned()));
}

#[test]
fn a_watch_outlives_its_bootstrap_broker() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    await_all_brokers(&cluster);
    let dir = tempfile::tempdir().expect("a directory");
    let first = cluster.brokers[0].address();
    let mut command = sapwood_command().expect("the binary");
    command.args(["cluster", "health", "--watch", "-b", &first.to_string()]);
    let watch = Child::start("health", &mut command, &dir.path().join("out")).expect("it starts");
    let prints = |text: &str| {
        let printed = wait::until(text, LIMIT, || watch.output().contains(text).then_some(()));
        printed.unwrap_or_else(|late| panic!("{late}\n{}", watch.output_tail()));
    };
    prints("brokers respond");
    cluster.brokers[0].stop().expect("the first broker stops");
    prints(&format!("Broker 1 ({first}) is down"));
}

/// Previously, a voter counted as running for three seconds after its last fetch.
#[test]
fn a_broker_cannot_stop_just_after_another_voter_has_stopped() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    succeeds_in_time(&cluster, &["cluster", "health", "--can-stop", "3"]);
    cluster.brokers[1].stop().expect("the second broker stops");
    let refused = run_cli(&cluster, &["cluster", "health", "--can-stop", "3"]);
    assert_eq!(refused.code, Some(10), "{refused:?}");
}
