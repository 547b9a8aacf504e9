//! Splits source text into tokens.

use super::tokens::{SPELLINGS, Token, Tokens};

/// The tokens, the last of which is the end, and the ranges of text that are no token.
pub(super) fn tokenize(source: &str) -> (Vec<Token>, Vec<std::ops::Range<usize>>) {
    let (mut tokens, mut unrecognized) = (Vec::new(), Vec::new());
    let mut start = 0;
    while start < source.len() {
        let rest = &source[start..];
        let blank = match rest.as_bytes() {
            [b'/', b'/', ..] => rest.find('\n').unwrap_or(rest.len()),
            bytes => span(bytes, u8::is_ascii_whitespace),
        };
        start += match (blank, scan(rest.as_bytes())) {
            (1.., _) => blank,
            (0, Ok((kind, length))) => {
                tokens.push(Token {
                    kind,
                    start,
                    end: start + length,
                });
                length
            }
            (0, Err(valid)) => {
                let length = valid + rest[valid..].chars().next().map_or(0, char::len_utf8);
                unrecognized.push(start..start + length);
                length
            }
        };
    }
    tokens.push(Token {
        kind: Tokens::END,
        start,
        end: start,
    });
    (tokens, unrecognized)
}

/// The contents of a string or bytes token.
pub(super) fn unquote(token: &str, is_bytes: bool) -> Result<Vec<u8>, &'static str> {
    let quoted = token.trim_start_matches(['b', 'B', 'r', 'R']);
    let is_raw = token[..token.len() - quoted.len()].contains(['r', 'R']);
    let quotes = if quoted.len() >= 6 && quoted.as_bytes()[1] == quoted.as_bytes()[0] {
        3
    } else {
        1
    };
    let text = quoted[quotes..quoted.len() - quotes]
        .replace("\r\n", "\n")
        .replace('\r', "\n");
    if is_raw {
        return Ok(text.into_bytes());
    }
    let mut contents = Vec::with_capacity(text.len());
    let mut rest = text.as_str();
    while let Some((plain, escaped)) = rest.split_once('\\') {
        contents.extend(plain.bytes());
        let length = escape_length(escaped.as_bytes()).map_err(|_| "unable to unescape string")?;
        let digits = |from: usize, radix| {
            u32::from_str_radix(&escaped[from..length], radix).unwrap_or(u32::MAX)
        };
        let code = match escaped.as_bytes()[0] {
            b'u' | b'U' if is_bytes => return Err("unable to unescape string"),
            b'x' | b'X' | b'u' | b'U' => digits(1, 16),
            b'0'..=b'3' => digits(0, 8),
            letter => b"abtnvfr"
                .iter()
                .position(|known| *known == letter)
                .map_or(letter.into(), |index| 7 + index as u32),
        };
        if is_bytes {
            contents.push(code as u8);
        } else {
            let character = char::from_u32(code).ok_or("invalid unicode code point")?;
            contents.extend(character.encode_utf8(&mut [0; 4]).bytes());
        }
        rest = &escaped[length..];
    }
    contents.extend(rest.bytes());
    Ok(contents)
}

/// The longest token at the start of the text, or how many bytes could begin one.
fn scan(text: &[u8]) -> Result<(Tokens, usize), usize> {
    let is_word = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_';
    let spelled = |length| {
        let known = SPELLINGS
            .iter()
            .find(|(_, spelling)| Some(spelling.as_bytes()) == text.get(..length));
        known.map(|(kind, _)| (*kind, length))
    };
    match text {
        [b'"' | b'\'', ..] => Ok((Tokens::STRING, quoted(text, false)?)),
        [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => Ok(number(text)),
        [b'`', rest @ ..] => match span(rest, |byte| is_word(byte) || b".-/ ".contains(byte)) {
            length @ 1.. if rest.get(length) == Some(&b'`') => {
                Ok((Tokens::QUOTED_IDENT, length + 2))
            }
            length => Err(length + 1),
        },
        [first, ..] if is_word(first) => {
            let length = span(text, is_word);
            Ok(prefixed_string(text, length)
                .or_else(|| spelled(length))
                .unwrap_or((Tokens::IDENT, length)))
        }
        _ => spelled(2)
            .or_else(|| spelled(1))
            .ok_or(usize::from(matches!(text, [b'=' | b'&' | b'|', ..]))),
    }
}

fn prefixed_string(text: &[u8], prefix: usize) -> Option<(Tokens, usize)> {
    let (kind, is_raw) = match text[..prefix] {
        [b'r' | b'R'] => (Tokens::STRING, true),
        [b'b' | b'B'] => (Tokens::BYTES, false),
        [b'b' | b'B', b'r' | b'R'] => (Tokens::BYTES, true),
        _ => return None,
    };
    matches!(text.get(prefix)?, b'"' | b'\'').then_some(())?;
    Some((kind, prefix + quoted(&text[prefix..], is_raw).ok()?))
}

/// The length of a quoted string. An unterminated `"""` is the empty string and another quote.
fn quoted(text: &[u8], is_raw: bool) -> Result<usize, usize> {
    let until = |quote: &[u8]| {
        let mut at = quote.len();
        loop {
            at += match &text[at..] {
                rest if rest.starts_with(quote) => return Ok(at + quote.len()),
                [] => return Err(at),
                [b'\n' | b'\r', ..] if quote.len() == 1 => return Err(at),
                [b'\\', rest @ ..] if !is_raw => {
                    1 + escape_length(rest).map_err(|valid| at + 1 + valid)?
                }
                _ => 1,
            };
        }
    };
    let triple = [text[0]; 3];
    if text.starts_with(&triple) {
        until(&triple).or(Ok(2))
    } else {
        until(&text[..1])
    }
}

/// The length of what follows a backslash, or how many bytes of it are valid.
fn escape_length(text: &[u8]) -> Result<usize, usize> {
    let (digits, radix) = match text.first() {
        Some(b'x' | b'X') => (2, 16),
        Some(b'u') => (4, 16),
        Some(b'U') => (8, 16),
        Some(b'0'..=b'3') => (2, 8),
        Some(letter) if b"abfnrtv\"'\\?`".contains(letter) => return Ok(1),
        _ => return Err(0),
    };
    let found = text[1..]
        .iter()
        .take(digits)
        .take_while(|byte| char::from(**byte).is_digit(radix))
        .count();
    if found == digits {
        Ok(1 + digits)
    } else {
        Err(1 + found)
    }
}

fn number(text: &[u8]) -> (Tokens, usize) {
    let digits = |from: usize| from + span(&text[from..], u8::is_ascii_digit);
    let integer = |end: usize| match text.get(end) {
        Some(b'u' | b'U') => (Tokens::UINT, end + 1),
        _ => (Tokens::INT, end),
    };
    if matches!(text, [b'0', b'x', digit, ..] if digit.is_ascii_hexdigit()) {
        return integer(2 + span(&text[2..], u8::is_ascii_hexdigit));
    }
    let whole = digits(0);
    let mantissa = if let [b'.', b'0'..=b'9', ..] = text[whole..] {
        digits(whole + 1)
    } else {
        whole
    };
    match text[mantissa..] {
        [b'e' | b'E', b'0'..=b'9', ..] | [b'e' | b'E', b'+' | b'-', b'0'..=b'9', ..] => {
            (Tokens::FLOAT, digits(mantissa + 2))
        }
        _ if mantissa > whole => (Tokens::FLOAT, mantissa),
        _ => integer(whole),
    }
}

fn span(text: &[u8], accept: impl Fn(&u8) -> bool) -> usize {
    text.iter().take_while(|byte| accept(byte)).count()
}
