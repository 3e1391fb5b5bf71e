//! The monthly prices of `cluster plan --zones`.

use sapwood_tests::fixtures::secured::sapwood;
use serde_json::Value;

const TRAFFIC: [&str; 3] = ["price_of_producers", "price_of_replication", "price_of_consumers"];

/// Returns these figures of a plan for 1 TB a day, which is kept for three days.
fn figures<const N: usize>(options: &str, quantities: [&str; N]) -> [i64; N] {
    let workload = "--records-per-second 11574 --record-size 990 --retention 3d";
    let printed = sapwood(&format!("cluster plan {workload} {options} -o json"));
    let rows: Vec<Value> = serde_json::from_str(&printed).expect("a list");
    quantities.map(|quantity| {
        let row = rows.iter().find(|row| row["quantity"] == quantity).expect(quantity);
        row["value"].as_i64().expect("a number")
    })
}

/// The table of docs/operating/capacity.md. Each price is rounded up.
#[test]
fn compression_follower_reads_and_a_store_each_lower_the_price() {
    let parts = |options: &str, storage: &str, total: &str| {
        let [producers, replication, consumers] = TRAFFIC;
        figures(options, [producers, replication, consumers, storage, total])
    };
    assert_eq!(parts("--zones 3", "price_of_disks", "total_price"), [400, 1_200, 400, 901, 2_901]);
    let zstd = "--zones 3 --compression-ratio 7.8";
    assert_eq!(figures(zstd, ["total_if_brokers_compress"]), [723]);
    assert_eq!(parts(zstd, "price_of_disks", "total_price"), [52, 154, 52, 117, 375]);
    let tiered = format!("{zstd} --store --local-retention 6h");
    let total = "total_with_follower_reads";
    assert_eq!(parts(&tiered, "price_with_store", total), [52, 154, 52, 29, 235]);
}

#[test]
fn only_the_traffic_that_leaves_its_zone_has_a_price() {
    // Sending everything to another zone once costs $600. The last figure is what reading from
    // followers saves.
    for (options, expected) in [
        ("--zones 1", [0, 0, 0, 0]),
        ("--zones 2", [300, 600, 300, 300]),
        ("--zones 3 --consumers 2", [400, 1_200, 800, 800]),
        ("--zones 3 --consumers 0", [400, 1_200, 0, 0]),
        ("--zones 3 --replicas 1 --brokers 3", [400, 0, 400, 0]),
        ("--zones 3 --replicas 2", [400, 600, 400, 200]),
        ("--zones 3 --zone-price 0", [0, 0, 0, 0]),
        ("--zones 3 --zone-price 10 --disk-price 40", [200, 600, 200, 200]),
    ] {
        let [producers, replication, consumers] = figures(options, TRAFFIC);
        let [total, with_followers] =
            figures(options, ["total_price", "total_with_follower_reads"]);
        assert_eq!(
            [producers, replication, consumers, total - with_followers],
            expected,
            "{options}"
        );
    }
}
