//! JSON decoding as lenient as Go's: `null` is treated as a missing value.

use gocompat::quote::quote;
use serde::de::{Deserialize, DeserializeOwned, Deserializer, IgnoredAny};
use serde_json::error::Category;

use super::Error;

/// Deserializes `null` as the default value.
pub(super) fn or_default<'de, D, T>(from: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de> + Default,
{
    Ok(Option::deserialize(from)?.unwrap_or_default())
}

/// Decodes a JSON response. Error messages match Go's.
pub(super) fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, Error> {
    // As in Go, the whole input is validated before any of it is decoded.
    let checked = serde_json::from_slice::<IgnoredAny>(body);
    let read = checked.and_then(|_| serde_json::from_slice(body));
    read.map_err(|why| Error::Other(go_message(body, &why)))
}

fn go_message(body: &[u8], why: &serde_json::Error) -> String {
    let text = why.to_string();
    match why.classify() {
        Category::Eof => "unexpected end of JSON input".to_owned(),
        Category::Data | Category::Io => format!("json: cannot unmarshal: {text}"),
        Category::Syntax => {
            let lines = body.split_inclusive(|byte| *byte == b'\n');
            let before: usize = lines.take(why.line() - 1).map(<[u8]>::len).sum();
            let at = (before + why.column()).saturating_sub(1);
            let byte = body.get(at).copied().unwrap_or_default();
            let shown = quote([byte]);
            let shown = shown.trim_matches('"');
            let position = match text.starts_with("trailing characters") {
                true => "after top-level value",
                false => "looking for beginning of value",
            };
            format!("invalid character '{shown}' {position}")
        }
    }
}
