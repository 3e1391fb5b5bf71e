//! A provider of OAuth tokens for one test. It publishes its keys, and gives a token to every
//! client that asks.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::thread;

use anyhow::{Context, Result};
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use jsonwebtoken::jwk::{Jwk, JwkSet};
use jsonwebtoken::{Algorithm, EncodingKey, Header, encode, get_current_timestamp};
use serde_json::json;

/// A running provider, identified by its address.
#[derive(Debug)]
pub struct Provider(SocketAddr);

/// The audience of the tokens.
pub const AUDIENCE: &str = "logs";

impl Provider {
    /// Starts a provider that gives out tokens for this user, valid for this many seconds.
    pub fn start(user: &str, seconds: u64) -> Result<Self> {
        let pair = EcdsaKeyPair::generate_pkcs8(
            &ECDSA_P256_SHA256_FIXED_SIGNING,
            &aws_lc_rs::rand::SystemRandom::new(),
        )?;
        let key = EncodingKey::from_ec_der(pair.as_ref());
        let keys = JwkSet { keys: vec![Jwk::from_encoding_key(&key, Algorithm::ES256)?] };
        let keys = serde_json::to_string(&keys)?;
        let listener = TcpListener::bind("127.0.0.1:0").context("a port for the provider")?;
        let address = listener.local_addr()?;
        let user = user.to_owned();
        #[expect(clippy::disallowed_methods, reason = "a server for real processes")]
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let respond = |path: &str| match path {
                    "/keys" => keys.clone(),
                    _ => json!({
                        "access_token": token(&key, &user, seconds),
                        "token_type": "Bearer",
                        "expires_in": seconds,
                    })
                    .to_string(),
                };
                // Ignore errors: a client may close the connection early.
                let _ = serve(stream, respond);
            }
        });
        Ok(Self(address))
    }

    /// The URL of its keys.
    pub fn keys(&self) -> String {
        format!("http://{}/keys", self.0)
    }

    /// The URL of its token endpoint.
    pub fn tokens(&self) -> String {
        format!("http://{}/tokens", self.0)
    }
}

fn token(key: &EncodingKey, user: &str, seconds: u64) -> String {
    let now = get_current_timestamp();
    let claims = json!({
        "sub": user, "aud": AUDIENCE, "iss": "us", "scope": "all", "iat": now, "exp": now + seconds,
    });
    encode(&Header::new(Algorithm::ES256), &claims, key).expect("sign the token")
}

fn serve(mut stream: TcpStream, respond: impl Fn(&str) -> String) -> std::io::Result<()> {
    let mut reader = BufReader::new(stream.try_clone()?);
    let mut first = String::new();
    let mut length = 0;
    reader.read_line(&mut first)?;
    loop {
        let mut line = String::new();
        reader.read_line(&mut line)?;
        match line.trim_end().split_once(": ") {
            None => break,
            Some((name, value)) if name.eq_ignore_ascii_case("content-length") => {
                length = value.parse().unwrap_or(0);
            }
            Some(_) => {}
        }
    }
    std::io::copy(&mut reader.take(length), &mut std::io::sink())?;
    let body = respond(first.split(' ').nth(1).unwrap_or_default());
    let length = body.len();
    write!(
        stream,
        "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}"
    )
}
