//! The TLS settings of listeners. Keys for a single listener take precedence over the keys for all listeners.

use super::listener::Listener;
use super::listeners::{ListenerName, SecurityProtocol};
use super::problem::Problem;
use super::reader::Reader;
use super::rows::{ClientAuth, Controller, Network, Tls};

/// Rejects settings for listeners that do not exist, and `ssl.client.auth=required` if no listener uses TLS.
pub(super) fn check(
    reader: &mut Reader<'_>,
    for_controllers: &[ListenerName],
    listeners: &[Listener],
) {
    let exists = |name: &ListenerName| {
        for_controllers.contains(name)
            || listeners.iter().any(|listener| listener.name == *name)
            || *name == ListenerName::new(HTTP)
    };
    for key in reader.layers().statics().keys() {
        let named = key.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.'));
        let name = named.map(|(name, _)| ListenerName::new(name));
        if let Some(name) = name.filter(|name| !exists(name)) {
            reader.report(Problem::error(
                key.as_str(),
                format!("there is no listener {name}"),
                "Use the name of a listener, in lower case",
            ));
        }
    }
    let required = reader.read::<ClientAuth>("ssl.client.auth");
    if required == ClientAuth::Required && listeners.iter().all(|listener| listener.tls.is_none()) {
        reader.report(Problem::error(
            "ssl.client.auth=required",
            "no listener uses TLS, so clients would not be asked for a certificate",
            "Use SSL for a listener, or remove it",
        ));
    }
}

/// Rejects controller listeners that other machines can use without a certificate. With an authorizer, all their peers
/// would be `User:ANONYMOUS`, so granting the nodes the permission that they need would grant it to everyone.
pub(super) fn check_controllers(reader: &mut Reader<'_>, listeners: &[Listener]) {
    for listener in listeners.iter().filter(|one| one.for_controllers) {
        if listener.facts(true).warning().is_some() {
            let Listener { name, bind, .. } = listener;
            let key = format!("listener.name.{}.ssl.client.auth", name.as_str().to_lowercase());
            reader.report(Problem::error(
                format!("listeners={name}://{bind}"),
                "authorizer.class.name is set, but this controller listener does not authenticate its peers",
                format!("Map {name} to SSL and set {key}=required. A single node can bind it to localhost instead"),
            ));
        }
    }
}

/// The listener name for the certificates of `http.listener`.
pub(super) const HTTP: &str = "HTTP";

pub(super) fn tls(
    reader: &mut Reader<'_>,
    name: &ListenerName,
    protocol: SecurityProtocol,
) -> Option<Tls> {
    let has_protocol = matches!(protocol, SecurityProtocol::Ssl | SecurityProtocol::SaslSsl);
    has_protocol.then(|| reader.for_listener(name, Tls::read))
}

/// Returns the TLS settings for connections to controllers. They also apply to a node that has no controller listener.
pub(super) fn to_controllers(
    reader: &mut Reader<'_>,
    network: &Network,
    controller: &Controller,
) -> Option<Tls> {
    let name = ListenerName::new(controller.controller_listener_names.first()?);
    let protocol = network.listener_security_protocol_map.of(&name)?;
    tls(reader, &name, protocol)
}
