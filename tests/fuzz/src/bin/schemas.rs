//! Parses a schema, prints it in each form, and compares it with a second version.
//!
//! A registry identifies a schema by its stored text, so that text must parse and print as itself.
#![no_main]

use sapwood_fuzz::{take_source, take_text};
use schemas::{Form, Policy, Schema, Source, Steps};

/// The work that one comparison may take.
const STEPS: usize = 100_000;

sapwood_fuzz::target!(check);

fn check(mut input: &[u8]) -> Option<()> {
    let source = take_source(&mut input)?;
    let schema = Schema::parse(&source).ok()?;
    for form in [Form::Resolved, Form::Serialized] {
        schema.text(form);
    }
    for form in [Form::Stored, Form::Normalized] {
        let text = schema.text(form);
        let printed = Source { text: text.as_str().into(), ..source.clone() };
        match Schema::parse(&printed) {
            Ok(again) => assert_eq!(again.text(form), text, "the {form:?} text changes"),
            Err(reason) => panic!("the {form:?} text is refused: {reason}\n{text}"),
        }
    }

    let next_source = Source { text: take_text(&mut input)?.into(), ..source.clone() };
    let next = Schema::parse(&next_source).ok()?;
    for policy in [Policy::Strict, Policy::Lenient] {
        // A comparison may run out of steps, but not out of time or stack.
        let _ = next.check_reading(&schema, policy, &mut Steps::new(STEPS));
        let _ = schema.check_reading(&next, policy, &mut Steps::new(STEPS));
    }
    let old_text = schemas::readable(source.format, &source.text);
    let new_text = schemas::readable(source.format, &next_source.text);
    schemas::difference(&old_text, &new_text);
    Some(())
}
