//! Rewrites the links in a proxied HTML page, so that they stay under the proxy path.
//!
//! Only attribute values change; every other byte passes through. That takes a scan for tags and no parser.

#[cfg(test)]
mod tests;

use std::io::Read as _;

use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use http::Response;
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE};

use crate::chain::body;
use crate::chain::peek::{Peeked, peek};
use crate::serve::Body;

/// Larger pages pass unchanged, since a page is rewritten in memory.
const PAGE_MAX: usize = 4 * 1024 * 1024;

/// The attributes that hold a URL, and their elements.
const URL_ATTRIBUTES: [(&str, &str); 15] = [
    ("action", "form"),
    ("background", "body"),
    ("cite", "blockquote del ins q"),
    ("classid", "object"),
    ("codebase", "applet object"),
    ("data", "object"),
    ("formaction", "button input"),
    ("href", "a area base link"),
    ("icon", "command"),
    ("longdesc", "frame iframe img"),
    ("manifest", "html"),
    ("poster", "video"),
    ("profile", "head"),
    (
        "src",
        "audio embed frame iframe img input script source video",
    ),
    ("usemap", "img input object"),
];

/// Elements whose content is text, even where it looks like a tag.
const RAW_TEXT: [&str; 4] = ["script", "style", "textarea", "title"];

/// Applies `rewrite` to each link of an HTML response; others are returned as they are.
pub(super) async fn rewrite_response(
    response: Response<Body>,
    rewrite: impl Fn(&str) -> String,
) -> Response<Body> {
    let headers = response.headers();
    let header = |name| headers.get(name).map_or(&b""[..], |it| it.as_bytes());
    let media = header(CONTENT_TYPE).split(|byte| *byte == b';').next();
    let is_gzip = header(CONTENT_ENCODING) == b"gzip";
    if media.map(<[u8]>::trim_ascii) != Some(b"text/html")
        || !(is_gzip || header(CONTENT_ENCODING).is_empty())
    {
        return response;
    }
    let (mut parts, source) = response.into_parts();
    let received = match peek(source, PAGE_MAX).await {
        Peeked::Whole(received) => received,
        Peeked::Longer(source) => return Response::from_parts(parts, source),
    };
    let page = if is_gzip {
        gunzip(&received)
    } else {
        Some(received.clone())
    };
    // The response to HEAD has no body, and keeps its length.
    let Some(page) = page.filter(|page| !page.is_empty()) else {
        return Response::from_parts(parts, body::full(received));
    };
    parts.headers.remove(CONTENT_LENGTH);
    parts.headers.remove(CONTENT_ENCODING);
    Response::from_parts(parts, body::full(rewrite_page(&page, rewrite)))
}

fn gunzip(compressed: &[u8]) -> Option<Bytes> {
    let mut page = Vec::new();
    let mut decoder = MultiGzDecoder::new(compressed).take(PAGE_MAX as u64 + 1);
    let length = decoder.read_to_end(&mut page).ok()?;
    (length <= PAGE_MAX).then(|| page.into())
}

fn rewrite_page(page: &[u8], rewrite: impl Fn(&str) -> String) -> Vec<u8> {
    let (mut out, mut copied) = (Vec::with_capacity(page.len()), 0);
    let mut scanner = Scanner { page, at: 0 };
    while let Some(element) = scanner.next_element() {
        while let Some((attribute, value)) = scanner.next_attribute() {
            // No further rewrites once the page has doubled the limit: the proxy path can be long.
            if holds_url(element, attribute)
                && out.len() <= 2 * PAGE_MAX
                && let Ok(url) = str::from_utf8(&page[value.clone()])
            {
                out.extend_from_slice(&page[copied..value.start]);
                out.extend_from_slice(rewrite(url).as_bytes());
                copied = value.end;
            }
        }
        if let Some(name) = RAW_TEXT.iter().find(|name| is(element, name)) {
            scanner.skip_past(format!("</{name}").as_bytes());
        }
    }
    out.extend_from_slice(&page[copied..]);
    out
}

fn is(found: &[u8], name: &str) -> bool {
    found.eq_ignore_ascii_case(name.as_bytes())
}

fn holds_url(element: &[u8], attribute: &[u8]) -> bool {
    URL_ATTRIBUTES.iter().any(|(name, elements)| {
        is(attribute, name) && elements.split(' ').any(|name| is(element, name))
    })
}

struct Scanner<'a> {
    page: &'a [u8],
    at: usize,
}

impl<'a> Scanner<'a> {
    /// Moves past the name of the next start tag, and returns it.
    fn next_element(&mut self) -> Option<&'a [u8]> {
        loop {
            self.skip_past(b"<");
            if self.page[self.at..].starts_with(b"!--") {
                self.skip_past(b"-->");
            } else if self.page.get(self.at)?.is_ascii_alphabetic() {
                return Some(self.take_while(|byte| !ends_name(byte)));
            }
        }
    }

    /// Returns the name of the tag's next attribute, and where its value is.
    fn next_attribute(&mut self) -> Option<(&'a [u8], std::ops::Range<usize>)> {
        self.take_while(|byte| byte.is_ascii_whitespace() || byte == b'/');
        if *self.page.get(self.at)? == b'>' {
            return None;
        }
        let name = self.take_while(|byte| !ends_name(byte) && byte != b'=');
        self.take_while(|byte| byte.is_ascii_whitespace());
        if self.page.get(self.at) != Some(&b'=') {
            return Some((name, self.at..self.at));
        }
        self.at += 1;
        self.take_while(|byte| byte.is_ascii_whitespace());
        let quote = self.page.get(self.at).filter(|byte| b"\"'".contains(byte));
        self.at += usize::from(quote.is_some());
        let start = self.at;
        self.take_while(|byte| match quote {
            Some(quote) => byte != *quote,
            None => !byte.is_ascii_whitespace() && byte != b'>',
        });
        let value = start..self.at;
        self.at = (self.at + usize::from(quote.is_some())).min(self.page.len());
        Some((name, value))
    }

    fn take_while(&mut self, is_taken: impl Fn(u8) -> bool) -> &'a [u8] {
        let rest = &self.page[self.at..];
        let length = rest.iter().take_while(|byte| is_taken(**byte)).count();
        self.at += length;
        &rest[..length]
    }

    /// Moves past the next occurrence of `text` in any case, or to the end.
    fn skip_past(&mut self, text: &[u8]) {
        let mut windows = self.page[self.at..].windows(text.len());
        let found = windows.position(|window| window.eq_ignore_ascii_case(text));
        self.at = found.map_or(self.page.len(), |found| self.at + found + text.len());
    }
}

fn ends_name(byte: u8) -> bool {
    byte.is_ascii_whitespace() || byte == b'/' || byte == b'>'
}
