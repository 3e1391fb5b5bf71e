//! Kafka's other security keys, which Sapwood does not use.

use super::reasons::{NO_JAVA_CLASSES, NO_SASL};
use crate::check::{Check, between};
use crate::definition::{PER_BROKER, READ_ONLY, untyped_section};

untyped_section! {
    /// Sapwood does not use these keys.
    "Other security keys";

    no_effect {
        /// The Kerberos service name of the brokers. Sapwood's brokers use other mechanisms to
        /// authenticate to each other.
        "sasl.kerberos.service.name": String = null, Check::Any, PER_BROKER, NO_SASL;
        /// The path of the Kerberos command `kinit`.
        "sasl.kerberos.kinit.cmd": String = "/usr/bin/kinit", Check::Any, PER_BROKER, NO_SASL;
        /// The fraction of a Kerberos ticket's lifetime after which it is renewed.
        "sasl.kerberos.ticket.renew.window.factor": Double = "0.8", Check::Any, PER_BROKER, NO_SASL;
        /// The maximum random variation of a Kerberos ticket's renewal time, as a fraction.
        "sasl.kerberos.ticket.renew.jitter": Double = "0.05", Check::Any, PER_BROKER, NO_SASL;
        /// The minimum time between two Kerberos logins, in milliseconds.
        "sasl.kerberos.min.time.before.relogin": Long = "60000", Check::Any, PER_BROKER, NO_SASL;
        /// The timeout for connecting to an authentication provider, in milliseconds.
        "sasl.login.connect.timeout.ms": Int = null, Check::Any, READ_ONLY, NO_SASL;
        /// The maximum time that an authentication provider can take to respond, in milliseconds.
        "sasl.login.read.timeout.ms": Int = null, Check::Any, READ_ONLY, NO_SASL;
        /// The fraction of a credential's lifetime after which it is refreshed.
        "sasl.login.refresh.window.factor": Double = "0.8", Check::Any, PER_BROKER, NO_SASL;
        /// The maximum random variation of a credential's refresh time, as a fraction.
        "sasl.login.refresh.window.jitter": Double = "0.05", Check::Any, PER_BROKER, NO_SASL;
        /// The minimum time before a credential is refreshed, in seconds.
        "sasl.login.refresh.min.period.seconds": Short = "60", Check::Any, PER_BROKER, NO_SASL;
        /// The minimum time between the refresh of a credential and its expiration, in seconds.
        "sasl.login.refresh.buffer.seconds": Short = "300", Check::Any, PER_BROKER, NO_SASL;
        /// The initial time between two login attempts, in milliseconds.
        "sasl.login.retry.backoff.ms": Long = "100", Check::Any, READ_ONLY, NO_SASL;
        /// The maximum time between two login attempts, in milliseconds.
        "sasl.login.retry.backoff.max.ms": Long = "10000", Check::Any, READ_ONLY, NO_SASL;
        /// The initial time between two attempts to fetch the keys of an OAuth provider, in
        /// milliseconds.
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms": Long = "100", Check::Any, READ_ONLY, NO_SASL;
        /// The maximum time between two attempts to fetch the keys of an OAuth provider, in
        /// milliseconds.
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": Long = "10000", Check::Any, READ_ONLY, NO_SASL;
        /// The claim of an OAuth token that contains its scope.
        "sasl.oauthbearer.scope.claim.name": String = "scope", Check::Any, READ_ONLY, NO_SASL;
        /// If true, the client ID and secret are URL-encoded for the OAuth provider.
        "sasl.oauthbearer.header.urlencode": Boolean = "false", Check::Any, READ_ONLY, NO_SASL;
        /// The algorithm that signs assertions for an OAuth provider.
        "sasl.oauthbearer.assertion.algorithm": String = "RS256", Check::Any, READ_ONLY, NO_SASL;
        /// The audience in assertions for an OAuth provider.
        "sasl.oauthbearer.assertion.claim.aud": String = null, Check::Any, READ_ONLY, NO_SASL;
        /// The time after which an assertion for an OAuth provider expires, in seconds.
        "sasl.oauthbearer.assertion.claim.exp.seconds": Int = "300", between(0, 86_400), READ_ONLY, NO_SASL;
        /// The issuer in assertions for an OAuth provider.
        "sasl.oauthbearer.assertion.claim.iss": String = null, Check::Any, READ_ONLY, NO_SASL;
        /// If true, assertions for an OAuth provider have a unique ID.
        "sasl.oauthbearer.assertion.claim.jti.include": Boolean = "false", Check::Any, READ_ONLY, NO_SASL;
        /// The time by which the start of an assertion's validity (its `nbf` claim) is backdated,
        /// in seconds.
        "sasl.oauthbearer.assertion.claim.nbf.seconds": Int = "60", between(0, 3600), READ_ONLY, NO_SASL;
        /// The subject in assertions for an OAuth provider.
        "sasl.oauthbearer.assertion.claim.sub": String = null, Check::Any, READ_ONLY, NO_SASL;
        /// The passphrase of the private key that signs assertions.
        "sasl.oauthbearer.assertion.private.key.passphrase": Password = null, Check::Any, READ_ONLY, NO_SASL;
        /// A file with the static parts of assertions.
        "sasl.oauthbearer.assertion.template.file": String = null, Check::Any, READ_ONLY, NO_SASL;
    }
    refused {
        /// Classes that add security providers to the JVM.
        "security.providers": String = null, Check::Any, READ_ONLY, NO_JAVA_CLASSES;
        /// A file with a prepared assertion for an OAuth provider.
        "sasl.oauthbearer.assertion.file": String = null, Check::Any, READ_ONLY, NO_SASL;
        /// The file with the private key that signs assertions.
        "sasl.oauthbearer.assertion.private.key.file": String = null, Check::Any, READ_ONLY, NO_SASL;
        /// A plug-in for SASL clients.
        "sasl.client.callback.handler.class": Class = null, Check::Any, READ_ONLY, NO_SASL;
        /// A plug-in that refreshes SASL logins.
        "sasl.login.class": Class = null, Check::Any, READ_ONLY, NO_SASL;
    }
}
