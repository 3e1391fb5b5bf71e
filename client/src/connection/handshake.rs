//! The handshake, which negotiates the versions of each API.
//!
//! The first request of a connection is ApiVersions, in the client's highest version. A broker that
//! does not support that version answers in version 0 with UNSUPPORTED_VERSION and its own range
//! (KIP-511). The client then retries with a version that the broker supports. If the range is
//! missing, the client falls back to version 0.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use protocol::impersonation::Impersonation;
use protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};
use protocol::{ApiKey, ErrorCode, StrBytes};

use super::Connection;
use crate::address::Address;
use crate::error::Error;
use crate::wire;

/// The API versions that a broker supports, and the cluster's finalized features.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Versions {
    ranges: BTreeMap<i16, RangeInclusive<i16>>,
    /// The finalized levels, by feature (KIP-584).
    features: BTreeMap<String, i16>,
}

impl Versions {
    /// Returns the broker's versions of an API, if it supports it. Includes APIs that this client
    /// does not know.
    pub fn of(&self, key: i16) -> Option<RangeInclusive<i16>> {
        self.ranges.get(&key).cloned()
    }

    /// Returns every API that the broker supports, by key.
    pub fn iter(&self) -> impl Iterator<Item = (i16, RangeInclusive<i16>)> + '_ {
        self.ranges.iter().map(|(key, range)| (*key, range.clone()))
    }

    /// Returns the finalized level of a feature as of the handshake, or 0 if the feature is
    /// disabled.
    pub fn level(&self, feature: &str) -> i16 {
        self.features.get(feature).copied().unwrap_or(0)
    }

    /// Returns the highest version that both sides support.
    pub fn pick(&self, api: ApiKey, address: &Address) -> Result<i16, Error> {
        self.pick_up_to(api, i16::MAX, address)
    }

    /// Returns the highest version up to `limit` that both sides support.
    pub fn pick_up_to(&self, api: ApiKey, limit: i16, address: &Address) -> Result<i16, Error> {
        let unsupported = |what| Err(Error::Unsupported { address: address.clone(), what });
        let Some(ours) = wire::supported(api) else {
            return unsupported(format!("this client does not support {api:?}"));
        };
        let Some(theirs) = self.of(api as i16) else {
            if self.is_controller() {
                return Err(Error::Controller { address: address.clone() });
            }
            return unsupported(format!("it does not support {api:?}"));
        };
        let highest = (*ours.end()).min(*theirs.end()).min(limit);
        if highest < *ours.start() || highest < *theirs.start() {
            let ours = Range(&ours);
            let theirs = Range(&theirs);
            return unsupported(format!(
                "it supports {api:?} {theirs}, but this client supports {ours}"
            ));
        }
        Ok(highest)
    }

    /// Returns whether the peer is a controller, which unlike a broker does not support Metadata.
    fn is_controller(&self) -> bool {
        let supports = |api: ApiKey| self.of(api as i16).is_some();
        supports(ApiKey::DescribeQuorum) && !supports(ApiKey::Metadata)
    }
}

impl FromIterator<(i16, RangeInclusive<i16>)> for Versions {
    fn from_iter<I: IntoIterator<Item = (i16, RangeInclusive<i16>)>>(ranges: I) -> Self {
        Self { ranges: ranges.into_iter().collect(), ..Self::default() }
    }
}

impl fmt::Debug for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(&self.ranges).finish()
    }
}

/// A range of versions that is printed as `v3 to v9`, or `v3`.
struct Range<'a>(&'a RangeInclusive<i16>);

impl fmt::Display for Range<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "v{}", self.0.start())?;
        if self.0.end() > self.0.start() {
            write!(f, " to v{}", self.0.end())?;
        }
        Ok(())
    }
}

/// Asks the broker for its API versions.
pub(super) async fn negotiate(connection: &Connection) -> Result<Versions, Error> {
    let highest = wire::supported(ApiKey::ApiVersions).map_or(0, |range| *range.end());
    let mut response = fetch_api_versions(connection, highest).await?;
    if response.error_code == ErrorCode::UnsupportedVersion.code() {
        response = fetch_api_versions(connection, fallback_version(&response, highest)).await?;
    }
    Error::check(response.error_code, None, || {
        format!("negotiate API versions with {}", connection.address())
    })?;
    let ranges = response.api_keys.iter();
    let ranges = ranges.map(|api| (api.api_key, api.min_version..=api.max_version)).collect();
    let features = response.finalized_features.iter();
    let features = features.map(|one| (one.name.to_string(), one.max_version_level)).collect();
    Ok(Versions { ranges, features })
}

/// Switches the connection to the user in its options, if there is one. Fails unless the broker
/// confirms the switch: a broker that ignores the request would leave the connection with the
/// permissions of its login.
pub(super) async fn impersonate(connection: &Connection) -> Result<(), Error> {
    let Some(user) = &connection.shared.options.impersonation else { return Ok(()) };
    let request = api_versions_request().with_unknown_tagged_fields(user.to_fields());
    let response = connection.call(&request).await?;
    let address = connection.address().clone();
    let is_denied = response.error_code == ErrorCode::ClusterAuthorizationFailed.code();
    let reason = is_denied.then_some("the principal of the connection is not in super.users");
    Error::check(response.error_code, reason, || {
        format!("act as {} at {address}", user.principal)
    })?;
    if Impersonation::of(&response.unknown_tagged_fields).as_ref() == Some(user) {
        return Ok(());
    }
    Err(Error::Unsupported { address, what: "it cannot act on behalf of another user".into() })
}

/// Returns the version for the second attempt: the highest one below `refused` that the broker
/// supports.
fn fallback_version(refusal: &ApiVersionsResponse, refused: i16) -> i16 {
    let key = ApiKey::ApiVersions as i16;
    let theirs = refusal.api_keys.iter().find(|api| api.api_key == key);
    theirs.map_or(0, |api| api.max_version.min(refused - 1).max(0))
}

async fn fetch_api_versions(
    connection: &Connection,
    version: i16,
) -> Result<ApiVersionsResponse, Error> {
    connection.send(&api_versions_request(), version, Duration::ZERO).await?.await
}

/// The ApiVersions request, which also identifies the client software (KIP-511).
pub(crate) fn api_versions_request() -> ApiVersionsRequest {
    ApiVersionsRequest::default()
        .with_client_software_name(StrBytes::from_static_str(protocol::denial::SOFTWARE_NAME))
        .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address() -> Address {
        Address::new("kafka", 9092)
    }

    #[test]
    fn the_highest_common_version_is_picked() {
        let versions: Versions = [(ApiKey::Metadata as i16, 0..=5)].into_iter().collect();
        assert_eq!(versions.pick(ApiKey::Metadata, &address()), Ok(5));
        assert_eq!(versions.pick_up_to(ApiKey::Metadata, 3, &address()), Ok(3));
    }

    #[test]
    fn without_a_common_version_the_error_names_the_versions_of_both_sides() {
        let versions: Versions = [(ApiKey::Metadata as i16, 90..=95)].into_iter().collect();
        let error = versions.pick(ApiKey::Metadata, &address()).expect_err("nothing in common");
        assert!(error.to_string().contains("it supports Metadata v90 to v95"), "{error}");
        let error = versions.pick(ApiKey::Produce, &address()).expect_err("nothing in common");
        assert!(error.to_string().contains("it does not support Produce"), "{error}");
    }
}
