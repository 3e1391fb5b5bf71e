//! SaslHandshake (key 17): selects the SASL mechanism for a login.
//!
//! A client that uses SASL on a listener without SASL gets the same error as from Kafka's plaintext
//! listeners. Clients show that error, whereas a closed connection would look like a firewall
//! problem.

use protocol::messages::{SaslHandshakeRequest, SaslHandshakeResponse};

use crate::access::auth::Framing;
use crate::api::prelude::*;

impl Api for SaslHandshakeRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=1;
    const ON_CONTROLLERS: bool = true;
    const BEFORE_AUTHENTICATION: bool = true;

    shape!(error_code);
    needs!(nothing);

    fn handle(call: Call<'_>, request: Self) -> Stage<SaslHandshakeResponse> {
        let framing = if call.version() == 0 { Framing::Bare } else { Framing::Requests };
        let mechanisms = call.peer.login.mechanisms().iter();
        let mechanisms =
            mechanisms.map(|mechanism| StrBytes::from_static_str(mechanism.name())).collect();
        let chosen = call.peer.login.choose(&request.mechanism, framing);
        let code = chosen.err().unwrap_or(ErrorCode::None);
        if code == ErrorCode::UnsupportedSaslMechanism {
            let reason = "its SASL mechanism is not enabled";
            call.peer.record_refused_login(call.broker, call.client_id(), code, reason);
        }
        let mechanisms = if code == ErrorCode::IllegalSaslState { Vec::new() } else { mechanisms };
        let response = SaslHandshakeResponse::default().with_error_code(code.code());
        Stage::Ready(response.with_mechanisms(mechanisms))
    }
}
