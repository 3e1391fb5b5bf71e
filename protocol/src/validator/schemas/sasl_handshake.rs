//! The schemas of SaslHandshake.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;

pub(super) const REQUEST: Schema =
    flexible_from(crate::versions::NEVER, &[field("mechanism", STRING)]);

pub(super) const RESPONSE: Schema = flexible_from(
    crate::versions::NEVER,
    &[field("error_code", INT16), field("mechanisms", array(STRING))],
);
