//! Go's `%q` formatting of string lists, used in authorization error messages.

#[cfg(test)]
mod tests;

pub(crate) use api::status::text::quote as quoted;

/// A list of strings as `%q` shows it: `["a" "b"]`.
pub(crate) fn quoted_list<S: AsRef<str>>(texts: &[S]) -> String {
    let texts: Vec<String> = texts.iter().map(|text| quoted(text.as_ref())).collect();
    format!("[{}]", texts.join(" "))
}
