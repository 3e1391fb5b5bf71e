//! A switch neither loses nor hides the offset of a group.

use super::Pair;

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn a_stopped_copy_prevents_the_switch_and_its_deletion_moves_no_offset() {
    let pair = Pair::start();
    pair.source.run("topic create doomed -p 1");
    for value in ["a", "b", "c"].iter() {
        pair.source.write("orders", value);
    }
    pair.source.commit("readers", "orders", 1);
    let pair = pair.link();
    pair.source.run("topic delete doomed -y");
    pair.target.refuses("link switch kafka", "doomed");
    pair.target.awaits("link describe kafka", "the topic was");
    pair.source.commit("readers", "orders", 3);
    pair.source.commit("newer", "orders", 2);
    pair.target.run("topic delete doomed -y");
    pair.target.switch();
    assert_eq!(
        ["readers", "newer"].map(|group| pair.target.committed(group, "orders")),
        [Some(3), Some(2)]
    );
}

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn a_switch_keeps_the_offsets_of_groups_that_only_this_cluster_has() {
    let pair = Pair::start();
    pair.source.write("orders", "a");
    let pair = pair.link();
    pair.target.run("topic create local -p 1");
    pair.target.write("local", "a");
    for topic in ["local", "orders"] {
        pair.target.commit("assigners", topic, 1);
    }
    pair.target.switch();
    for topic in ["local", "orders"] {
        assert_eq!(pair.target.committed("assigners", topic), Some(1));
    }
}
