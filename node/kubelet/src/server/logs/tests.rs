//! Tests of reading and filtering CRI log files.

use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::{Bytes, BytesMut};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::ContainerStatus;
use tokio::sync::mpsc;

use super::line::Line;
use super::options::{Options, Since};
use super::{instance, read};

const LOG: &str = "\
2026-01-02T03:04:05.1Z stdout F one
2026-01-02T03:04:06.123456789Z stderr F two
2026-01-02T03:04:07Z stdout P thr
2026-01-02T03:04:07Z stdout F ee
no line
2026-01-02T03:04:08Z stdout F four
";

/// The output for the log of an exited container.
async fn output(path: &Path, query: &str) -> String {
    let options = Options::read(query).unwrap();
    let now = "2026-01-02T03:04:08Z".parse().unwrap();
    let (sender, mut receiver) = mpsc::channel(1);
    let path = path.to_owned();
    tokio::spawn(read::send_output(path, options, now, sender, || async {
        false
    }));
    let mut text = BytesMut::new();
    while let Some(chunk) = receiver.recv().await {
        text.extend_from_slice(&chunk);
    }
    String::from_utf8(text.to_vec()).unwrap()
}

#[tokio::test]
async fn lines_are_filtered_and_formatted() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("0.log");
    std::fs::write(&path, LOG).unwrap();
    let all = "one\ntwo\nthree\nfour\n";
    for (query, expected) in [
        ("", all),
        ("follow=true", all),
        ("tailLines=1", "four\n"),
        ("tailLines=0", ""),
        ("tail=all", all),
        ("tailLines=100", all),
        ("sinceSeconds=1", "three\nfour\n"),
        ("sinceTime=2026-01-02T03:04:08Z", "four\n"),
        ("stream=Stderr", "two\n"),
        ("limitBytes=6", "one\ntw"),
        (
            "timestamps=true&sinceSeconds=2",
            "2026-01-02T03:04:06.123456789Z two\n2026-01-02T03:04:07.000000000Z three\n\
             2026-01-02T03:04:08.000000000Z four\n",
        ),
    ] {
        assert_eq!(output(&path, query).await, expected, "{query}");
    }
    let missing = output(&directory.path().join("1.log"), "").await;
    assert!(
        missing.starts_with("failed to try resolving symlinks in path"),
        "{missing}"
    );
}

#[tokio::test]
async fn the_last_lines_of_a_long_log_are_found() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("0.log");
    let line = |count| format!("2026-01-02T03:04:05Z stdout F line {count}\n");
    let text: String = (0..5_000).map(line).collect();
    std::fs::write(&path, text).unwrap();
    for count in [1, 399, 400, 4_999] {
        let text = output(&path, &format!("tailLines={count}")).await;
        let first = format!("line {}\n", 5_000 - count);
        assert!(
            text.starts_with(&first) && text.lines().count() == count,
            "{count}"
        );
    }
}

#[tokio::test]
async fn a_log_is_followed_through_rotation_to_its_end() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("0.log");
    let mut log = std::fs::File::create(&path).unwrap();
    let is_running = Arc::new(AtomicBool::new(true));
    let (sender, mut receiver) = mpsc::channel(1);
    let options = Options::read("follow=true").unwrap();
    let running_flag = is_running.clone();
    let state = move || std::future::ready(running_flag.load(Ordering::SeqCst));
    tokio::spawn(read::send_output(
        path.clone(),
        options,
        Timestamp::now(),
        sender,
        state,
    ));
    let write = |log: &mut std::fs::File, text: &str| {
        writeln!(log, "2026-01-02T03:04:05Z stdout F {text}").unwrap();
    };
    write(&mut log, "one");
    assert_eq!(receiver.recv().await, Some(Bytes::from("one\n")));
    // An incomplete line is held back.
    write!(log, "2026-01-02T03:04:05Z std").unwrap();
    writeln!(log, "out F two").unwrap();
    assert_eq!(receiver.recv().await, Some(Bytes::from("two\n")));
    std::fs::rename(&path, directory.path().join("0.log.old")).unwrap();
    let mut next = std::fs::File::create(&path).unwrap();
    drop(log);
    write(&mut next, "three");
    assert_eq!(receiver.recv().await, Some(Bytes::from("three\n")));
    write(&mut next, "four");
    is_running.store(false, Ordering::SeqCst);
    drop(next);
    assert_eq!(receiver.recv().await, Some(Bytes::from("four\n")));
    assert_eq!(receiver.recv().await, None);
}

