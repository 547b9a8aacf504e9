//! Indents a JSON response while it is sent, as Go's `json.Indent` does with two spaces.

use bytes::Bytes;
use http::Response;
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE};
use http_body_util::BodyExt as _;

use crate::serve::Body;

/// Indents the body if it is uncompressed JSON.
pub(crate) fn indented(mut response: Response<Body>) -> Response<Body> {
    let headers = response.headers_mut();
    let media = headers.get(CONTENT_TYPE).map(|media| media.as_bytes());
    if !media.is_some_and(|media| media.starts_with(b"application/json"))
        || headers.contains_key(CONTENT_ENCODING)
    {
        return response;
    }
    headers.remove(CONTENT_LENGTH);
    let mut indenter = Indenter::default();
    response.map(|body| {
        body.map_frame(move |frame| frame.map_data(|chunk| indenter.chunk(&chunk)))
            .boxed_unsync()
    })
}

#[derive(Default)]
struct Indenter {
    depth: usize,
    in_string: bool,
    after_backslash: bool,
    /// An object or array has just opened; it stays on one line if it is empty.
    is_opening: bool,
}

impl Indenter {
    fn chunk(&mut self, chunk: &[u8]) -> Bytes {
        let mut out = Vec::with_capacity(chunk.len() * 2);
        for &byte in chunk {
            if self.in_string {
                self.in_string = self.after_backslash || byte != b'"';
                self.after_backslash = !self.after_backslash && byte == b'\\';
                out.push(byte);
                continue;
            }
            if byte.is_ascii_whitespace() {
                continue;
            }
            let closes = matches!(byte, b'}' | b']');
            self.depth = self.depth.saturating_sub(closes.into());
            if std::mem::take(&mut self.is_opening) != closes {
                self.new_line(&mut out);
            }
            out.push(byte);
            match byte {
                b'{' | b'[' => (self.depth, self.is_opening) = (self.depth + 1, true),
                b',' => self.new_line(&mut out),
                b':' => out.push(b' '),
                b'"' => self.in_string = true,
                _ => {}
            }
        }
        out.into()
    }

    fn new_line(&self, out: &mut Vec<u8>) {
        out.push(b'\n');
        // Without a limit, a deeply nested object would grow several hundred times.
        out.resize(out.len() + 2 * self.depth.min(MAX_DEPTH), b' ');
    }
}

/// Deeper levels are not indented further.
const MAX_DEPTH: usize = 32;

#[test]
fn any_split_gives_what_serde_prints() {
    let value =
        serde_json::json!({"a": [], "b": {}, "c": [1, {"d": "\\\" {,:\\"}, [[]]], "e": null});
    let (compact, pretty) = (format!("{value}\n"), format!("{value:#}"));
    for text in [&compact, &pretty] {
        for at in 0..text.len() {
            let (mut indenter, (head, tail)) = (Indenter::default(), text.as_bytes().split_at(at));
            assert_eq!(
                [indenter.chunk(head), indenter.chunk(tail)].concat(),
                pretty.as_bytes()
            );
        }
    }
}
