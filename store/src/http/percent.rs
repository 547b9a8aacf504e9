//! Percent-encoding of any bytes, for the v2 store, which holds text.

use gocompat::url::{self, Problem};

/// Undoes the percent-encoding of a path.
pub(super) fn decode_path(path: &str) -> Result<String, Problem> {
    Ok(to_text(&url::unescape(path.as_bytes())?))
}

/// Undoes the percent-encoding of a name or value in a query or form.
pub(super) fn decode_field(text: &[u8]) -> Result<String, Problem> {
    Ok(to_text(&url::unescape_query(text)?))
}

/// Percent-encodes a path.
pub(super) fn encode_path(path: &str) -> String {
    url::escape_path(&to_bytes(path))
}

/// The first of the 256 private-use characters that stand for single bytes.
const BYTE_0: u32 = 0x10_FE00;

fn byte_of(letter: char) -> Option<u8> {
    let byte = u32::from(letter).checked_sub(BYTE_0)?;
    u8::try_from(byte).ok().filter(|it| !it.is_ascii())
}

/// The v2 store holds text, but different bytes must stay different for a compare-and-swap. So each byte that is not
/// UTF-8 becomes a private-use character, as do the bytes of those characters themselves.
fn to_text(bytes: &[u8]) -> String {
    let stand_in = |byte: &u8| char::from_u32(BYTE_0 + u32::from(*byte));
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match byte_of(letter) {
                Some(_) => text.extend(letter.to_string().as_bytes().iter().filter_map(stand_in)),
                None => text.push(letter),
            }
        }
        text.extend(chunk.invalid().iter().filter_map(stand_in));
    }
    text
}

/// Undoes [`to_text`].
fn to_bytes(text: &str) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(text.len());
    for letter in text.chars() {
        match byte_of(letter) {
            Some(byte) => bytes.push(byte),
            None => bytes.extend(letter.encode_utf8(&mut [0; 4]).bytes()),
        }
    }
    bytes
}

/// JSON as Go writes it, with `\ufffd` for each byte that is not UTF-8.
pub(super) fn shown(json: String) -> String {
    if json.is_ascii() {
        return json;
    }
    let bytes = to_bytes(&json);
    let show =
        |it: std::str::Utf8Chunk<'_>| it.valid().to_owned() + &"\\ufffd".repeat(it.invalid().len());
    bytes.utf8_chunks().map(show).collect()
}

#[test]
fn any_bytes_survive_as_text() {
    let stand_in = "\u{10FEFF}".as_bytes();
    for bytes in [b"\xff\xfe", &b"a\xe2\x82"[..], "é€".as_bytes(), stand_in] {
        assert_eq!(to_bytes(&to_text(bytes)), bytes);
    }
    assert_eq!(shown(to_text(stand_in)), "\u{10FEFF}");
    assert_eq!(shown(to_text(b"a\xe2\x82")), r"a\ufffd\ufffd");
}
