//! Tests which credentials are accepted.

use std::time::Duration;

use config::{BrokerConfig, Sources, load};
use engine::machine::Now;
use engine::metadata::{Image, ScramCredentialRecord};
use protocol::ids::TimestampMs;
use protocol::sasl::User;
use protocol::sasl::scram::{Client, Message, to_base64};
use uuid::Uuid;

use super::*;

/// Returns the settings of a listener on which `ada` has a password.
fn auth() -> Arc<ListenerAuth> {
    let overrides = [
        "listeners=SASL_PLAINTEXT://:9092",
        "security.inter.broker.protocol=SASL_PLAINTEXT",
        "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
        "sasl.plain.stored.users.enable=true",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config=x.PlainLoginModule required username=\"ada\" password=\"hers\" user_ada=\"hers\";",
    ];
    let overrides = overrides.map(str::to_owned).to_vec();
    let (settings, _) = load(&Sources { overrides, ..Sources::default() })
        .into_settings()
        .expect("a valid configuration");
    let config: &BrokerConfig = settings.broker();
    let logins = config.cluster.listeners[0].logins.clone().expect("it has logins");
    Arc::new(ListenerAuth { logins, issuer: None })
}

fn pending() -> Login {
    Login::required(auth())
}

/// Returns the context for a login against these users.
fn context(image: &Image) -> LoginContext<'_> {
    LoginContext { image, token_key: None, unique: Uuid::nil(), now: Now::default() }
}

#[test]
fn plain_accepts_only_the_right_password() {
    let table: [(&[u8], bool); 9] = [
        (b"\0ada\0hers", true),
        (b"ada\0ada\0hers", true),
        (b"bob\0ada\0hers", false),
        (b"\0ada\0his", false),
        (b"\0ada\0hersx", false),
        (b"\0bob\0hers", false),
        (b"\0bob\0", false),
        (b"\0ada\0hers\0", false),
        (b"\xff\0ada\0hers", false),
    ];
    for (token, is_correct) in table {
        let mut login = pending();
        assert_eq!(login.choose("PLAIN", Framing::Requests), Ok(()));
        assert!(!login.is_accepted());
        let expected =
            if is_correct { Ok(Bytes::new()) } else { Err(ErrorCode::SaslAuthenticationFailed) };
        assert_eq!(login.evaluate(token, context(&Image::default())), expected, "{token:?}");
        assert_eq!(login.is_accepted(), is_correct, "{token:?}");
    }
}

/// Previously, every token moved the other tasks of its thread to another thread, so a flood of
/// tokens started hundreds of threads.
#[test]
fn only_a_login_that_hashes_a_password_is_slow() {
    assert!(!Login::NotRequired.is_slow(b"") && !pending().is_slow(b""));
    for (mechanism, token, is_slow) in [
        ("PLAIN", "\0ada\0hers", false),
        ("PLAIN", "\0ada\0his", true),
        ("PLAIN", "\0eve\0apple", true),
        ("SCRAM-SHA-256", "n,,n=eve,r=mine", false),
        ("SCRAM-SHA-256", "n,,n=id,r=mine,tokenauth=true", true),
    ] {
        let mut login = pending();
        assert_eq!(login.choose(mechanism, Framing::Requests), Ok(()));
        assert_eq!(login.is_slow(token.as_bytes()), is_slow, "{token:?}");
    }
}

#[test]
fn login_steps_out_of_order_are_rejected() {
    let mut login = pending();
    let no_users = Image::default();
    assert_eq!(
        login.evaluate(b"\0ada\0hers", context(&no_users)),
        Err(ErrorCode::IllegalSaslState)
    );
    let other = login.choose("SCRAM-SHA-512", Framing::Requests);
    assert_eq!(other, Err(ErrorCode::UnsupportedSaslMechanism));
    assert_eq!(login.choose("PLAIN", Framing::Bare), Ok(()));
    assert!(login.expects_bare_token());
    assert_eq!(login.choose("PLAIN", Framing::Bare), Err(ErrorCode::IllegalSaslState));
    assert_eq!(login.evaluate(b"\0ada\0hers", context(&no_users)), Ok(Bytes::new()));
    assert_eq!(
        login.evaluate(b"\0ada\0hers", context(&no_users)),
        Err(ErrorCode::IllegalSaslState)
    );
    assert!(login.is_accepted() && !login.expects_bare_token());
    assert_eq!(
        Login::NotRequired.choose("PLAIN", Framing::Requests),
        Err(ErrorCode::IllegalSaslState)
    );
}

/// Returns an image with the user `eve`, whose password is `apple`.
fn users() -> Image {
    let hash = ScramHash::Sha256;
    let iterations = NonZeroU32::new(4_096).expect("it is not 0");
    let keys = Keys::of(hash, &hash.salt("apple", b"salt", iterations));
    let credential = ScramCredential { salt: b"salt".to_vec(), iterations: 4_096, keys };
    let record = ScramCredentialRecord { user: "eve".into(), hash, credential: Some(credential) };
    Image::default().apply(&[record.into()])
}

