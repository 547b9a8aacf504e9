//! The settings that keep memory use low are part of the binary, however it was built.

use std::process::Command;

use crate::up::LIMIT;

#[test]
fn jemalloc_has_our_options() {
    let mut pintle = Command::new(harness::binary("pintle").unwrap());
    // jemalloc then prints each option that it applies.
    pintle
        .arg("--version")
        .env("_RJEM_MALLOC_CONF", "confirm_conf:true");
    let output = harness::output(&mut pintle, LIMIT).unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    for option in [
        "percpu_arena:percpu",
        "dirty_decay_ms:1000",
        "muzzy_decay_ms:0",
    ] {
        let line = format!("Set conf value: {option}");
        assert!(printed.contains(&line), "{printed}");
    }
}

/// A position-independent executable would give each shim its own copy of the relocated data (docs/adr/0024).
#[test]
#[cfg(all(target_env = "gnu", not(target_feature = "crt-static")))]
fn the_binary_is_linked_at_a_fixed_address() {
    use std::io::Read as _;

    const ET_EXEC: u16 = 2;
    let mut header = [0; 18];
    let mut file = std::fs::File::open(harness::binary("pintle").unwrap()).unwrap();
    file.read_exact(&mut header).unwrap();
    assert_eq!(u16::from_ne_bytes([header[16], header[17]]), ET_EXEC);
}
