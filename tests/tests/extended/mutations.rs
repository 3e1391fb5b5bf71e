//! The mutations of the soak tier quote source text, which a rename may change.

use std::fs;

use sapwood_tests::process::workspace;
use sapwood_tests::sim::mutations;

#[test]
fn every_mutation_still_fits_the_source() {
    for mutation in mutations() {
        let source = fs::read_to_string(workspace().join(mutation.file)).expect("the file exists");
        let occurrences = source.matches(&mutation.text()).count();
        assert_eq!(
            occurrences,
            1,
            "{}: {:?} in {}",
            mutation.description,
            mutation.text(),
            mutation.file
        );
    }
}
