//! The quotas of tenants, as they apply to deleted topics.

use std::time::Duration;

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
    let is_purged = || {
        (pipeline.run("topic list --deleted -o name") == "team-a.old\nteam-b.new\n").then_some(())
    };
    wait::until_slowly("the purges", LIMIT, is_purged).expect("the tenant's trash is purged");
    let is_logged = || {
        (pipeline.0.child().output().matches("purged a deleted topic early").count() == 2)
            .then_some(())
    };
    wait::until_slowly("the log", LIMIT, is_logged).expect("both are logged");
}

/// Regression: for half a second, a deleted topic counted both as live and as trash, and was
/// purged.
#[tokio::test]
async fn a_deleted_topic_that_fits_its_quota_is_kept_whenever_it_is_deleted() {
    let pipeline = Pipeline::start();
    let topics = Vec::from_iter((10..30).map(|tenant| format!("team-{tenant}.logs")));
    for topic in &topics {
        pipeline.run(&format!("quota set --topic {topic} --storage 100kB"));
        pipeline.run(&format!("topic create {topic}"));
        pipeline.write(topic, 1, 70_000).await;
    }
    // The deletions spread over more than one periodic check of the trash.
    for topic in &topics {
        pipeline.run(&format!("topic delete {topic} -y"));
        wait::pause(Duration::from_millis(100));
    }
    // The purge of a later deletion shows that the broker has checked all earlier ones.
    pipeline.run("quota set --topic last.* --storage 100kB");
    for topic in ["last.purged", "last.kept"] {
        pipeline.run(&format!("topic create {topic}"));
        pipeline.write(topic, 1, 70_000).await;
        pipeline.run(&format!("topic delete {topic} -y"));
    }
    let after_purge = || {
        let kept = pipeline.run("topic list --deleted -o name");
        (!kept.contains("last.purged")).then_some(kept)
    };
    let kept =
        wait::until_slowly("the purge", LIMIT, after_purge).expect("the tenant's trash is purged");
    assert_eq!(kept.lines().count(), topics.len() + 1, "{kept}");
}
