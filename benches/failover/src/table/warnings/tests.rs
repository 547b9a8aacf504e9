use super::*;

#[test]
fn a_warning_must_name_the_peer_that_is_out_of_reach() {
    let log = r#"{"level":"info","msg":"lost a connection","peer":"a1"}
{"level":"warn","msg":"a request was slow","peer":"a1"}
{"level":"warn","msg":"failed to reach a peer","peer":"a1"}"#;
    let found = |peer: &str| cause(Fault::Killed, log, &[peer.to_owned()]);
    assert_eq!(found("a1").as_deref(), Some("failed to reach a peer"));
    assert_eq!(found("b2"), None);
}

#[test]
fn a_path_does_not_name_a_slow_disk() {
    let log =
        r#"{"level":"warn","caller":"disk.rs:1","msg":"wrong mode","path":"/pintle-disk-x/data"}"#;
    assert_eq!(cause(Fault::SlowDisk, log, &[]), None);
    let log = r#"{"level":"warn","msg":"slow fdatasync"}"#;
    assert!(cause(Fault::SlowDisk, log, &[]).is_some());
}
