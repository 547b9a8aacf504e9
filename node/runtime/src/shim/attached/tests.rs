use std::io::Read as _;

use rustix::pipe::{PipeFlags, pipe_with};

use super::backlog::MAX_BACKLOG_BYTES;
use super::*;

/// A listener, and the read end of its pipe.
fn listener() -> (Listener, std::fs::File) {
    let (reader, output) = pipe_with(PipeFlags::CLOEXEC).unwrap();
    let output = Some(Stream::new(output).unwrap());
    let errors = None;
    (Listener { output, errors }, reader.into())
}

/// Reads the output until the program exits.
fn all(mut reader: std::fs::File) -> String {
    let mut text = String::new();
    reader.read_to_string(&mut text).unwrap();
    text
}

#[tokio::test]
async fn only_the_first_client_gets_the_backlog() {
    for (is_expected, first_output) in [(true, "a b c"), (false, "c")] {
        let attached = AttachedClients::new(is_expected);
        attached.broadcast(b"a ", "stdout").await;
        attached.broadcast(b"x ", "stderr").await;
        attached.broadcast(b"b ", "stdout").await;
        let (one, first) = listener();
        attached.join(one, None);
        let (one, second) = listener();
        attached.join(one, None);
        attached.broadcast(b"c", "stdout").await;
        attached.end();
        assert_eq!(
            (all(first).as_str(), all(second).as_str()),
            (first_output, "c")
        );
    }
}

#[tokio::test]
async fn a_client_continues_after_what_it_has_read_in_the_log() {
    for is_expected in [true, false] {
        for (seen, expected) in [(0, "a\r\nb\n> c"), (2, "b\n> c"), (5, " c"), (9, "c")] {
            let attached = AttachedClients::new(is_expected);
            attached.broadcast(b"a\r\nb", "stdout").await;
            attached.broadcast(b"x\n", "stderr").await;
            attached.broadcast(b"\n> ", "stdout").await;
            let (one, reader) = listener();
            attached.join(one, Some([seen, 2]));
            attached.broadcast(b"c", "stdout").await;
            attached.end();
            assert_eq!(all(reader), expected);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_continues_after_a_long_log_if_it_comes_early() {
    for (delay, expected) in [(Duration::ZERO, "unread"), (EARLY, "")] {
        let attached = AttachedClients::new(false);
        tokio::time::advance(delay).await;
        for _ in 0..100_000 {
            attached.broadcast(b"x\r\n", "stdout").await;
        }
        attached.broadcast(b"unread", "stdout").await;
        let (one, reader) = listener();
        attached.join(one, Some([200_000, 0]));
        attached.end();
        assert_eq!(all(reader), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_long_backlog_is_dropped_and_no_client_attaches_after_exit() {
    let attached = AttachedClients::new(true);
    attached.broadcast(b"begin", "stdout").await;
    attached
        .broadcast(&[b'x'; MAX_BACKLOG_BYTES], "stdout")
        .await;
    let (one, reader) = listener();
    attached.join(one, None);
    attached.broadcast(b"end", "stdout").await;
    attached.end();
    assert_eq!(all(reader), "end");
    let (one, reader) = listener();
    attached.join(one, None);
    assert_eq!(all(reader), "");
}

#[tokio::test]
async fn a_client_that_pauses_beyond_the_exit_gets_all_output() {
    let attached = AttachedClients::new(false);
    let (one, reader) = listener();
    attached.join(one, None);
    let output = "x".repeat(200 << 10);
    let mut writing = std::pin::pin!(attached.broadcast(output.as_bytes(), "stdout"));
    tokio::time::pause();
    let pause = std::time::Duration::from_secs(3600);
    assert!(tokio::time::timeout(pause, &mut writing).await.is_err());
    attached.make_room();
    writing.await;
    attached.end();
    assert_eq!(all(reader).len(), output.len());
}

#[tokio::test]
async fn a_program_that_fills_the_backlog_waits_for_its_client() {
    let attached = AttachedClients::new(true);
    attached
        .broadcast(&[b'x'; MAX_BACKLOG_BYTES], "stdout")
        .await;
    let (one, reader) = listener();
    tokio::join!(attached.broadcast(b"end", "stdout"), async {
        attached.join(one, None)
    });
    attached.end();
    assert_eq!(all(reader), "x".repeat(MAX_BACKLOG_BYTES) + "end");
}
