//! The environment of the nodes.

use std::collections::BTreeMap;

/// The variables that nodes inherit, in either case.
const INHERITED: [&str; 6] = [
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "NO_PROXY",
    "RUST_LOG",
    "SSL_CERT_DIR",
    "SSL_CERT_FILE",
];

/// The variables of this process that nodes inherit.
pub(crate) fn inherited() -> BTreeMap<String, String> {
    let names = INHERITED
        .into_iter()
        .flat_map(|it| [it.to_owned(), it.to_lowercase()]);
    let set = names.filter_map(|name| Some((name.clone(), std::env::var(name).ok()?)));
    set.collect()
}
