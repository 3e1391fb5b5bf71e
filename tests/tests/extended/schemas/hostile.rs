//! Schemas that are malformed, huge, deep, or name something outside the registry.

use std::fs;
use std::io::ErrorKind;
use std::net::TcpListener;

use serde_json::json;

use super::{record, start};

#[tokio::test]
async fn a_hostile_schema_gets_an_error_and_nothing_is_fetched() {
    let (broker, api) = start();
    let server = TcpListener::bind("127.0.0.1:0").expect("a port");
    server.set_nonblocking(true).expect("a socket");
    let url = format!("http://{}/a.json", server.local_addr().expect("an address"));
    let file = |name: &str, text: &str| {
        let path = broker.properties().dir().join(name);
        fs::write(&path, text).expect("a file");
        path.display().to_string()
    };
    let nested =
        |open: &str, core: &str, close: &str| open.repeat(20_000) + core + &close.repeat(20_000);
    let schemas = [
        ("AVRO", "{".to_owned()),
        ("AVRO", nested(r#"{"type":"array","items":"#, r#""int""#, "}")),
        ("AVRO", nested("[", "", "]")),
        ("JSON", json!({"$ref": url}).to_string()),
        ("JSON", json!({"$ref": format!("file://{}", file("a.json", "{}"))}).to_string()),
        ("JSON", nested(r#"{"not":"#, "{}", "}")),
        (
            "PROTOBUF",
            format!("syntax = \"proto3\"; import \"{}\";", file("a.proto", "syntax = \"proto3\";")),
        ),
        ("PROTOBUF", nested("message A {", "", "}")),
        ("PROTOBUF", format!("option (a) = {};", nested("{a:", "1", "}"))),
        ("XML", "<a/>".to_owned()),
    ];
    for (format, schema) in schemas {
        let refused = api.register("a", &json!({"schemaType": format, "schema": schema})).await;
        assert!(matches!(refused, Err(42201 | 42209)), "{format} {:.60}: {refused:?}", schema);
    }
    assert!(api.register("a", &json!({"schema": " ".repeat(2 << 20)})).await.is_err());
    assert_eq!(server.accept().map(drop).map_err(|it| it.kind()), Err(ErrorKind::WouldBlock));
    assert_eq!(api.register("a", &record("a", "int")).await, Ok(1));
}