/// Returns whether SCRAM succeeds with this password, including the client's check of the broker's
/// signature.
fn proves(user: &str, password: &str) -> bool {
    let mut login = pending();
    let users = users();
    assert_eq!(login.choose("SCRAM-SHA-256", Framing::Requests), Ok(()));
    let user = User { name: user.into(), password: password.into(), is_token: false };
    let mut client = Client::new(ScramHash::Sha256, &user, "nonce".into());
    let challenge =
        login.evaluate(client.first().as_bytes(), context(&users)).expect("a challenge");
    let proof = client.prove(&challenge).expect("it can be answered");
    match login.evaluate(proof.as_bytes(), context(&users)) {
        Ok(last) => client.check(&last).is_ok() && login.is_accepted(),
        Err(code) => code != ErrorCode::SaslAuthenticationFailed,
    }
}

#[test]
fn scram_accepts_only_the_right_password() {
    assert!(proves("eve", "apple"));
    assert!(!proves("eve", "pear"));
    assert!(!proves("adam", "apple"), "an unknown user gets a challenge too");
}

/// Returns whether `eve` can authenticate with the right password if her client echoes the nonce as
/// transformed by `nonce_for`.
fn repeats(nonce_for: impl Fn(&str) -> String) -> bool {
    let mut login = pending();
    let hash = ScramHash::Sha256;
    assert_eq!(login.choose("SCRAM-SHA-256", Framing::Requests), Ok(()));
    let challenge = login.evaluate(b"n,,n=eve,r=mine", context(&users())).expect("a challenge");
    let nonce = Message::parse(&challenge).and_then(|message| message.get('r'));
    let unproven = format!("c=biws,r={}", nonce_for(nonce.expect("a nonce")));
    let challenge = std::str::from_utf8(&challenge).expect("it is text");
    let auth_message = format!("n=eve,r=mine,{challenge},{unproven}");
    let sign = |key: &[u8], text: &str| {
        Keys { stored: Vec::new(), server: key.to_vec() }.signature(hash, text)
    };
    let salted = hash.salt("apple", b"salt", NonZeroU32::new(4_096).expect("it is not 0"));
    let signature = sign(&Keys::of(hash, &salted).stored, &auth_message);
    let key = sign(&salted, "Client Key");
    let proof: Vec<u8> = key.iter().zip(signature).map(|(one, other)| one ^ other).collect();
    let answer = format!("{unproven},p={}", to_base64(&proof));
    login.evaluate(answer.as_bytes(), context(&users())).is_ok()
}

/// Regression test: librdkafka 2.0.2 was rejected with the right password.
#[test]
fn a_client_that_repeats_its_nonce_twice_is_accepted() {
    assert!(repeats(str::to_owned));
    assert!(repeats(|nonce| format!("mine{nonce}")));
    assert!(!repeats(|_| "mine".into()), "it may be a replay of another login");
    assert!(!repeats(|nonce| format!("{nonce}mine")));
}

#[test]
fn plain_accepts_the_password_of_a_scram_user() {
    for (token, is_correct) in
        [("\0eve\0apple", true), ("\0eve\0pear", false), ("\0adam\0apple", false)]
    {
        let mut login = pending();
        assert_eq!(login.choose("PLAIN", Framing::Requests), Ok(()));
        assert_eq!(
            login.evaluate(token.as_bytes(), context(&users())).is_ok(),
            is_correct,
            "{token:?}"
        );
    }
}

#[test]
fn invalid_scram_messages_are_rejected() {
    for token in
        ["", "n,,", "n,,n=eve", "p=tls-unique,,n=eve,r=x", "n,a=ada,n=eve,r=x", "\0eve\0apple"]
    {
        let mut login = pending();
        assert_eq!(login.choose("SCRAM-SHA-256", Framing::Requests), Ok(()));
        let answer = login.evaluate(token.as_bytes(), context(&users()));
        assert_eq!(answer, Err(ErrorCode::SaslAuthenticationFailed), "{token:?}");
    }
}

#[test]
fn a_session_ends_with_its_token_although_no_maximum_is_configured() {
    let start = Now::default();
    let minute = Duration::from_secs(60);
    let until = TimestampMs(start.wall.get() + 60_000);
    let session = |source| Session::new(&auth(), "ada", Mechanism::Plain, source, start);
    for source in [Credential::Token(until), Credential::Delegation("id".into(), until)] {
        let session = session(source);
        assert_eq!(session.time_left(start.instant), Some(minute));
        let over = session.why_invalid(&Image::default(), start.instant.after(minute));
        assert_eq!(over, Some("the client has not reauthenticated in time"));
    }
    assert_eq!(session(Credential::Configuration).time_left(start.instant), None);
}
