//! A reader of protobuf's text format that needs no schema. `prost-reflect` would need the specification's `.proto`
//! files, which its test data does not include.

#[derive(Debug, Default)]
pub(crate) struct Node {
    /// A scalar's text, with escapes resolved.
    pub(crate) bytes: Vec<u8>,
    pub(crate) fields: Vec<(String, Node)>,
}

impl Node {
    pub(crate) fn parse(text: &str) -> Self {
        message(&mut text.as_bytes())
    }

    pub(crate) fn all(&self, name: &str) -> impl Iterator<Item = &Self> {
        self.fields
            .iter()
            .filter(move |(field, _)| field == name)
            .map(|(_, node)| node)
    }

    pub(crate) fn get(&self, name: &str) -> Option<&Self> {
        self.all(name).next()
    }

    pub(crate) fn text(&self) -> &str {
        std::str::from_utf8(&self.bytes).expect("a string is UTF-8")
    }

    /// The field of a `oneof`.
    pub(crate) fn only(&self) -> Option<(&str, &Self)> {
        self.fields
            .first()
            .map(|(name, node)| (name.as_str(), node))
    }
}

fn message(rest: &mut &[u8]) -> Node {
    let mut node = Node::default();
    loop {
        let name = match skip(rest) {
            None => return node,
            Some(b'}' | b'>') => {
                take(rest, 1);
                return node;
            }
            Some(b'[') => take(
                rest,
                rest.iter()
                    .position(|byte| *byte == b']')
                    .expect("a closing bracket")
                    + 1,
            ),
            Some(_) => word(rest),
        };
        let name = String::from_utf8_lossy(name).into_owned();
        if skip(rest) == Some(b'[') {
            take(rest, 1);
            while skip(rest) != Some(b']') {
                node.fields.push((name.clone(), value(rest)));
            }
            take(rest, 1);
        } else {
            node.fields.push((name, value(rest)));
        }
    }
}

fn value(rest: &mut &[u8]) -> Node {
    let mut bytes = Vec::new();
    match skip(rest) {
        Some(b'{' | b'<') => {
            take(rest, 1);
            return message(rest);
        }
        Some(b'"' | b'\'') => {
            while let Some(b'"' | b'\'') = skip(rest) {
                string(rest, &mut bytes);
            }
        }
        _ => bytes.extend(word(rest)),
    }
    Node {
        bytes,
        fields: Vec::new(),
    }
}

fn string(rest: &mut &[u8], bytes: &mut Vec<u8>) {
    let quote = take(rest, 1)[0];
    loop {
        match take(rest, 1)[0] {
            byte if byte == quote => return,
            b'\\' if rest[0].is_ascii_digit() => bytes.push(number(rest, 3, 8) as u8),
            b'\\' => match take(rest, 1)[0] {
                b'x' => bytes.push(number(rest, 2, 16) as u8),
                size @ (b'u' | b'U') => {
                    let code = number(rest, if size == b'u' { 4 } else { 8 }, 16);
                    bytes.extend(
                        char::from_u32(code)
                            .expect("a code point")
                            .to_string()
                            .bytes(),
                    );
                }
                letter => bytes.push(
                    b"abtnvfr"
                        .iter()
                        .position(|known| *known == letter)
                        .map_or(letter, |index| 7 + index as u8),
                ),
            },
            byte => bytes.push(byte),
        }
    }
}

fn number(rest: &mut &[u8], most: usize, radix: u32) -> u32 {
    let digits: Vec<u32> = rest
        .iter()
        .take(most)
        .map_while(|byte| char::from(*byte).to_digit(radix))
        .collect();
    take(rest, digits.len());
    digits
        .iter()
        .fold(0, |number, digit| number * radix + digit)
}

fn word<'t>(rest: &mut &'t [u8]) -> &'t [u8] {
    let length = rest
        .iter()
        .take_while(|byte| byte.is_ascii_alphanumeric() || b"_.+-".contains(byte))
        .count();
    assert!(
        length > 0,
        "unexpected text: {}",
        String::from_utf8_lossy(&rest[..rest.len().min(40)])
    );
    take(rest, length)
}

/// Skips blanks, comments and separators, and returns the next byte.
fn skip(rest: &mut &[u8]) -> Option<u8> {
    loop {
        match *rest.first()? {
            b'#' => take(rest, rest.iter().take_while(|byte| **byte != b'\n').count()),
            byte if byte.is_ascii_whitespace() || b":,;".contains(&byte) => take(rest, 1),
            byte => return Some(byte),
        };
    }
}

fn take<'t>(rest: &mut &'t [u8], length: usize) -> &'t [u8] {
    rest.split_off(..length).expect("more text")
}
