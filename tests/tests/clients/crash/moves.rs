//! Moves of replicas between log dirs, while librdkafka writes and reads.

use protocol::ids::TopicName;
use sapwood_tests::fixtures::two_disks::TwoDisks;
use sapwood_tests::peers::Endurance;
use sapwood_tests::test_client::partition;

#[tokio::test]
async fn no_record_is_lost_while_partitions_move_back_and_forth_and_the_broker_is_killed() {
    let mut disks = TwoDisks::start();
    let endurance = Endurance::new(disks.broker.address(), "busy").expect("the client");
    endurance.run("create").expect("the topic");
    let topic = TopicName::new("busy").expect("a valid name");
    let partitions = [0, 1, 2].map(|index| partition(&topic, index));
    let mut shipping = endurance.ship().expect("the client starts");
    for round in 0..8 {
        let dir = round % 2;
        endurance.await_more(100, &mut shipping).expect("records are acknowledged");
        for topic_partition in &partitions {
            assert_eq!(disks.start_move(topic_partition, &disks.dirs[dir]).await, None);
        }
        if round % 3 == 1 {
            disks.broker.kill();
            disks.broker.restart().expect("the broker recovers");
        }
        for topic_partition in &partitions {
            disks.await_only_in(topic_partition, dir).await;
        }
    }
    endurance.finish(&mut shipping).expect("the client saw no anomalies");
    disks.broker.stop().expect("a clean shutdown");
    disks.broker.restart().expect("the broker restarts");
    endurance.verify().expect("every acknowledged record is there, once and in order");
}
