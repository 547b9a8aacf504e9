//! The YAML of `--config-file`, which [`gocompat::yaml`] reads.
//!
//! Spellings such as `n`, `off` and `010` take their type from the setting, so that `name: n` names a member "n".
//! They are parsed as strings, which [`boolean`] and [`integer`] resolve. Unlike in etcd, they may also be quoted.

use serde_json::Value;

/// The first document of a file.
pub(super) fn parse(bytes: &[u8]) -> Result<Value, gocompat::yaml::Error> {
    gocompat::yaml::read_keeping_text(bytes, is_ambiguous).map(|document| document.value)
}

/// The value of a boolean setting.
pub(super) fn boolean(value: &Value) -> Option<bool> {
    resolve(value)?.as_bool()
}

/// The value of an integer setting. A whole float counts, since it becomes an integer in JSON.
pub(super) fn integer<T: TryFrom<i128>>(value: &Value) -> Option<T> {
    let value = resolve(value)?;
    let number = value.as_number()?;
    // The cast saturates, far beyond what any setting holds.
    let whole = number
        .as_f64()
        .filter(|float| float.fract() == 0.0)
        .map(|float| float as i128);
    T::try_from(number.as_i128().or(whole)?).ok()
}

fn resolve(value: &Value) -> Option<Value> {
    match value.as_str() {
        Some(text) if is_ambiguous(text) => Some(gocompat::yaml::read(text.as_bytes()).ok()?.value),
        _ => Some(value.clone()),
    }
}

/// Whether a scalar may be a YAML 1.1 boolean other than `true` and `false`, or a number with underscores or a base prefix.
fn is_ambiguous(text: &str) -> bool {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let has_prefix = matches!(unsigned.as_bytes(), [b'0', next, ..] if *next != b'.');
    let words = ["y", "yes", "on", "n", "no", "off"];
    has_prefix || text.contains('_') || words.iter().any(|word| text.eq_ignore_ascii_case(word))
}
