//! No two producers share an id, whenever and wherever they got it.

use sapwood_tests::process::Sapwood;

use super::{ClusterCli, Pair};

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn the_producers_of_a_chain_of_clusters_are_not_taken_for_each_other() {
    let pair = Pair::start();
    pair.source.write("orders", "a");
    let pair = pair.link();
    pair.target.run("link finish kafka --force --yes");
    pair.target.write("orders", "b");
    let third = Sapwood::start().expect("a broker");
    let last = ClusterCli::of(&third);
    last.link(&pair.target);
    last.awaits("topic consume orders -o start -e -q", "b");
    last.run("link finish kafka --force --yes");
    last.write("orders", "c");
    assert_eq!(last.read("orders"), "a b c");
}
