//! Decodes an Avro object container file, which brings its own schema and compression.
#![no_main]

sapwood_fuzz::target!(check);

fn check(input: &[u8]) -> Option<()> {
    schemas::decode_container(input).ok().map(drop)
}
