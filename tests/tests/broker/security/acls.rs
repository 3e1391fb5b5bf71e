//! The entries that CreateAcls accepts.

use protocol::ErrorCode;
use protocol::acl::{Operation, PatternType, Permission, ResourceType};
use protocol::messages::CreateAclsRequest;
use protocol::messages::create_acls_request::AclCreation;
use sapwood_tests::fixtures::acls::AUTHORIZER;
use sapwood_tests::process::Sapwood;
use sapwood_tests::raw_client::RawClient;

#[test]
fn entries_that_never_match_are_accepted_as_in_kafka() {
    let broker = Sapwood::start_with(|properties| {
        properties.set("authorizer.class.name", AUTHORIZER).set("super.users", "User:ANONYMOUS");
    });
    let broker = broker.expect("a broker");
    let mut client = RawClient::connect(broker.address());
    for (host, operation, expected) in [
        ("host1", Operation::Read, ErrorCode::None),
        ("*", Operation::Write, ErrorCode::None),
        ("10.0.0.0/8", Operation::Read, ErrorCode::None),
        ("10.0.0.0/33", Operation::Read, ErrorCode::InvalidRequest),
        ("host1/8", Operation::Read, ErrorCode::InvalidRequest),
        ("", Operation::Read, ErrorCode::InvalidRequest),
    ] {
        let entry = AclCreation::default()
            .with_resource_type(ResourceType::Group.code())
            .with_resource_name("readers".into())
            .with_resource_pattern_type(PatternType::Literal.code())
            .with_principal("User:ada".into())
            .with_host(host.into())
            .with_operation(operation.code())
            .with_permission_type(Permission::Allow.code());
        let created = client.call(3, &CreateAclsRequest::default().with_creations(vec![entry]));
        assert_eq!(created.results[0].error_code, expected.code(), "{operation} from {host:?}");
    }
}
