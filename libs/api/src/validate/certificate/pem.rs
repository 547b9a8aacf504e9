//! PEM blocks, found as Go's `encoding/pem` finds them: text between blocks and malformed blocks are skipped. The PEM
//! readers of our dependencies fail on those, and do not report headers.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

pub(super) const CERTIFICATE: &str = "CERTIFICATE";

pub(super) struct Block {
    pub(super) label: String,
    pub(super) has_headers: bool,
    pub(super) der: Vec<u8>,
}

/// Returns the well-formed blocks of a text.
pub(super) fn blocks(text: &str) -> Vec<Block> {
    let mut found = Vec::new();
    let mut open: Option<(&str, bool, String)> = None;
    for line in text.lines().map(|line| line.trim_end_matches([' ', '\t'])) {
        if let Some(label) = marker(line, "-----BEGIN ") {
            open = Some((label, false, String::new()));
        } else if line.starts_with("-----END ") {
            let closed = open
                .take()
                .filter(|(label, ..)| marker(line, "-----END ") == Some(label));
            found.extend(closed.and_then(|(label, has_headers, body)| {
                let (label, der) = (label.to_owned(), STANDARD.decode(body).ok()?);
                Some(Block {
                    label,
                    has_headers,
                    der,
                })
            }));
        } else if let Some((_, has_headers, body)) = &mut open {
            if body.is_empty() && line.contains(':') {
                *has_headers = true;
            } else {
                body.extend(line.chars().filter(|c| !matches!(c, ' ' | '\t' | '\r')));
            }
        }
    }
    found
}

/// Returns the blocks of a `bytes` field, whose value is base64.
pub(super) fn blocks_of_bytes(base64: &str) -> Vec<Block> {
    blocks(&String::from_utf8_lossy(&bytes(base64)))
}

/// Decodes the value of a `bytes` field.
pub(super) fn bytes(base64: &str) -> Vec<u8> {
    STANDARD.decode(base64).unwrap_or_default()
}

fn marker<'a>(line: &'a str, start: &str) -> Option<&'a str> {
    line.strip_prefix(start)?.strip_suffix("-----")
}
