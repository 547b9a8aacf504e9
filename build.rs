//! Links `pintle` at a fixed address (docs/adr/0024).

use std::io::{Result, Write as _, stdout};

fn main() -> Result<()> {
    writeln!(stdout(), "cargo::rerun-if-changed=build.rs")?;
    // Other targets link a static PIE, or other startup files, which the flag does not undo.
    let is = |name: &str, value: &str| std::env::var(name).is_ok_and(|it| it == value);
    let features = std::env::var("CARGO_CFG_TARGET_FEATURE").unwrap_or_default();
    if is("CARGO_CFG_TARGET_ENV", "gnu") && !features.contains("crt-static") {
        writeln!(stdout(), "cargo::rustc-link-arg-bins=-no-pie")?;
    }
    Ok(())
}
