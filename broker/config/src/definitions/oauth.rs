//! OAuth, on listeners that accept tokens.

use crate::check::Check;
use crate::definition::{READ_ONLY, section};
use crate::value::{Ms, Secret};

use super::reasons::{BUILT_IN_LOGIN, BUILT_IN_VALIDATOR};

/// The current and former names of Kafka's own classes that check credentials. Sapwood has the same
/// checks built in.
const VALIDATORS: &[&str] = &[
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
    "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
    "org.apache.kafka.common.security.plain.internals.PlainServerCallbackHandler",
    "org.apache.kafka.common.security.scram.internals.ScramServerCallbackHandler",
];
/// Kafka's own classes that validate tokens.
const TOKEN_VALIDATORS: &[&str] = &[
    "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
    "org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator",
];
/// Kafka's own classes that log in with a token.
const LOGIN_HANDLERS: &[&str] = &[
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
    "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerLoginCallbackHandler",
];
/// Kafka's own classes that fetch tokens as Sapwood does.
const RETRIEVERS: &[&str] = &[
    "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever",
    "org.apache.kafka.common.security.oauthbearer.ClientCredentialsJwtRetriever",
    "org.apache.kafka.common.security.oauthbearer.FileJwtRetriever",
];

section! {
    /// With the mechanism `OAUTHBEARER`, clients authenticate with tokens that a provider has
    /// signed with a known key (RFC 7628). The expected audience and issuer must be set, as in
    /// Kafka 4.4; otherwise, tokens that were issued for other services would be accepted.
    /// [Security](../operating/security.md#tokens-of-a-provider) has an example.
    Oauth, "OAuth";

    /// The URL of the provider's keys, a JWK set (RFC 7517): `https://…`, or `file://…` for a file
    /// that another program keeps up to date.
    sasl_oauthbearer_jwks_endpoint_url: Option<String> = "sasl.oauthbearer.jwks.endpoint.url", null, Check::NotEmpty, READ_ONLY;
    /// The interval at which the provider's keys are refreshed, in milliseconds. A token signed
    /// with an unknown key also causes a refresh.
    sasl_oauthbearer_jwks_endpoint_refresh: Ms<i64> = "sasl.oauthbearer.jwks.endpoint.refresh.ms", "3600000", Check::Any, READ_ONLY;
    /// The accepted audiences. A token must name one of them.
    sasl_oauthbearer_expected_audience: Vec<String> = "sasl.oauthbearer.expected.audience", "", Check::Any, READ_ONLY;
    /// The issuer that a token must name.
    sasl_oauthbearer_expected_issuer: Option<String> = "sasl.oauthbearer.expected.issuer", null, Check::Any, READ_ONLY;
    /// If true, tokens for any audience are accepted when no expected audience is set.
    sasl_oauthbearer_allow_unverified_audience: bool = "sasl.oauthbearer.allow.unverified.audience", "false", Check::Any, READ_ONLY;
    /// If true, tokens from any issuer are accepted when no expected issuer is set. They must still
    /// be signed with a known key.
    sasl_oauthbearer_allow_unverified_issuer: bool = "sasl.oauthbearer.allow.unverified.issuer", "false", Check::Any, READ_ONLY;
    /// The maximum difference between the clocks of the provider and the broker, in seconds.
    sasl_oauthbearer_clock_skew_seconds: i32 = "sasl.oauthbearer.clock.skew.seconds", "30", Check::Any, READ_ONLY;
    /// The claim that contains the user name.
    sasl_oauthbearer_sub_claim_name: String = "sasl.oauthbearer.sub.claim.name", "sub", Check::NotEmpty, READ_ONLY;
    /// The URL from which this broker gets the tokens that it presents to other brokers:
    /// `https://…`, or `file://…` for a file that another program keeps up to date.
    sasl_oauthbearer_token_endpoint_url: Option<String> = "sasl.oauthbearer.token.endpoint.url", null, Check::NotEmpty, READ_ONLY;
    /// The client ID of this broker at the provider.
    sasl_oauthbearer_client_credentials_client_id: Option<String> = "sasl.oauthbearer.client.credentials.client.id", null, Check::Any, READ_ONLY;
    /// The client secret of this broker at the provider.
    sasl_oauthbearer_client_credentials_client_secret: Option<Secret> = "sasl.oauthbearer.client.credentials.client.secret", null, Check::Any, READ_ONLY;
    /// The scope that this broker requests for its own tokens.
    sasl_oauthbearer_scope: Option<String> = "sasl.oauthbearer.scope", null, Check::Any, READ_ONLY;

    no_effect {
        /// The class that validates credentials. Kafka configurations set it to the class that
        /// validates tokens with a provider's keys.
        "sasl.server.callback.handler.class": Class = null, Check::OneOf(VALIDATORS), READ_ONLY, BUILT_IN_VALIDATOR;
        /// A plug-in for SASL logins.
        "sasl.login.callback.handler.class": Class = null, Check::AnyCase(LOGIN_HANDLERS), READ_ONLY, BUILT_IN_LOGIN;
        /// A plug-in that fetches OAuth tokens.
        "sasl.oauthbearer.jwt.retriever.class": Class = "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever", Check::AnyCase(RETRIEVERS), READ_ONLY, BUILT_IN_LOGIN;
        /// A plug-in that validates OAuth tokens.
        "sasl.oauthbearer.jwt.validator.class": Class = "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator", Check::AnyCase(TOKEN_VALIDATORS), READ_ONLY, BUILT_IN_VALIDATOR;
    }
}
