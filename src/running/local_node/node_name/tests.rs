use std::time::SystemTime;

use super::{check, from_host, record, recorded};

#[test]
fn the_name_is_the_recorded_one_or_else_the_certified_one() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = directory.path();
    let names = pki::Names {
        node: "certified".to_owned(),
        ..pki::Names::default()
    };
    pki::ensure(&data_dir.join("pki"), &names, SystemTime::now()).unwrap();
    assert_eq!(recorded(data_dir), None);
    std::fs::create_dir(data_dir.join("kubelet")).unwrap();
    assert_eq!(recorded(data_dir).unwrap(), "certified");
    record(data_dir, "recorded").unwrap();
    assert_eq!(recorded(data_dir).unwrap(), "recorded");
    record(data_dir, "never_registered").unwrap();
    assert_eq!(recorded(data_dir).unwrap(), "certified");
}

#[test]
fn a_host_name_is_mended_if_anything_of_it_is_valid() {
    let long = "a".repeat(62);
    for (host, expected) in [
        ("web-1.example.com", "web-1.example.com"),
        ("build_box", "build-box"),
        ("(none)", "none"),
        ("caf\u{e9}-.local.", "caf.local"),
        (&format!("{long}-b"), &long),
    ] {
        assert_eq!(from_host(host), expected);
        check(expected).unwrap();
    }
    for name in ["", "___", &"a".repeat(64)] {
        assert!(check(name).is_err(), "{name}");
    }
    assert_eq!(from_host("___"), "___");
}

#[tokio::test(start_paused = true)]
async fn a_node_is_silent_only_if_it_misses_its_heartbeats() {
    for (interval, expected) in [(10, false), (20, false), (1000, true)] {
        let start = tokio::time::Instant::now();
        let heartbeat = async || Ok(Some((start.elapsed().as_secs() / interval).into()));
        assert_eq!(super::is_silent(heartbeat).await.unwrap(), expected);
    }
}
