//! A trim predicts the disk space that it frees.

use sapwood_tests::process::{Properties, wait};

use super::{LIMIT, Pipeline, assert_has};

/// Returns a broker whose topic has 40 batches of 100 KiB, with 25 in its first segment.
async fn filled() -> Pipeline {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs -c segment.bytes=2600000");
    for _ in 0..40 {
        pipeline.write("logs", 1, 100 << 10).await;
    }
    pipeline
}

#[tokio::test]
async fn a_trim_frees_whole_segments_and_says_so_beforehand() {
    let pipeline = filled().await;
    let nothing = "no disk space; 2.0 MiB of deleted records";
    let rest = "trim logs-0 to 25)";
    for text in [
        pipeline.run("topic trim logs -o 20 --dry-run"),
        pipeline.fail("topic trim logs -o 20"),
        pipeline.run("topic trim logs -o 20 -y"),
    ] {
        assert_has(&text, nothing);
        assert_has(&text, rest);
    }
    let some =
        "2.4 MiB on all brokers (files are deleted after file.delete.delay.ms); 100.1 KiB of";
    assert_has(&pipeline.run("topic trim logs -o 26 --dry-run"), &format!("would free {some}"));
    assert_has(&pipeline.run("topic trim logs -o 26 -y"), &format!("freed {some}"));
}

#[tokio::test]
async fn a_trim_on_a_full_disk_counts_the_rewritten_segment() {
    let mut pipeline = filled().await;
    let simulate_full_disk = |it: &mut Properties| {
        it.set("storage.min.free.bytes", &(1_u64 << 60).to_string());
    };
    pipeline.0.restart_with(simulate_full_disk).expect("it starts again");
    let dry_run = || pipeline.run("topic trim logs -o 5 --dry-run");
    // A rewrite must free a megabyte.
    let is_named = || dry_run().contains("trim logs-0 to 11)").then_some(());
    wait::until_slowly("a better offset", LIMIT, is_named)
        .unwrap_or_else(|timeout| panic!("{timeout}: {}", dry_run()));
    assert_has(
        &pipeline.run("topic trim logs -o 11 --dry-run"),
        "would free 1.1 MiB on all brokers\n",
    );
    assert_has(&pipeline.run("topic trim logs -o 11 -y"), "freed 1.1 MiB on all brokers\n");
}
