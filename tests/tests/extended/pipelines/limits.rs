//! The quotas of tenants, as they apply to deleted topics.

use sapwood_tests::process::wait;

use super::{LIMIT, Pipeline};

#[tokio::test]
async fn the_trash_of_a_tenant_counts_against_its_quotas() {
    let mut pipeline = Pipeline::start();
    pipeline.run("quota set --topic team-b.* --partitions 10 --storage 1MB");
    for (topic, partitions, bytes) in
        [("a.old", 8, 1), ("b.wide", 8, 1), ("b.large", 1, 900_000), ("b.new", 8, 1_020_000)]
    {
        pipeline.run(&format!("topic create team-{topic} -p {partitions}"));
        pipeline.write(&format!("team-{topic}"), 1, bytes).await;
        pipeline.run(&format!("topic delete team-{topic} -y"));
    }
    let is_trimmed = || {
        (pipeline.run("topic list --deleted -o name") == "team-a.old\nteam-b.new\n").then_some(())
    };
    wait::until_slowly("the purges", LIMIT, is_trimmed).expect("the tenant yields");
    let is_logged = || {
        (pipeline.0.child().output().matches("purged a deleted topic early").count() == 2)
            .then_some(())
    };
    wait::until_slowly("the log", LIMIT, is_logged).expect("both are logged");
}
