//! PEM blocks, found as Go's `encoding/pem` finds them: text between blocks and malformed blocks are skipped. The PEM
//! readers of our dependencies fail on those, and do not report headers.

#[cfg(test)]
mod tests;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use base64::engine::{GeneralPurpose, GeneralPurposeConfig};

/// Go's standard encoding: padded, but tolerant of non-zero trailing bits.
pub(crate) const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true),
);

/// The label of an X.509 certificate.
pub const CERTIFICATE: &str = "CERTIFICATE";

/// A well-formed block.
#[derive(Default)]
pub struct Block {
    /// The type that its first line names.
    pub label: String,
    /// Whether lines such as `Proc-Type: 4,ENCRYPTED` precede the content.
    pub has_headers: bool,
    /// The decoded content.
    pub der: Vec<u8>,
    /// Its lines, including the markers. Each ends with a line feed.
    pub text: String,
}

/// Returns the well-formed blocks of a text.
#[must_use]
pub fn blocks(text: &str) -> Vec<Block> {
    let mut found = Vec::new();
    let mut open: Option<Block> = None;
    let mut body = String::new();
    for line in text.lines().map(|line| line.trim_end_matches([' ', '\t'])) {
        if let Some(label) = marker(line, "-----BEGIN ") {
            open = Some(Block {
                label: label.to_owned(),
                text: format!("{line}\n"),
                ..Block::default()
            });
            body.clear();
        } else if line.starts_with("-----END ") {
            if let Some(mut block) = open.take()
                && marker(line, "-----END ") == Some(block.label.as_str())
                && let Ok(der) = BASE64.decode(&body)
            {
                block.der = der;
                block.text.extend([line, "\n"]);
                found.push(block);
            }
        } else if let Some(block) = &mut open {
            block.text.extend([line, "\n"]);
            if body.is_empty() && line.contains(':') {
                block.has_headers = true;
            } else {
                body.extend(line.chars().filter(|c| !matches!(c, ' ' | '\t' | '\r')));
            }
        }
    }
    found
}

/// Returns the blocks of a `bytes` field, whose value is base64.
pub(crate) fn blocks_of_bytes(base64: &str) -> Vec<Block> {
    blocks(&String::from_utf8_lossy(&bytes(base64)))
}

/// Decodes the value of a `bytes` field.
pub(crate) fn bytes(base64: &str) -> Vec<u8> {
    STANDARD.decode(base64).unwrap_or_default()
}

fn marker<'a>(line: &'a str, start: &str) -> Option<&'a str> {
    line.strip_prefix(start)?.strip_suffix("-----")
}