#[test]
fn queries_are_parsed_as_in_kubernetes() {
    let read = |query| Options::read(query);
    let options =
        read("sinceTime=2026-01-02T03:04:05Z&follow=1&previous=false&timestamps").unwrap();
    let expected = Options {
        follow: true,
        timestamps: true,
        since: Since::Time("2026-01-02T03:04:05Z".parse().unwrap()),
        ..Options::default()
    };
    assert_eq!(options, expected);
    for (query, code) in [
        ("tailLines=x", 400),
        ("tailLines=-1", 422),
        ("limitBytes=0", 422),
        ("sinceSeconds=0", 422),
        ("sinceSeconds=1&sinceTime=2026-01-02T03:04:05Z", 422),
        ("stream=Other", 422),
        ("stream=Stdout&tailLines=1", 422),
    ] {
        assert_eq!(read(query).unwrap_err().code, code, "{query}");
    }
}

#[test]
fn logs_are_of_the_running_or_last_terminated_instance() {
    let status = |value: serde_json::Value| -> ContainerStatus {
        let mut all = serde_json::json!({"name": "c", "image": "i", "imageID": "", "ready": false,
            "restartCount": 0});
        all.as_object_mut()
            .unwrap()
            .extend(value.as_object().unwrap().clone());
        serde_json::from_value(all).unwrap()
    };
    let which = |value, previous| instance::container("p", "c", Some(&status(value)), previous);
    let ended = serde_json::json!({"terminated": {"exitCode": 1, "containerID": "x://old"}});
    let running =
        serde_json::json!({"state": {"running": {}}, "containerID": "x://new", "lastState": ended});
    assert_eq!(which(running.clone(), false).unwrap(), "x://new");
    assert_eq!(which(running, true).unwrap(), "x://old");
    let waiting = serde_json::json!({"state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": ended});
    assert_eq!(which(waiting, false).unwrap(), "x://old");
    let waiting = serde_json::json!({"state": {"waiting": {"reason": "ImagePullBackOff"}}});
    assert_eq!(
        which(waiting.clone(), false).unwrap_err().text,
        "container \"c\" in pod \"p\" is waiting to start: trying and failing to pull image"
    );
    assert_eq!(
        which(waiting, true).unwrap_err().text,
        "previous terminated container \"c\" in pod \"p\" not found"
    );
}

#[tokio::test]
async fn a_follower_that_misses_several_rotations_and_the_exit_gets_every_line_and_ends() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("0.log");
    let write = |number: u8| {
        std::fs::write(&path, format!("2026-01-02T03:04:05Z stdout F {number}\n")).unwrap()
    };
    let rotate = |number: u8| {
        std::fs::rename(
            &path,
            path.with_extension(format!("log.20260102-03040{number}")),
        )
        .unwrap();
        write(number);
    };
    write(0);
    rotate(1);
    let is_running = Arc::new(AtomicBool::new(true));
    let running_flag = is_running.clone();
    let state = move || std::future::ready(running_flag.load(Ordering::SeqCst));
    let (sender, mut receiver) = mpsc::channel(1);
    let options = Options::read("follow=true").unwrap();
    tokio::spawn(read::send_output(
        path.clone(),
        options,
        Timestamp::now(),
        sender,
        state,
    ));
    assert_eq!(receiver.recv().await, Some(Bytes::from("1\n")));
    // The follower shares this thread, so it sees all of this at once.
    (2..=4).for_each(rotate);
    is_running.store(false, Ordering::SeqCst);
    for line in ["2\n", "3\n", "4\n"] {
        assert_eq!(receiver.recv().await, Some(Bytes::from(line)));
    }
    assert_eq!(receiver.recv().await, None);
}

#[test]
fn mutated_lines_round_trip() {
    let seeds = [
        "2026-01-02T03:04:05.123456789Z stdout F listening on :8080\n",
        "2026-01-02T04:04:05+01:00 stderr P:more the first half\n",
        "2026-01-02T03:04:05Z stdout F \n",
    ];
    assert!(seeds.iter().all(|it| Line::read(it.as_bytes()).is_some()));
    harness::fuzz_decoder(&seeds.map(Vec::from), |bytes| {
        if let Some(line) = Line::read(bytes) {
            let mut written = format!("{} {} F ", line.time, line.stream).into_bytes();
            written.extend_from_slice(line.text);
            assert_eq!(Line::read(&written), Some(line));
        }
    });
}
