//! `/compatibility`: tests whether a schema could be registered.

use serde_json::{Value, json};

use crate::api::access::GET;
use crate::api::call::{Call, VersionSelector};
use crate::api::candidate::Candidate;
use crate::api::comparison::Comparison;
use crate::api::failure::{Code, Failure, Outcome};
use crate::api::reply;
use crate::catalog::Version;

pub(in crate::api) fn with_subject(call: &mut Call<'_>) -> Outcome {
    let subject = call.subject(GET)?;
    let live: Vec<&Version> =
        call.catalog.versions(&subject).filter(|version| !version.is_deleted).collect();
    test(call, &subject, &live)
}

pub(in crate::api) fn with_version(call: &mut Call<'_>) -> Outcome {
    let subject = call.subject(GET)?;
    let wanted = call.wanted()?;
    let version = wanted.of(call.catalog, &subject).filter(|version| !version.is_deleted);
    if version.is_none() && wanted != VersionSelector::Latest {
        return Err(wanted.not_found());
    }
    test(call, &subject, version.as_slice())
}

fn test(call: &mut Call<'_>, subject: &str, versions: &[&Version]) -> Outcome {
    let is_verbose = call.query.flag("verbose");
    let comparison = match compare(call, subject, versions) {
        Err(failure) if is_verbose => return explain(failure),
        comparison => comparison?,
    };
    let is_compatible = comparison.reasons.is_empty();
    if !is_verbose {
        return reply::json(&json!({"is_compatible": is_compatible}));
    }
    let messages = comparison.messages();
    let reasons = comparison.reasons;
    reply::json(&json!({"is_compatible": is_compatible, "messages": messages, "reasons": reasons}))
}

fn compare(call: &mut Call<'_>, subject: &str, versions: &[&Version]) -> Outcome<Comparison> {
    let submission = call.request.body()?;
    let candidate = Candidate::new(call, subject, submission)?;
    candidate.valid_text(call)?;
    Comparison::of(call, &candidate, versions)
}

/// A verbose test reports an invalid schema as an incompatible one. Other failures stay errors.
fn explain(failure: Failure) -> Outcome {
    let Failure::Refused(refusal) = &failure else { return Err(failure) };
    let error: Value = serde_json::from_slice(&refusal.body).unwrap_or_default();
    if error["error_code"] != Code::InvalidSchema as i32 {
        return Err(failure);
    }
    reply::json(&json!({"is_compatible": false, "messages": [error["message"]], "reasons": []}))
}
