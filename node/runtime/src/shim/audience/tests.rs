use std::io::Read as _;

use rustix::pipe::{PipeFlags, pipe_with};

use super::*;

/// A listener, and what they hear.
fn listener() -> (Listener, std::fs::File) {
    let (heard, output) = pipe_with(PipeFlags::CLOEXEC).unwrap();
    let output = Some(Stream::new(output).unwrap());
    let errors = None;
    (Listener { output, errors }, heard.into())
}

/// What was heard until the program ended.
fn all(mut heard: std::fs::File) -> String {
    let mut text = String::new();
    heard.read_to_string(&mut text).unwrap();
    text
}

#[tokio::test]
async fn the_first_hears_what_was_said_before_and_the_second_what_comes() {
    for (is_expected, first_hears) in [(true, "a b c"), (false, "c")] {
        let audience = Audience::new(is_expected);
        audience.tell(b"a ", "stdout").await;
        audience.tell(b"x ", "stderr").await;
        audience.tell(b"b ", "stdout").await;
        let (one, first) = listener();
        audience.join(one).await;
        let (one, second) = listener();
        audience.join(one).await;
        audience.tell(b"c", "stdout").await;
        audience.end();
        assert_eq!(
            (all(first).as_str(), all(second).as_str()),
            (first_hears, "c")
        );
    }
}

#[tokio::test]
async fn what_is_long_is_not_kept_and_nobody_joins_after_the_end() {
    let audience = Audience::new(true);
    audience.tell(b"begin", "stdout").await;
    audience.tell(&[b'x'; KEPT_MAX], "stdout").await;
    let (one, heard) = listener();
    audience.join(one).await;
    audience.tell(b"end", "stdout").await;
    audience.end();
    assert_eq!(all(heard), "end");
    let (one, heard) = listener();
    audience.join(one).await;
    assert_eq!(all(heard), "");
}
