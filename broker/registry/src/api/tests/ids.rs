use std::collections::BTreeMap;

use proptest::prelude::*;
use serde_json::json;

use super::{Registry, schema};

const SUBJECTS: [(&str, &str); 4] = [("", "a"), ("", "b"), (":.x:", "a"), (":.x:", "b")];

#[test]
fn the_greatest_id_is_not_assigned_again_after_a_compaction() {
    let mut registry = Registry::default();
    registry.register("a", &schema(1));
    registry.purge("a");
    registry.compact_and_restart();
    assert_eq!(registry.ask("GET /subjects?deleted=true"), json!([]));
    assert_eq!(registry.ask("GET /schemas/ids/2")["error_code"], 40403);
    assert_eq!(registry.register("a", &schema(2)), 3);
}

#[test]
fn each_context_skips_ids_once_for_each_loss() {
    let mut registry = Registry::default();
    registry.register("a", &schema(1));
    registry.losses = 7;
    assert_eq!(registry.register("a", &schema(2)), 1_000_700_001);
    registry.compact_and_restart();
    assert_eq!(registry.register("a", &schema(3)), 1_000_700_002);
    assert_eq!(registry.register(":.x:a", &schema(1)), 1_000_700_001);
}

#[test]
fn each_loss_has_its_own_ids_even_if_the_record_of_the_last_one_is_lost() {
    let first_id = |losses| Registry { losses, ..Registry::default() }.register("a", &schema(1));
    assert_eq!([1, 2, i64::MIN].map(first_id), [1_000_100_001, 1_000_200_001, 1_100_000_001]);
}

#[test]
fn leaders_with_the_same_records_assign_different_ids() {
    let next_id = |elections| {
        let mut registry = Registry { elections: 2, ..Registry::default() };
        registry.register("a", &schema(1));
        registry.compact_and_restart();
        registry.elections = elections;
        registry.register("a", &schema(2))
    };
    assert_eq!([2, 3, 4].map(next_id), [4, 5, 6]);
}

#[test]
fn the_ids_after_a_total_loss_are_above_those_of_an_import() {
    let first_of_confluent_cloud = 100_001;
    let id = Registry { losses: 1, ..Registry::default() }.register("a", &schema(1));
    assert!(id > 1_000 * first_of_confluent_cloud, "{id}");
}

#[test]
fn an_unreadable_record_stops_changes_until_it_is_accepted() {
    let mut registry = Registry::default();
    registry.register("a", &schema(1));
    registry.write("damaged", Some(json!(1)));
    assert_eq!(registry.register("a", &schema(1)), 1);
    assert_eq!(registry.code("POST /subjects/a/versions", &schema(2)), 42205);
    assert_eq!(registry.ask("GET /sapwood/check")["readOnly"], true);
    assert_eq!(registry.ask("POST /sapwood/check")["readOnly"], false);
    registry.compact_and_restart();
    assert_eq!(registry.register("a", &schema(2)), 1_000_100_001);
    assert_eq!(registry.register(":.x:a", &schema(2)), 1_000_100_001);
}

#[derive(Clone, Debug)]
enum Step {
    Register {
        subject: usize,
        schema: usize,
    },
    Delete {
        subject: usize,
        version: Option<i32>,
        is_permanent: bool,
    },
    /// Writes a record again with another spelling of its key, as another registry would.
    Respell {
        subject: usize,
        version: i32,
    },
    Compact,
    Lose,
    Elect,
}

fn step() -> impl Strategy<Value = Step> {
    let subject = || 0..SUBJECTS.len();
    let deletion = (subject(), proptest::option::of(1..4), any::<bool>());
    prop_oneof![
        6 => (subject(), 0..12usize).prop_map(|(subject, schema)| Step::Register { subject, schema }),
        12 => deletion.prop_map(|(subject, version, is_permanent)| {
            Step::Delete { subject, version, is_permanent }
        }),
        2 => (subject(), 1..4).prop_map(|(subject, version)| Step::Respell { subject, version }),
        3 => Just(Step::Compact),
        1 => Just(Step::Lose),
        2 => Just(Step::Elect),
    ]
}

fn name(subject: usize) -> String {
    format!("{}{}", SUBJECTS[subject].0, SUBJECTS[subject].1)
}

fn respell(registry: &mut Registry, subject: &str, version: i32) {
    let value = registry.ask(&format!("GET /subjects/{subject}/versions/{version}?deleted=true"));
    if value["subject"] == subject {
        let key = json!({"subject": subject, "version": version, "magic": 1, "keytype": "SCHEMA"});
        registry.write(&key.to_string(), Some(value));
    }
}

proptest! {
    #[test]
    fn no_id_is_assigned_twice_and_a_compaction_changes_nothing(
        steps in prop::collection::vec(step(), 0..80),
    ) {
        let mut registry = Registry::default();
        let mut assigned = BTreeMap::new();
        for step in steps {
            match step {
                Step::Register { subject, schema: nth } => {
                    let id = registry.register(&name(subject), &schema(nth));
                    prop_assert_eq!(*assigned.entry((SUBJECTS[subject].0, id)).or_insert(nth), nth);
                }
                Step::Delete { subject, version, is_permanent } => {
                    let version = version.map(|it| format!("/versions/{it}")).unwrap_or_default();
                    let path = format!("/subjects/{}{version}", name(subject));
                    registry.ask(&format!("DELETE {path}?permanent={is_permanent}"));
                }
                Step::Respell { subject, version } => respell(&mut registry, &name(subject), version),
                Step::Compact => {
                    let before = (registry.all_schemas(), registry.catalog.bytes());
                    registry.compact_and_restart();
                    prop_assert_eq!((registry.all_schemas(), registry.catalog.bytes()), before);
                }
                Step::Lose => registry.losses += 1,
                Step::Elect => registry.elections += 1,
            }
        }
    }
}
