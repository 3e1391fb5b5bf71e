//! The faults that the soak tier plants quote source text, which a rename may change.

use std::fs;

use sapwood_tests::process::workspace;
use sapwood_tests::sim::planted_faults;

#[test]
fn every_planted_fault_still_fits_the_source() {
    for planted in planted_faults() {
        let source = fs::read_to_string(workspace().join(planted.file)).expect("the file exists");
        let places = source.matches(&planted.text()).count();
        assert_eq!(places, 1, "{}: {:?} in {}", planted.fault, planted.text(), planted.file);
    }
}
