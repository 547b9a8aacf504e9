//! Image reference parsing: validation, the default tag, and the registry host.

#[cfg(test)]
mod tests;

/// Adds the default tag to an image name without tag or digest.
///
/// # Errors
///
/// If the name is invalid, with the message of the `distribution` library.
pub(super) fn with_tag(name: &str) -> Result<String, String> {
    let (rest, digest) = match name.split_once('@') {
        Some((rest, digest)) => (rest, Some(digest)),
        None => (name, None),
    };
    let (repository, tag) = match rest.rsplit_once(':') {
        // A colon before a slash starts a port, not a tag.
        Some((repository, tag)) if !tag.contains('/') => (repository, Some(tag)),
        _ => (rest, None),
    };
    let fail = |cause: &str| Err(format!("couldn't parse image name {name:?}: {cause}"));
    if tag.is_some_and(|tag| !is_tag(tag)) || digest.is_some_and(|digest| !is_digest(digest)) {
        return fail("invalid reference format");
    }
    let path = match repository.split_once('/') {
        Some((host, path)) if is_host(host) => path,
        _ => repository,
    };
    if path.chars().any(|letter| letter.is_ascii_uppercase()) {
        return fail("invalid reference format: repository name must be lowercase");
    }
    if !path.split('/').all(is_path_component) {
        return fail("invalid reference format");
    }
    if tag.is_none() && digest.is_none() {
        return Ok(format!("{name}:latest"));
    }
    Ok(name.to_owned())
}

/// The registry of an image.
pub(super) fn registry(name: &str) -> &str {
    match name.split_once('/') {
        Some((host, _)) if is_host(host) => host,
        _ => "docker.io",
    }
}

/// An image's name with its registry, and without tag and digest: `docker.io/library/nginx`.
pub(super) fn repository(name: &str) -> String {
    let (host, path) = name
        .split_once('/')
        .filter(|it| is_host(it.0))
        .unwrap_or(("docker.io", name));
    let path = path.split([':', '@']).next().unwrap_or(path);
    match host {
        "docker.io" if !path.contains('/') => format!("{host}/library/{path}"),
        _ => format!("{host}/{path}"),
    }
}

fn is_host(part: &str) -> bool {
    part.contains(['.', ':']) || part == "localhost"
}

fn is_tag(tag: &str) -> bool {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "_.-".contains(letter);
    !tag.is_empty()
        && tag.len() <= 128
        && tag.chars().all(is_allowed)
        && !tag.starts_with(['.', '-'])
}

fn is_digest(digest: &str) -> bool {
    let Some((algorithm, hex)) = digest.split_once(':') else {
        return false;
    };
    !algorithm.is_empty() && hex.len() >= 32 && hex.chars().all(|it| it.is_ascii_hexdigit())
}

fn is_path_component(part: &str) -> bool {
    let is_allowed = |letter: char| {
        letter.is_ascii_lowercase() || letter.is_ascii_digit() || "_.-".contains(letter)
    };
    let edges = ['_', '.', '-'];
    !part.is_empty()
        && part.chars().all(is_allowed)
        && !part.starts_with(edges)
        && !part.ends_with(edges)
}
