//! The TLS settings of listeners. Keys for a single listener take precedence over the keys for all
//! listeners.

use super::definitions::{Authorization, ClientAuth, Controller, Network, Tls};
use super::listener::Listener;
use super::listeners::{HttpListener, ListenerName, SecurityProtocol};
use super::problem::{Problem, Severity};
use super::reader::Reader;

/// Rejects settings for listeners that do not exist, and `ssl.client.auth=required` if no listener
/// uses TLS.
pub(crate) fn check(
    reader: &mut Reader<'_>,
    for_controllers: &[ListenerName],
    listeners: &[Listener],
    network: &Network,
) {
    let exists = |name: &ListenerName| {
        // Nodes with different roles often share their settings, so a listener in the map may
        // belong to another node.
        let is_mapped = network.listener_security_protocol_map.0.contains_key(name)
            && reader.is_set("listener.security.protocol.map");
        is_mapped
            || for_controllers.contains(name)
            || listeners.iter().any(|listener| listener.name == *name)
            || [HTTP, REGISTRY].map(ListenerName::new).contains(name)
    };
    let statics = reader.layers().statics();
    let unknown_listeners = statics.iter().filter_map(|(key, setting)| {
        let (name, general) = key.strip_prefix("listener.name.")?.split_once('.')?;
        let name = Some(ListenerName::new(name)).filter(|name| !exists(name))?;
        // Whichever listener was meant, it already has this value.
        let is_harmless = statics.get(general).is_some_and(|all| all.text == setting.text);
        let reason = format!("there is no listener {name}");
        let problem =
            Problem::error(key.as_str(), reason, "Use the name of a listener, in lower case");
        Some(problem.with_severity(if is_harmless { Severity::Warning } else { Severity::Error }))
    });
    for problem in unknown_listeners.collect::<Vec<_>>() {
        reader.report(problem);
    }
    let required = reader.read::<ClientAuth>("ssl.client.auth");
    if required == ClientAuth::Required && listeners.iter().all(|listener| listener.tls.is_none()) {
        reader.report(Problem::error(
            "ssl.client.auth=required",
            "no listener uses TLS, so clients would not be asked for a certificate",
            "Use SSL for a listener, or remove it",
        ));
    }
    for listener in listeners {
        check_general_keys(reader, listener, required);
    }
}

/// Reports general keys that do not have the effect on this listener that they seem to have.
fn check_general_keys(reader: &mut Reader<'_>, listener: &Listener, client_auth: ClientAuth) {
    let Listener { name, protocol, tls: Some(tls), .. } = listener else { return };
    let key = name.key("ssl.client.auth");
    if protocol.uses_sasl() && client_auth != ClientAuth::None && !reader.is_set(&key) {
        let reason = format!("it does not apply to the SASL_SSL listener {name}, as in Kafka");
        let remedy = format!("Set {key} to required or none");
        let problem = Problem::error("ssl.client.auth", reason, remedy);
        reader.report(problem.with_severity(Severity::Warning));
    }
    // Kafka refuses this too. The text would replace the listener's own truststore.
    let location = name.key("ssl.truststore.location");
    let has_file = tls.ssl_truststore_location.as_ref().is_some_and(|path| !path.is_empty());
    if has_file && reader.is_set(&location) && tls.ssl_truststore_certificates.is_some() {
        reader.report(Problem::error(
            location,
            "ssl.truststore.certificates also applies to this listener",
            "Set only one of them for each listener",
        ));
    }
}

/// Rejects controller listeners that other machines can use without a certificate. With an
/// authorizer, all their peers would be `User:ANONYMOUS`, so granting the nodes the permission that
/// they need would grant it to everyone. If the configuration grants everyone that permission
/// anyway, this is only a warning.
pub(crate) fn check_controllers(
    reader: &mut Reader<'_>,
    listeners: &[Listener],
    rules: &Authorization,
) {
    let allows_anonymous = rules.trusts_anonymous_nodes() || rules.allow_everyone_if_no_acl_found;
    let severity = if allows_anonymous { Severity::Warning } else { Severity::Error };
    for listener in listeners.iter().filter(|one| one.for_controllers) {
        if listener.facts(true).warning().is_some() {
            let Listener { name, bind, .. } = listener;
            let key = name.key("ssl.client.auth");
            reader.report(Problem::error(
                format!("listeners={name}://{bind}"),
                "authorizer.class.name is set, but this controller listener does not authenticate its peers",
                format!(
                    "Map {name} to SSL and set {key}=required, or use SASL with PLAIN. A single node can bind it to localhost instead. \
                     To trust everyone who can connect to it, set controller.listener.allow.anonymous=true"
                ),
            ).with_severity(severity));
        }
    }
}

/// The listener name for the certificates of `http.listener`.
pub(crate) const HTTP: &str = "HTTP";

/// The listener name for the certificates of `schema.registry.listener`.
const REGISTRY: &str = "REGISTRY";

/// Returns the TLS settings of `schema.registry.listener`. A client certificate authenticates a
/// user there, so the general `ssl.client.auth` applies only if a listener for clients accepts a
/// certificate alone.
pub(crate) fn of_registry(
    reader: &mut Reader<'_>,
    own: &HttpListener,
    listeners: &[Listener],
) -> Option<Tls> {
    let name = ListenerName::new(REGISTRY);
    if !own.is_secure {
        let prefix = name.key("ssl.");
        let has_keys = reader.layers().statics().iter().any(|(key, _)| key.starts_with(&prefix));
        if has_keys && own.address.is_some() {
            reader.report(Problem::error(
                "schema.registry.listener",
                format!("it has no TLS, although {prefix}* is set"),
                "Begin the address with https://",
            ));
        }
        return None;
    }
    let mut tls = reader.for_listener(&name, Tls::read);
    let has_ssl = |listener: &Listener| {
        !listener.for_controllers && listener.protocol == SecurityProtocol::Ssl
    };
    if !listeners.iter().any(has_ssl) && !reader.is_set(&name.key("ssl.client.auth")) {
        tls.ssl_client_auth = ClientAuth::None;
    }
    Some(tls)
}

pub(crate) fn tls(
    reader: &mut Reader<'_>,
    name: &ListenerName,
    protocol: SecurityProtocol,
) -> Option<Tls> {
    let mut tls = protocol.uses_tls().then(|| reader.for_listener(name, Tls::read))?;
    // Only a listener's own key asks clients with a login for a certificate too (KIP-684).
    if protocol.uses_sasl() && !reader.is_set(&name.key("ssl.client.auth")) {
        tls.ssl_client_auth = ClientAuth::None;
    }
    // The login determines the principal, so a certificate needs no rule that matches it.
    if protocol.uses_sasl() {
        tls.ssl_principal_mapping_rules = "DEFAULT".into();
    }
    Some(tls)
}

/// Returns the TLS settings for connections to controllers. They also apply to a node that has no
/// controller listener.
pub(crate) fn to_controllers(
    reader: &mut Reader<'_>,
    network: &Network,
    controller: &Controller,
) -> Option<Tls> {
    let name = ListenerName::new(controller.controller_listener_names.first()?);
    let protocol = network.listener_security_protocol_map.of(&name)?;
    tls(reader, &name, protocol)
}
