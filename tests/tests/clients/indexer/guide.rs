//! Follows docs/guides/search-engine.md.

use std::path::Path;

use sapwood_tests::examples::{page, step};
use sapwood_tests::fixtures::laptop::Laptop;
use sapwood_tests::peers::rsyslog;

use super::case::Case;
use super::{LIMIT, topic};

pub(super) fn the_guide_leads_from_a_file_to_a_search(case: &Case) {
    let examples = page(Path::new("docs/guides/search-engine.md")).expect("the guide");
    let laptop = Laptop::with_free_ports();
    let broker = case.broker.0.address();
    let script = |name| {
        let text = &step(&examples, name).text;
        let text = text.replace("localhost:9200", &case.engine.address().to_string());
        text.replace("/var/log/apache2", &laptop.home().display().to_string())
    };
    let run = |name| {
        let output = laptop.shell(&format!("export SAPWOOD_BROKERS={broker}\n{}", script(name)));
        for text in &step(&examples, name).prints {
            assert!(output.contains(text), "{name} does not print {text}: {output}");
        }
    };

    run("topics");
    let _rsyslog = rsyslog::ship(laptop.home(), &broker.to_string()).expect("rsyslog starts");
    run("write");
    run("pipeline");
    let mut indexer = laptop.spawn(&format!("env SAPWOOD_BROKERS={broker} {}", script("index")));
    let has_committed = || topic::committed(broker, "indexer") == 2;
    case.await_that("both lines are committed", &mut indexer, has_committed);
    // A reader takes longer than the second after which OpenSearch refreshes an index.
    case.engine.call("POST", "/access/_refresh").expect("a refresh");
    run("search");
    run("dead-letters");
    run("replay");
    assert_eq!(case.engine.documents("access").expect("the documents").len(), 2);
    assert!(indexer.stop(LIMIT).expect("it stops").success());
}
