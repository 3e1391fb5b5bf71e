//! Tests which tokens are accepted.

use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use config::{BrokerConfig, Sources, load};
use jsonwebtoken::{EncodingKey, Header, encode, get_current_timestamp};
use serde_json::json;

use super::*;

/// Creates a signing key, and the key set that publishes it under this id.
fn key(id: &str) -> (EncodingKey, JwkSet) {
    let pair = EcdsaKeyPair::generate_pkcs8(
        &ECDSA_P256_SHA256_FIXED_SIGNING,
        &aws_lc_rs::rand::SystemRandom::new(),
    );
    let key = EncodingKey::from_ec_der(pair.expect("a key").as_ref());
    let mut published =
        Jwk::from_encoding_key(&key, Algorithm::ES256).expect("it has a public key");
    published.common.key_id = Some(id.into());
    (key, JwkSet { keys: vec![published] })
}

fn options() -> Oauth {
    let overrides = [
        "listeners=PLAINTEXT://:9092,SASL_PLAINTEXT://:9093",
        "sasl.enabled.mechanisms=OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url=file:///keys.json",
        "sasl.oauthbearer.expected.audience=logs",
        "sasl.oauthbearer.expected.issuer=us",
    ];
    let overrides = overrides.map(str::to_owned).to_vec();
    let loaded = load(&Sources { overrides, ..Sources::default() }).into_settings();
    let (settings, _) = loaded.expect("a valid configuration");
    let config: &BrokerConfig = settings.broker();
    let logins = config.cluster.listeners[1].logins.clone().expect("it has logins");
    logins.oauth.expect("OAUTHBEARER is enabled")
}

#[test]
fn a_token_needs_the_right_signature_audience_issuer_and_time() {
    let (signing, published) = key("one");
    let issuer = Issuer::new(options(), published);
    let now = get_current_timestamp();
    let token = |signing: &EncodingKey, id: &str, change: (&str, Value)| {
        let mut claims = json!({ "sub": "ada", "aud": ["logs"], "iss": "us", "exp": now + 60 });
        claims[change.0] = change.1;
        let header = Header { kid: Some(id.into()), ..Header::new(Algorithm::ES256) };
        encode(&header, &claims, signing).expect("it can be signed")
    };
    let same = || ("x", Value::Null);
    let until = TimestampMs((now as i64 + 60) * 1000);
    let ada = Ok(Bearer { user: "ada".into(), until });
    assert_eq!(issuer.check(&token(&signing, "one", same())), ada);
    for wrong in [
        ("sub", Value::Null),
        ("aud", json!("others")),
        ("aud", Value::Null),
        ("iss", json!("others")),
        ("iss", Value::Null),
        ("exp", json!(now - 60)),
        ("exp", Value::Null),
        ("nbf", json!(now + 60)),
    ] {
        assert!(issuer.check(&token(&signing, "one", wrong.clone())).is_err(), "{wrong:?}");
    }
    let (other, others) = key("two");
    assert!(issuer.check(&token(&other, "one", same())).is_err(), "signed with another key");
    assert!(!issuer.take_refresh_request());
    let rotated = token(&other, "two", same());
    assert!(issuer.check(&rotated).is_err());
    assert!(issuer.take_refresh_request(), "the keys must be reloaded");
    assert!(issuer.renew(others));
    assert_eq!(issuer.check(&rotated), ada);
}

#[test]
fn a_key_that_is_published_for_another_purpose_verifies_no_token() {
    let (signing, published) = key("one");
    let claims = json!({ "sub": "ada", "aud": "logs", "iss": "us", "exp": u32::MAX });
    let token = encode(&Header::new(Algorithm::ES256), &claims, &signing).expect("a token");
    for (field, value, is_accepted) in [
        ("use", json!("sig"), true),
        ("use", json!("enc"), false),
        ("key_ops", json!(["sign", "verify"]), true),
        ("key_ops", json!(["encrypt"]), false),
    ] {
        let mut keys = json!(published);
        keys["keys"][0][field] = value.clone();
        let issuer = Issuer::new(options(), serde_json::from_value(keys).expect("a key set"));
        assert_eq!(issuer.check(&token).is_ok(), is_accepted, "{field}: {value}");
    }
}

#[test]
fn unsigned_and_hmac_signed_tokens_are_rejected() {
    let issuer = Issuer::new(options(), key("one").1);
    let claims = json!({ "sub": "ada", "aud": "logs", "iss": "us", "exp": u32::MAX });
    let shared = EncodingKey::from_secret(b"public").expect("a key");
    let by_hmac = encode(&Header::new(Algorithm::HS256), &claims, &shared).expect("a token");
    let unsigned = "eyJhbGciOiJub25lIn0.eyJzdWIiOiJhZGEifQ.";
    for token in [by_hmac.as_str(), unsigned, "", "a.b", "a.b.c"] {
        assert!(issuer.check(token).is_err(), "{token}");
    }
}
