//! Undeletes and purges in a cluster, one of whose brokers misses them or has a damaged copy.

use sapwood_tests::process::{Cluster, run_sapwood, wait, write_numbers};

use super::{LIMIT, assert_has};

/// Before, the broker distrusted its copy from the first deletion, and the partition had no leader.
#[test]
fn a_broker_that_has_missed_an_undelete_leads_after_the_next_one() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let bootstrap = cluster.brokers[0].address().to_string();
    let run = |words: &str| run_sapwood(&bootstrap, words).expect(words);
    run("topic create logs --replica-assignment 3,3,3 -c min.insync.replicas=1");
    write_numbers(&bootstrap, "logs", 0..3).expect("records");
    run("topic delete logs -y");
    let log_dir = cluster.brokers[2].properties().log_dir();
    let have_moved = || (0..3).all(|index| !log_dir.join(format!("logs-{index}")).exists());
    wait::until("the trash", LIMIT, || have_moved().then_some(())).expect("the logs have moved");
    cluster.brokers[2].stop().expect("it stops");
    let undeleted = run_sapwood(&bootstrap, "topic undelete logs --timeout 2s");
    assert_has(&undeleted.expect_err("its only replica is down").to_string(), "is back");
    run("topic delete logs -y");
    cluster.brokers[2].restart().expect("it starts again");
    run("topic undelete logs");
    assert_eq!(run("topic consume logs -e").lines().count(), 3);
}

/// Before, the broker could not tell a purged topic from lost metadata, and set its copy aside for
/// good.
#[test]
fn a_broker_that_has_missed_a_purge_erases_its_copy() {
    let mut cluster = Cluster::start_with(3, |_, _| ()).expect("three brokers");
    let bootstrap = cluster.brokers[0].address().to_string();
    let run = |words: &str| run_sapwood(&bootstrap, words).expect(words);
    run("topic create secret -r 3");
    write_numbers(&bootstrap, "secret", 0..10).expect("records");
    cluster.brokers[2].stop().expect("it stops");
    run("topic delete secret --purge -y");
    cluster.brokers[2].restart().expect("it starts again");
    let is_gone = || {
        let subdirs =
            std::fs::read_dir(cluster.brokers[2].properties().log_dir()).expect("the log dir");
        subdirs
            .flatten()
            .all(|it| !it.file_name().to_string_lossy().starts_with("secret-"))
            .then_some(())
    };
    wait::until("the copy to be deleted", LIMIT, is_gone).expect("no file remains");
}

/// Regression test: a replica left the ISR while it opened its log, so the shortened one had no
/// peer to compare with.
#[test]
fn a_copy_that_was_shortened_in_the_trash_does_not_lead() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let bootstrap = cluster.brokers[2].address().to_string();
    let run = |words: &str| run_sapwood(&bootstrap, words).expect(words);
    let topics: Vec<_> = (0..16).map(|number| format!("m{number}")).collect();
    run(&format!(
        "topic create {} --replica-assignment 1:2,1:2,1:2 -c min.insync.replicas=1",
        topics.join(" ")
    ));
    for topic in &topics {
        for numbers in [0..100, 100..200] {
            write_numbers(&bootstrap, topic, numbers).expect("records");
        }
    }
    run("topic delete -r m.* -y");
    let in_trash = || {
        let subdirs = std::fs::read_dir(cluster.brokers[0].properties().log_dir())
            .expect("the log dir")
            .flatten();
        let subdirs: Vec<_> = subdirs
            .map(|it| it.path())
            .filter(|it| it.to_string_lossy().ends_with("-trash"))
            .collect();
        (subdirs.len() == 3 * topics.len()).then_some(subdirs)
    };
    for subdir in wait::until("the trash", LIMIT, in_trash).expect("in time") {
        let segment = std::fs::File::options()
            .write(true)
            .open(subdir.join("00000000000000000000.log"))
            .expect("a segment");
        segment.set_len(segment.metadata().expect("its size").len() / 2).expect("it is shortened");
    }
    cluster.brokers[0].kill();
    cluster.brokers[0].restart().expect("it starts again");
    run("cluster health -w -e");
    std::thread::scope(|scope| {
        topics
            .iter()
            .for_each(|topic| _ = scope.spawn(move || run(&format!("topic undelete {topic} -y"))))
    });
    for topic in &topics {
        assert_eq!(run(&format!("topic consume {topic} -e")).lines().count(), 200, "{topic}");
    }
}
