//! Coverage-guided fuzz targets for the parsers that outsiders reach. `cargo xtask fuzz` builds and runs them.
//!
//! All targets are in one program; `PINTLE_FUZZ_TARGET` selects one. It runs in a directory of its own, and adds its
//! seeds to `corpus` there. A target reports a fault by panicking.

mod archive;
mod cel;
mod included;
mod layer;
mod objects;
mod protobuf;
mod snapshot;
mod spdy;
mod token;
mod yaml;

use std::fs;
use std::sync::LazyLock;

// The included modules expect these at the root of their crates.
use included::runtime::{mode, rootless};
use included::state;
use included::streams::pipe;

/// A parser under test.
struct Target {
    /// Generates valid inputs for the fuzzer to start from.
    seeds: fn() -> Vec<Vec<u8>>,
    /// Parses one input, and checks the result.
    run: fn(&[u8]),
}

static TARGET: LazyLock<Target> = LazyLock::new(start);

libfuzzer_sys::fuzz_target!(init: LazyLock::force(&TARGET), |input: &[u8]| (TARGET.run)(input));

fn start() -> Target {
    let name = std::env::var("PINTLE_FUZZ_TARGET").expect("PINTLE_FUZZ_TARGET is set");
    let target = match name.as_str() {
        "cel" => cel::TARGET,
        "layer" => layer::confined(),
        "protobuf" => protobuf::TARGET,
        "snapshot" => snapshot::TARGET,
        "spdy" => spdy::TARGET,
        "token" => token::TARGET,
        "yaml" => yaml::TARGET,
        _ => panic!("unknown fuzz target {name:?}"),
    };
    for (number, seed) in (target.seeds)().iter().enumerate() {
        fs::write(format!("corpus/seed-{number}"), seed).expect("`corpus` is a writable directory");
    }
    target
}
