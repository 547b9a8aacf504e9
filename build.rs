//! Links `pintle` with identical functions folded.

use std::env;
use std::io::{Result, Write as _, stdout};
use std::path::PathBuf;
use std::process::Command;

/// Each crate has its own copy of the generic functions that it uses. Fewer pages are mapped if they are merged.
const FOLD: &str = "-Wl,--icf=all";

fn main() -> Result<()> {
    writeln!(stdout(), "cargo::rerun-if-changed=build.rs")?;
    let is = |name: &str, value: &str| env::var(name).is_ok_and(|it| it == value);
    if is("PROFILE", "release") && linker_accepts(FOLD) == Some(true) {
        writeln!(stdout(), "cargo::rustc-link-arg-bins={FOLD}")?;
    }
    Ok(())
}

/// Links an empty program with an argument. GNU ld, the default of most targets, lacks some of LLD's.
fn linker_accepts(argument: &str) -> Option<bool> {
    let source = PathBuf::from(env::var_os("OUT_DIR")?).join("probe.rs");
    std::fs::write(&source, "fn main() {}").ok()?;
    let flags = env::var("CARGO_ENCODED_RUSTFLAGS").unwrap_or_default();
    let output = Command::new(env::var_os("RUSTC")?)
        .arg(&source)
        .arg("-o")
        .arg(source.with_extension(""))
        .arg(format!("--target={}", env::var("TARGET").ok()?))
        .arg(format!("-Clink-arg={argument}"))
        .args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")))
        .args(flags.split('\x1f').filter(|flag| !flag.is_empty()))
        .output();
    Some(output.ok()?.status.success())
}
