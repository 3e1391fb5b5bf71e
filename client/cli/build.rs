//! Embeds the kind of build, `debug` or `release`, for `sapwood version` and the load tester's reports.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-env=SAPWOOD_BUILD={}", std::env::var("PROFILE").expect("set by cargo"));
}
