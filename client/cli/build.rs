//! Embeds the kind of build, `debug` or `release`, for `sapwood version` and the load tester's
//! reports.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    // `PROFILE` would call the `sim` profile a release, although it optimizes only some crates.
    let opt_level = std::env::var("OPT_LEVEL").expect("set by cargo");
    let build = if opt_level == "0" { "debug" } else { "release" };
    println!("cargo::rustc-env=SAPWOOD_BUILD={build}");
}
