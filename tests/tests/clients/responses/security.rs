//! The requests about logins, users, ACLs, quotas and delegation tokens.

use bytes::Bytes;
use protocol::ApiKey;
use protocol::messages::*;
use sapwood_tests::raw_client::RawClient;

use super::session::{Session, text, when};

const ANY: i8 = 1;
const TOPIC: i8 = 2;
const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;
const READ: i8 = 3;
const ALLOW: i8 = 3;
const HOUR_MS: i64 = 3_600_000;

pub(crate) fn all(session: &mut Session) {
    acls(session);
    quotas(session);
    users(session);
    logins(session);
    session.client = RawClient::log_in(session.sasl_address(), "ada", "secret");
    tokens(session);
    session.client = RawClient::connect(session.properties.address());
    session.every("without a login", |_| CreateDelegationTokenRequest::default());
    session.every("without a login", |_| DescribeDelegationTokenRequest::default());
}

fn acl(name: &str, resource_pattern_type: i8) -> CreateAclsRequest {
    let one = new!(create_acls_request::AclCreation {
        resource_type: TOPIC,
        resource_name: text(name),
        resource_pattern_type,
        principal: text("User:bob"),
        host: text("*"),
        operation: READ,
        permission_type: ALLOW,
    });
    new!(CreateAclsRequest { creations: vec![one] })
}

/// Version 0 predates prefixed patterns (KIP-290), so its filters must not match them.
fn acls(session: &mut Session) {
    let pattern = |version| if version == 0 { LITERAL } else { ANY };
    session.every("", |_| acl("logs", LITERAL));
    session.every("no name", |_| acl("", LITERAL));
    session.prepare(1, &acl("log", PREFIXED));
    session.settle();
    session.every("", |version| {
        new!(DescribeAclsRequest {
            resource_type_filter: ANY,
            resource_name_filter: None,
            pattern_type_filter: pattern(version),
            principal_filter: None,
            host_filter: None,
            operation: ANY,
            permission_type: ANY,
        })
    });
    for version in session.versions(ApiKey::DeleteAcls) {
        session.prepare(1, &acl("old", if version == 0 { LITERAL } else { PREFIXED }));
        let filter = new!(delete_acls_request::DeleteAclsFilter {
            resource_type_filter: ANY,
            resource_name_filter: Some(text("old")),
            pattern_type_filter: pattern(version),
            principal_filter: None,
            host_filter: None,
            operation: ANY,
            permission_type: ANY,
        });
        let delete = new!(DeleteAclsRequest { filters: vec![filter] });
        session.check("", version, &delete);
        session.check("no match", version, &delete);
    }
}

fn quotas(session: &mut Session) {
    for (case, key) in [("", "consumer_byte_rate"), ("unknown key", "unknown")] {
        session.every(case, |_| {
            use alter_client_quotas_request::{EntityData, EntryData, OpData};
            let entity = vec![new!(EntityData { entity_type: text("user"), entity_name: None })];
            let ops = vec![new!(OpData { key: text(key), value: 1e9 })];
            new!(AlterClientQuotasRequest { entries: vec![new!(EntryData { entity, ops })] })
        });
    }
    session.settle();
    for (case, kind) in [("", "user"), ("no match", "ip"), ("unknown type", "unknown")] {
        session.every(case, |_| {
            use describe_client_quotas_request::ComponentData;
            let default =
                new!(ComponentData { entity_type: text(kind), match_type: 1, _match: None });
            new!(DescribeClientQuotasRequest { components: vec![default] })
        });
    }
}

fn users(session: &mut Session) {
    for (case, iterations) in [("", 4096), ("few iterations", 1)] {
        let user = new!(alter_user_scram_credentials_request::ScramCredentialUpsertion {
            name: text("bob"),
            mechanism: 1,
            iterations,
            salt: Bytes::from_static(b"salt"),
            salted_password: Bytes::from_static(&[7; 32]),
        });
        session.every(case, |_| {
            new!(AlterUserScramCredentialsRequest { upsertions: vec![user.clone()] })
        });
    }
    session.settle();
    session.every("", |_| new!(DescribeUserScramCredentialsRequest { users: None }));
    session.every("unknown user", |_| {
        let user = new!(describe_user_scram_credentials_request::UserName { name: text("eve") });
        new!(DescribeUserScramCredentialsRequest { users: Some(vec![user]) })
    });
}

fn logins(session: &mut Session) {
    let handshake = |mechanism| new!(SaslHandshakeRequest { mechanism: text(mechanism) });
    for version in session.versions(ApiKey::SaslHandshake) {
        for (case, mechanism) in [("", "PLAIN"), ("unknown mechanism", "UNKNOWN")] {
            session.client = RawClient::connect(session.sasl_address());
            let mut response = session.client.call(version, &handshake(mechanism));
            response.mechanisms.sort();
            session.record(ApiKey::SaslHandshake, case, version, &response);
        }
    }
    for version in session.versions(ApiKey::SaslAuthenticate) {
        for (case, token) in [("", "\0ada\0secret"), ("wrong password", "\0ada\0wrong")] {
            session.client = RawClient::connect(session.sasl_address());
            session.prepare(1, &handshake("PLAIN"));
            session.check(
                case,
                version,
                &new!(SaslAuthenticateRequest { auth_bytes: token.into() }),
            );
        }
    }
}

fn tokens(session: &mut Session) {
    let principal_type = text("User");
    let principal_name = text("bob");
    let bob =
        new!(create_delegation_token_request::CreatableRenewers { principal_type, principal_name });
    let create = |version| {
        // Versions before 3 lack the owner, and their codec insists on the default.
        let blank = when(version < 3, Some(text("")));
        new!(CreateDelegationTokenRequest {
            owner_principal_type: blank.clone(),
            owner_principal_name: blank,
            renewers: vec![bob.clone()],
            max_lifetime_ms: -1,
        })
    };
    let hmac = session.prepare(2, &create(2)).hmac;
    session.settle();
    session.every("", |_| new!(DescribeDelegationTokenRequest { owners: None }));
    session
        .every("no owners", |_| new!(DescribeDelegationTokenRequest { owners: Some(Vec::new()) }));
    for (case, hmac) in [("", hmac), ("unknown token", Bytes::from_static(b"unknown"))] {
        let renew =
            new!(RenewDelegationTokenRequest { hmac: hmac.clone(), renew_period_ms: 5 * HOUR_MS });
        session.every(case, |_| renew.clone());
        let expire =
            new!(ExpireDelegationTokenRequest { hmac, expiry_time_period_ms: 2 * HOUR_MS });
        session.every(case, |_| expire.clone());
    }
    session.every("", create);
}
