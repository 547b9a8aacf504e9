//! The environment variables that the product's code names in string literals. Most appear in no help text.

use proc_macro2::TokenTree;

use super::list::Offered;
use crate::source::{Module, tokens};

const PREFIXES: [&str; 4] = ["AWS_", "ETCD", "KUBE", "PINTLE_"];
/// Pintle sets these for itself when it executes itself again.
const INTERNAL: &[&str] = &[
    "PINTLE_INHERITED_CHILDREN",
    "PINTLE_IN_ROOTLESS",
    "PINTLE_NOTIFY_SOCKET",
    "PINTLE_UNDER_INIT",
];

/// Lists the variables in the modules of a target.
pub(super) fn list(modules: &[Module], offered: &mut Offered) {
    let items = modules.iter().flat_map(|module| &module.items);
    for item in items.filter(|it| !tokens::is_for_tests(it)) {
        tokens::walk(item, &mut |level| {
            for token in level {
                if let TokenTree::Literal(literal) = token
                    && let Some(name) = variable(&literal.to_string())
                    && !INTERNAL.contains(&name)
                {
                    offered.add(name, "");
                }
            }
        });
    }
}

fn variable(literal: &str) -> Option<&str> {
    let name = literal.strip_prefix('"')?.strip_suffix('"')?;
    let is_name = name
        .bytes()
        .all(|it| matches!(it, b'A'..=b'Z' | b'0'..=b'9' | b'_'));
    (is_name && PREFIXES.iter().any(|it| name.starts_with(it))).then_some(name)
}
