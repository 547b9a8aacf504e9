//! URL percent-encoding and decoding, as in Go's `net/url`.

/// Undoes the percent-encoding of a path.
///
/// # Errors
/// The input is malformed; the message is Go's.
pub(super) fn decode_path(path: &str) -> Result<String, String> {
    decode(path.as_bytes(), false)
}

/// Percent-encodes a path.
pub(super) fn encode_path(path: &str) -> String {
    let mut out = String::with_capacity(path.len());
    for byte in to_bytes(path) {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' => out.push(byte.into()),
            b'-' | b'_' | b'.' | b'~' | b'/' | b'$' | b'&' | b'+' | b':' | b'=' | b'@' => {
                out.push(byte.into());
            }
            _ => out.push_str(&format!("%{byte:02X}")),
        }
    }
    out
}

/// Percent-decodes text. Bytes that are not UTF-8 are kept as [`to_text`] says.
///
/// # Errors
/// The input is malformed; the message is Go's.
pub(super) fn decode(text: &[u8], plus_is_space: bool) -> Result<String, String> {
    let mut decoded = Vec::with_capacity(text.len());
    let mut rest = text;
    while let [first, after @ ..] = rest {
        rest = after;
        match first {
            b'%' => {
                let digits = after.get(..2).and_then(|hex| std::str::from_utf8(hex).ok());
                let byte = digits
                    .filter(|hex| hex.bytes().all(|digit| digit.is_ascii_hexdigit()))
                    .and_then(|hex| u8::from_str_radix(hex, 16).ok());
                let Some(byte) = byte else {
                    let shown = &after[..after.len().min(2)];
                    let shown = format!("%{}", String::from_utf8_lossy(shown));
                    return Err(format!(
                        "invalid URL escape {}",
                        crate::config::quote(&shown)
                    ));
                };
                decoded.push(byte);
                rest = &after[2..];
            }
            b'+' if plus_is_space => decoded.push(b' '),
            byte => decoded.push(*byte),
        }
    }
    Ok(to_text(&decoded))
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
