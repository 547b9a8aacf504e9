use super::*;

#[test]
fn a_line_is_one_datagram_whatever_it_holds() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("socket");
    let receiver = UnixDatagram::bind(&path).unwrap();
    let journal = Journal::open(&path).unwrap();
    journal.write(LogLevel::Warn, "serve/lanes.rs:7", b"a\nb\n");
    let mut message = [0; 256];
    let len = receiver.recv(&mut message).unwrap();
    let begin = format!(
        "PRIORITY=4\nSYSLOG_IDENTIFIER={}\nPACKAGE=serve\nMESSAGE\n",
        journal.program
    );
    let rest = message[..len].strip_prefix(begin.as_bytes()).unwrap();
    assert_eq!(rest, b"\x03\0\0\0\0\0\0\0a\nb\n");
    assert!(Journal::open(&directory.path().join("none")).is_err());
}
