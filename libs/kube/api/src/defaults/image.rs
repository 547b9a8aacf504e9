//! The default pull policy of an image reference.

const NAME_BYTES_MAX: usize = 255;

/// Returns `Always` for a well-formed reference to the tag `latest`, which is implied if it has neither tag nor digest.
pub(super) fn pull_policy(image: &str) -> &'static str {
    let (reference, digest) = image
        .split_once('@')
        .map_or((image, None), |(name, digest)| (name, Some(digest)));
    let (name, is_latest) = match reference
        .rsplit_once(':')
        .filter(|(_, tag)| !tag.contains('/'))
    {
        Some((name, tag)) => (name, tag == "latest"),
        None => (reference, digest.is_none()),
    };
    let is_id = image.len() == 64 && image.bytes().all(|c| c.is_ascii_hexdigit());
    if is_latest && !is_id && is_name(name) {
        "Always"
    } else {
        "IfNotPresent"
    }
}

fn is_name(name: &str) -> bool {
    let path = match name.split_once('/') {
        Some((registry, path)) if is_registry(registry) => path,
        _ => name,
    };
    path.len() <= NAME_BYTES_MAX && path.split('/').all(is_component)
}

fn is_registry(registry: &str) -> bool {
    let is_port = |port: &str| !port.is_empty() && port.bytes().all(|c| c.is_ascii_digit());
    let host = registry
        .rsplit_once(':')
        .filter(|(_, port)| is_port(port))
        .map_or(registry, |(host, _)| host);
    if let Some(address) = host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'))
    {
        return !address.is_empty() && address.bytes().all(|c| c.is_ascii_hexdigit() || c == b':');
    }
    let is_alphanumeric = |c: char| c.is_ascii_alphanumeric();
    host.split('.').all(|label| {
        label.starts_with(is_alphanumeric)
            && label.ends_with(is_alphanumeric)
            && label.chars().all(|c| is_alphanumeric(c) || c == '-')
    })
}

/// Lowercase words, joined by `.`, `_`, `__` or any number of dashes.
fn is_component(component: &str) -> bool {
    let is_word = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let is_separator =
        |run: &str| matches!(run, "." | "_" | "__") || run.bytes().all(|c| c == b'-');
    component.starts_with(is_word)
        && component.ends_with(is_word)
        && component.split(is_word).all(is_separator)
}
