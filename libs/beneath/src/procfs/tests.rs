use super::*;

#[test]
fn a_write_stays_in_procfs() {
    write("thread-self/comm", "renamed").unwrap();
    let name = std::fs::read_to_string("/proc/thread-self/comm").unwrap();
    assert_eq!(name, "renamed\n");
    let scratch = tempfile::NamedTempFile::new().unwrap();
    for start in ["", "..", "self/root"] {
        write(format!("{start}{}", scratch.path().display()), "1").unwrap_err();
    }
    assert_eq!(std::fs::read(scratch.path()).unwrap(), b"");
}
