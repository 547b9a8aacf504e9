//! The mapping between property names and CEL identifiers.

use crate::types::is_reserved;

const ESCAPES: [(&str, &str); 4] = [
    ("__", "underscores"),
    (".", "dot"),
    ("-", "dash"),
    ("/", "slash"),
];

/// The identifier of a property, or `None` if CEL cannot name it.
#[must_use]
pub(crate) fn escape(property: &str) -> Option<String> {
    if is_reserved(property) {
        return Some(format!("__{property}__"));
    }
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_.-/".contains(&byte);
    if property.bytes().next()?.is_ascii_digit() || !property.bytes().all(allowed) {
        return None;
    }
    let replace = |text: String, (plain, word): &(&str, &str)| {
        if text.contains(plain) {
            text.replace(plain, &format!("__{word}__"))
        } else {
            text
        }
    };
    Some(ESCAPES.iter().fold(property.to_owned(), replace))
}

/// The property that an identifier names, or `None` if it has an unknown escape.
#[must_use]
pub(crate) fn unescape(identifier: &str) -> Option<String> {
    let mut property = String::new();
    let mut rest = identifier;
    while let Some(start) = rest.find("__") {
        let inner = rest[start + 2..].split_once("__");
        let Some((word, tail)) = inner.filter(|(word, _)| !word.is_empty() && !word.contains('_'))
        else {
            property.push_str(&rest[..=start]);
            rest = &rest[start + 1..];
            continue;
        };
        property.push_str(&rest[..start]);
        match ESCAPES.iter().find(|(_, known)| *known == word) {
            Some((plain, _)) => property.push_str(plain),
            None if is_reserved(word) && identifier.len() == word.len() + 4 => {
                property.push_str(word)
            }
            None => return None,
        }
        rest = tail;
    }
    Some(property + rest)
}
