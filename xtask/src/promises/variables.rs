//! The environment variables that the product's code names in string literals. Most appear in no help text.

use std::path::Path;

use proc_macro2::TokenTree;

use super::list::Offered;
use crate::source::{self, Module, Tests, tokens};

const PREFIXES: [&str; 4] = ["AWS_", "ETCD", "KUBE", "PINTLE_"];
/// Pintle sets these for itself when it is built, or executes itself again.
const INTERNAL: &[&str] = &[
    "PINTLE_CALLER",
    "PINTLE_GIT_SHA",
    "PINTLE_INHERITED_CHILDREN",
    "PINTLE_IN_ROOTLESS",
    "PINTLE_LOCAL_HOST",
    "PINTLE_NOTIFY_SOCKET",
    "PINTLE_UNDER_INIT",
];

/// Lists the variables of the product's libraries and programs.
pub(super) fn offered(workspace: &Path) -> anyhow::Result<Offered> {
    let mut offered = Offered::default();
    for package in source::packages(workspace)? {
        let is_below = |name| package.directory().starts_with(workspace.join(name));
        if ["benches", "tests", "xtask"].into_iter().any(is_below) {
            continue;
        }
        let targets = package.targets.iter();
        for target in targets.filter(|it| it.is("lib") || it.is("bin")) {
            list(&target.modules(Tests::Skip)?, &mut offered);
        }
    }
    Ok(offered)
}

fn list(modules: &[Module], offered: &mut Offered) {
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

#[test]
fn variables_count_only_outside_tests() {
    let code = r#"fn f() { var("PINTLE_A"); log("PINTLE_B is set"); }
        #[cfg(test)] mod tests { const C: &str = "PINTLE_C"; }"#;
    let workspace = source::fixture::workspace("", &[("src/lib.rs", code)]);
    assert_eq!(offered(workspace.path()).unwrap().lines(), ["PINTLE_A"]);
}
