//! SASL, on listeners that require authentication.

use crate::check::Check;
use crate::definition::{PER_BROKER, READ_ONLY, section};
use crate::value::{Ms, Secret};

section! {
    /// On listeners with the protocol `SASL_SSL` or `SASL_PLAINTEXT`, clients must authenticate.
    /// Users for `SCRAM-SHA-256` and `SCRAM-SHA-512` are created with `sapwood user create`, and
    /// can use `PLAIN` with `sasl.plain.stored.users.enable`. Users for `PLAIN` are set in the
    /// configuration, as in Kafka:
    /// `listener.name.<name>.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="broker" password="…" user_broker="…" user_ada="…";`,
    /// with the listener's name in lower case. `username` and `password` are the credentials that
    /// this broker presents to other brokers. [Security](../operating/security.md#logins) has an
    /// example.
    Sasl, "SASL authentication";

    /// The enabled mechanisms: `PLAIN`, `SCRAM-SHA-256`, `SCRAM-SHA-512`, `OAUTHBEARER`, and, in
    /// builds with Kerberos, `GSSAPI`, which is Kafka's default.
    sasl_enabled_mechanisms: Vec<String> = "sasl.enabled.mechanisms", "GSSAPI", Check::Any, READ_ONLY;
    /// The time after which clients must reauthenticate, in milliseconds; 0 for no limit. Clients
    /// that support KIP-368 do so automatically; others are disconnected. A session that uses a
    /// token never outlasts that token. `<mechanism>.connections.max.reauth.ms` applies to one
    /// mechanism.
    connections_max_reauth: Ms<i64> = "connections.max.reauth.ms", "0", Check::Any, READ_ONLY;
    /// Users and passwords, in the format of Java's login modules. It is set for a listener and a
    /// mechanism: `listener.name.<name>.<mechanism>.sasl.jaas.config`.
    sasl_jaas_config: Option<Secret> = "sasl.jaas.config", null, Check::Any, READ_ONLY;
    /// The rules that map Kerberos principals to user names. The first rule that matches is used.
    /// `DEFAULT` takes the first part of the principal, if its realm is the broker's own.
    sasl_kerberos_principal_to_local_rules: Vec<String> = "sasl.kerberos.principal.to.local.rules", "DEFAULT", Check::Any, READ_ONLY;
    /// The mechanism for connections between brokers. `GSSAPI` is not supported for these
    /// connections: if it is set, the first enabled mechanism that has a `username` is used
    /// instead.
    sasl_mechanism_inter_broker_protocol: String = "sasl.mechanism.inter.broker.protocol", "GSSAPI", Check::Any, PER_BROKER;
    /// If true, `PLAIN` also accepts the users that are stored in the cluster for SCRAM. It never
    /// does on a controller listener. The default is true only for a listener without any JAAS
    /// configuration for `PLAIN`, with which Kafka would not start. Sapwood-specific.
    sasl_plain_stored_users_enable: Option<bool> = "sasl.plain.stored.users.enable", null, Check::Any, READ_ONLY;
    /// The mechanism for connections to controllers, if their listener uses SASL. Only `PLAIN` with
    /// users from the configuration is supported, because controllers connect to each other before
    /// the cluster has stored any users.
    sasl_mechanism_controller_protocol: String = "sasl.mechanism.controller.protocol", "GSSAPI", Check::Any, READ_ONLY;
}
