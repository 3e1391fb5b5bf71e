//! The requests of operators. Any broker handles them.

use engine::controller::{AlterCredentials, ApiError, PutLink, UserChange};
use engine::link::{Check, Command};
use engine::metadata::ScramCredential;
use protocol::ids::TopicName;
use protocol::link::{LinkSpec, LinkUser};
use protocol::sasl::scram::{Keys, ScramHash};
use protocol::{ApiKey, ErrorCode};
use tracing::info;

use super::LinkManager;
use super::client_settings;
use super::source_metadata::SourceMetadata;
use super::sources::LinkSource;

/// The first version of Fetch that carries the leader epoch (KIP-320). Kafka 2.1 introduced it.
const FETCH_VERSION_MIN: i16 = 9;

/// The highest value of `fetch_bytes_max`: Kafka's default for `fetch.max.bytes` on brokers.
const FETCH_BYTES_LIMIT: i64 = 55 << 20;

/// Stores the definition of a link, once this broker has reached the source with it.
pub(crate) async fn put(
    manager: &LinkManager,
    mut spec: LinkSpec,
    is_new: bool,
) -> Result<(), ApiError> {
    let invalid = |message: String| ApiError::new(ErrorCode::InvalidConfig, message);
    check_limits(&spec).map_err(invalid)?;
    let config = manager.node.config();
    let platform = &manager.node.platform;
    spec.settings =
        client_settings::seal(&spec.settings, &config, &platform.random).map_err(invalid)?;
    let source = manager.sources.prepare(spec, &config, platform)?;
    let cluster_id = probe(manager, &source).await.map_err(|reason| {
        invalid(format!("broker {} cannot use the source: {reason}", manager.node.id))
    })?;
    let metadata = Box::pin(SourceMetadata::read(manager, &source)).await.map_err(invalid)?;
    let state = manager.node.image().links().state(&source.spec.name);
    let mut failed_preconditions = metadata.failed_preconditions(manager, &source);
    // After the switch, this cluster decides who has access.
    failed_preconditions.retain(|precondition| {
        Command::Define.needs(precondition.check)
            && (precondition.check != Check::Access || state.is_copy())
    });
    if let Some(failed_precondition) = failed_preconditions.first() {
        return Err(ApiError::new(ErrorCode::PolicyViolation, failed_precondition.to_string()));
    }
    let link = source.spec.name.as_str();
    let spec = source.spec.clone().into();
    let put = PutLink { spec, source_cluster_id: cluster_id.as_str().into(), is_new };
    manager.node.controller.submit(put).await??;
    info!(link, source = cluster_id.as_str(), is_new, "stored the definition of a link");
    Ok(())
}

fn check_limits(spec: &LinkSpec) -> Result<(), String> {
    if TopicName::new(&spec.name).is_err() {
        return Err(format!(
            "invalid link name {:?}: use 1 to {} letters, digits, dots, underscores and dashes",
            spec.name,
            TopicName::LENGTH_MAX
        ));
    }
    let limits = [
        ("replication factor", spec.replication_factor.map(i64::from), i64::from(i16::MAX)),
        ("limit on bytes per second", spec.bytes_per_second_max, i64::MAX),
        ("limit on bytes per fetch", spec.fetch_bytes_max.map(i64::from), FETCH_BYTES_LIMIT),
    ];
    for (what, value, max) in limits {
        if let Some(value) = value.filter(|value| !(1..=max).contains(value)) {
            return Err(format!("invalid {what} {value}: must be between 1 and {max}"));
        }
    }
    Ok(())
}

/// Checks that the source is reachable, recent enough, and not this cluster. Returns its cluster
/// id.
async fn probe(manager: &LinkManager, source: &LinkSource) -> Result<String, String> {
    let connection = source.cluster.any().await.map_err(|error| {
        format!("{error}; check the link's address, security.protocol, trust store and credentials")
    })?;
    let fetch = connection.versions().of(ApiKey::Fetch as i16);
    if fetch.is_none_or(|versions| *versions.end() < FETCH_VERSION_MIN) {
        return Err("a link requires brokers of Apache Kafka 2.1 or later".into());
    }
    let id = source.cluster_id().await.map_err(|error| error.to_string())?;
    if id == *manager.node.cluster_id {
        return Err(format!(
            "it has this cluster's own id {id}; give the address of the other cluster"
        ));
    }
    Ok(id)
}

/// Stores the credentials of users, and replaces existing ones.
pub(crate) async fn import_users(
    manager: &LinkManager,
    users: &[LinkUser],
) -> Result<(), ApiError> {
    let users = users.iter().map(user_change).collect::<Result<_, _>>()?;
    manager.node.controller.submit(AlterCredentials { users }).await?.into_iter().collect()
}

fn user_change(user: &LinkUser) -> Result<UserChange, ApiError> {
    let hash = ScramHash::from_code(user.mechanism);
    let allowed = ScramCredential::ITERATIONS;
    let iterations = allowed.contains(&user.iterations).then_some(user.iterations.unsigned_abs());
    let has_all = !user.name.is_empty()
        && [&user.salt, &user.stored_key, &user.server_key].iter().all(|part| !part.is_empty());
    let (Some(hash), Some(iterations), true) = (hash, iterations, has_all) else {
        let message = format!(
            "invalid credential of user {:?}: it needs a name, a known mechanism, a salt, both keys, and {} to {} iterations",
            user.name,
            allowed.start(),
            allowed.end()
        );
        return Err(ApiError::new(ErrorCode::UnacceptableCredential, message));
    };
    let keys = Keys { stored: user.stored_key.to_vec(), server: user.server_key.to_vec() };
    let credential = ScramCredential { salt: user.salt.to_vec(), iterations, keys };
    Ok(UserChange { user: user.name.as_str().into(), credentials: vec![(hash, Some(credential))] })
}
