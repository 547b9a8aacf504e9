//! Key paths of the v2 store, normalized: absolute, with no empty or dot segments and no trailing slash.

/// Normalizes a path, as Go's `path.Clean` does for an absolute one.
#[must_use]
pub(crate) fn clean(path: &str) -> String {
    let mut parts: Vec<&str> = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                parts.pop();
            }
            part => parts.push(part),
        }
    }
    format!("/{}", parts.join("/"))
}

/// Splits a path into parent and name. The root is its own parent.
pub(super) fn split(path: &str) -> (&str, &str) {
    match path.rsplit_once('/') {
        Some(("", name)) => ("/", name),
        Some((parent, name)) => (parent, name),
        None => ("/", path),
    }
}

/// Iterates over a path's ancestors below the root, and then the path itself.
pub(super) fn steps(path: &str) -> impl Iterator<Item = &str> {
    let ends = path.match_indices('/').map(|(at, _)| at).skip(1);
    let ends = ends.chain(std::iter::once(path.len()));
    ends.map(|end| &path[..end]).filter(|step| *step != "/")
}

/// Returns the prefix of all descendants' paths.
pub(super) fn below(path: &str) -> String {
    match path {
        "/" => "/".to_owned(),
        path => format!("{path}/"),
    }
}

/// Whether listings of its directory leave it out.
pub(super) fn is_hidden(path: &str) -> bool {
    split(path).1.starts_with('_')
}

/// Returns whether a watcher of `watched` must not see a change of `changed` below it, because a segment in between is
/// hidden.
pub(super) fn is_hidden_from(watched: &str, changed: &str) -> bool {
    // Watchers of a directory's contents are notified when it is removed.
    let Some(rest) = changed.get(watched.len()..) else {
        return false;
    };
    clean(rest).contains("/_")
}
