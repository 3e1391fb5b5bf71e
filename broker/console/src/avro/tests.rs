//! Tests of the Avro decoder. The container files were written by fastavro.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use proptest::prelude::*;

use super::*;

const ORDER: &str = r#"{"type":"record","name":"Order","namespace":"shop","fields":[
    {"name":"id","type":{"type":"long","logicalType":"timestamp-millis"}},
    {"name":"price","type":"float"},
    {"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","PAID"]}},
    {"name":"tags","type":{"type":"map","values":{"type":"array","items":"boolean"}}},
    {"name":"hash","type":{"type":"fixed","name":"Hash","size":2}},
    {"name":"next","type":["null","Order","shop.State"]}]}"#;

fn shown(data: &[u8], schema: &str) -> Result<String, String> {
    let (value, framing) = decode(data, Some(&Schema::parse(schema.as_bytes())?))?;
    Ok(format!("{framing}: {value}"))
}

#[test]
fn a_datum_is_decoded_with_and_without_confluents_framing() {
    let datum = b"\x53\xcd\xcc\xcc\x3d\x02\x02\x02a\x01\x02\x01\0\0\xbe\xef\x04\0";
    let json =
        r#"{"id":-42,"price":0.1,"state":"PAID","tags":{"a":[true]},"hash":"0xbeef","next":"NEW"}"#;
    assert_eq!(shown(datum, ORDER), Ok(format!("Avro: {json}")));
    let framed = [b"\0\0\0\0\x07", &datum[..]].concat();
    assert_eq!(shown(&framed, ORDER), Ok(format!("Avro, schema id 7: {json}")));
    assert_eq!(shown(&datum[..3], ORDER), Err("the value ends too early".into()));
}

#[test]
fn container_files_are_decoded_with_every_codec() {
    for line in include_str!("containers.txt").lines() {
        let (codec, file) = line.split_once(' ').expect("a codec and a file");
        let decoded = decode(&STANDARD.decode(file).expect("base64"), None);
        let objects = decoded.map(|(value, _)| value.to_string());
        assert_eq!(objects, Ok(r#"[{"name":"ada"},{"name":"bob"}]"#.into()), "{codec}");
    }
}

#[test]
fn hostile_schemas_and_data_exhaust_neither_the_stack_nor_the_memory() {
    let endless = r#"{"type":"record","name":"A","fields":[{"name":"a","type":"A"}]}"#;
    assert_eq!(shown(b"", endless), Err("the value is nested more than 100 levels deep".into()));
    let nulls = r#"{"type":"array","items":"null"}"#;
    let count = b"\xfe\xff\xff\xff\xff\xff\xff\xff\x7f";
    assert_eq!(shown(count, nulls), Err("the value is too large to show".into()));
    assert_eq!(shown(count, r#""bytes""#), Err("the value ends too early".into()));
    assert!(shown(b"", &"[".repeat(10_000)).is_err());
    assert!(shown(b"", r#"{"type":{"type":7}}"#).is_err());
}

proptest! {
    #[test]
    fn arbitrary_data_never_panics(data: Vec<u8>) {
        let _ = shown(&data, ORDER);
        let _ = decode(&[CONTAINER_MAGIC, &data].concat(), None);
    }
}
