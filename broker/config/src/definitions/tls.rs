//! TLS, on listeners that use it.

use crate::check::Check;
use crate::definition::{PER_BROKER, READ_ONLY, section};
use crate::value::Kind;
use crate::value::{Secret, Value, choice};
use std::fmt;

use super::reasons::{FORMAT_DETECTED, NEWEST_TLS_VERSION, NO_JAVA_CLASSES, NO_JVM};

/// The formats of stores that Sapwood reads.
const FORMATS: &[&str] = &["JKS", "PKCS12", "PEM"];
/// The JVM's own key and trust managers. Others come from plug-ins, which may enforce more.
const MANAGERS: &[&str] = &["PKIX", "SunPKIX", "SunX509", "NewSunX509", "X509", "X.509"];

choice! {
    /// The TLS client authentication mode (`ssl.client.auth`).
    ClientAuth {
        /// Clients must have a valid certificate.
        Required = "required",
        /// Clients may have a certificate. If they do, it must be valid.
        Requested = "requested",
        /// Clients are not asked for a certificate.
        None = "none",
    }
}

section! {
    /// On listeners with the protocol `SSL` or `SASL_SSL`, the node presents the certificate in its
    /// keystore, and trusts the certificates in its truststore. Both are files in PEM, PKCS12 or
    /// JKS format, or PEM text in the configuration. Changed files are reloaded for new
    /// connections. Each key applies to all listeners; `listener.name.<name>.<key>`, with the name
    /// in lower case, applies to one. Brokers and controllers use the same keys to connect to each
    /// other over such a listener. [Security](../operating/security.md) has an example.
    Tls, "TLS";

    /// The file with this node's private key and certificate chain: PEM, PKCS12 or JKS.
    ssl_keystore_location: Option<String> = "ssl.keystore.location", null, Check::Any, READ_ONLY;
    /// The password of the keystore, if it is a JKS or PKCS12 file.
    ssl_keystore_password: Option<Secret> = "ssl.keystore.password", null, Check::Any, READ_ONLY;
    /// This node's certificate chain as PEM text, instead of a file.
    ssl_keystore_certificate_chain: Option<Secret> = "ssl.keystore.certificate.chain", null, Check::Any, READ_ONLY;
    /// This node's private key as PEM text, instead of a file.
    ssl_keystore_key: Option<Secret> = "ssl.keystore.key", null, Check::Any, READ_ONLY;
    /// The PEM file with this node's private key, if `ssl.keystore.location` has only the
    /// certificate chain, as in a TLS Secret of Kubernetes. Sapwood-specific.
    ssl_key_location: Option<String> = "ssl.key.location", null, Check::Any, READ_ONLY;
    /// The password of the private key, if the key has its own password.
    ssl_key_password: Option<Secret> = "ssl.key.password", null, Check::Any, READ_ONLY;
    /// The file with the trusted CA certificates: PEM, PKCS12 or JKS. If it is not set, the CA
    /// certificates of the system are trusted.
    ssl_truststore_location: Option<String> = "ssl.truststore.location", null, Check::Any, READ_ONLY;
    /// The password of the truststore, if it is a JKS or PKCS12 file.
    ssl_truststore_password: Option<Secret> = "ssl.truststore.password", null, Check::Any, READ_ONLY;
    /// The trusted CA certificates as PEM text, instead of a file.
    ssl_truststore_certificates: Option<Secret> = "ssl.truststore.certificates", null, Check::Any, READ_ONLY;
    /// The client authentication mode. `required`: clients must present a certificate signed by a
    /// trusted CA. `requested`: they can present one. `none`: they are not asked for one. On a
    /// `SASL_SSL` listener, only `listener.name.<name>.ssl.client.auth` applies, as in Kafka.
    ssl_client_auth: ClientAuth = "ssl.client.auth", "none", Check::OneOf(&["required", "requested", "none"]), READ_ONLY;
    /// The rules that map the distinguished name of a client certificate to a user name, such as
    /// `RULE:^CN=(.*?),.*$/$1/L,DEFAULT`, as in Kafka (KIP-371).
    ssl_principal_mapping_rules: String = "ssl.principal.mapping.rules", "DEFAULT", Check::Any, READ_ONLY;
    /// The enabled TLS versions; empty for both. Versions before TLS 1.2 are insecure, and stay
    /// disabled even if they are listed, as in Java.
    ssl_enabled_protocols: Vec<String> = "ssl.enabled.protocols", "TLSv1.2,TLSv1.3", Check::Including(&["TLSv1.2", "TLSv1.3"]), READ_ONLY;
    /// The enabled cipher suites, by their IANA names. If the list is empty, all supported ones are
    /// enabled; each of them is secure.
    ssl_cipher_suites: Vec<String> = "ssl.cipher.suites", "", Check::Any, READ_ONLY;
    /// The method for verifying another broker's host name. With `https`, the certificate must
    /// match the host name that is used to connect. If the value is empty, any trusted certificate
    /// is accepted.
    ssl_endpoint_identification_algorithm: String = "ssl.endpoint.identification.algorithm", "https", Check::AnyCase(&["https"]), READ_ONLY;

    no_effect {
        /// The newest TLS version that is used.
        "ssl.protocol": String = "TLSv1.3", Check::Any, PER_BROKER, NEWEST_TLS_VERSION;
        /// The file format of the keystore.
        "ssl.keystore.type": String = "JKS", Check::AnyCase(FORMATS), PER_BROKER, FORMAT_DETECTED;
        /// The file format of the truststore.
        "ssl.truststore.type": String = "JKS", Check::AnyCase(FORMATS), PER_BROKER, FORMAT_DETECTED;
        /// The algorithm of the JVM's key manager.
        "ssl.keymanager.algorithm": String = "SunX509", Check::AnyCase(MANAGERS), PER_BROKER, NO_JVM;
        /// The algorithm of the JVM's trust manager.
        "ssl.trustmanager.algorithm": String = "PKIX", Check::AnyCase(MANAGERS), PER_BROKER, NO_JVM;
        /// The JVM's security provider for TLS.
        "ssl.provider": String = null, Check::AnyCase(&["SunJSSE"]), PER_BROKER, NO_JVM;
        /// The JVM's random number generator for TLS.
        "ssl.secure.random.implementation": String = null, Check::Any, PER_BROKER, NO_JVM;
        /// If true, a certificate can be replaced by one with another distinguished name.
        "ssl.allow.dn.changes": Boolean = "false", Check::Any, READ_ONLY, "a new certificate may always have other names";
        /// If true, a certificate can be replaced by one with other subject alternative names.
        "ssl.allow.san.changes": Boolean = "false", Check::Any, READ_ONLY, "a new certificate may always have other names";
    }
    refused {
        /// A plug-in that determines the user of a connection.
        "principal.builder.class": Class = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", Check::Any, READ_ONLY, NO_JAVA_CLASSES;
        /// A plug-in that implements TLS.
        "ssl.engine.factory.class": Class = null, Check::Any, READ_ONLY, NO_JAVA_CLASSES;
    }
}

impl Tls {
    /// Returns whether a certificate is configured.
    pub fn has_certificate(&self) -> bool {
        let file = self.ssl_keystore_location.as_ref();
        file.is_some_and(|path| !path.is_empty()) || self.ssl_keystore_certificate_chain.is_some()
    }
}
