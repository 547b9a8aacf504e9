//! The layers of the `pintle` binary: each top-level module uses only those that `main.rs` declares after it, and no
//! command uses another.

use std::collections::BTreeSet;

use super::imports::Import;
use crate::source::{Module, tokens};

/// The layer whose children do not use each other.
const COMMANDS: &str = "commands";

/// The top-level modules, in the order of their declarations.
pub(super) fn of(modules: &[Module]) -> Vec<String> {
    let root = modules.iter().filter(|it| it.path.is_empty());
    let items = root.flat_map(|it| &it.items);
    items.filter_map(|it| tokens::module_name(it)).collect()
}

/// Describes each import that breaks a rule.
pub(super) fn violations(imports: &[Import], layers: &[String]) -> BTreeSet<String> {
    let rank = |path: &[String]| layers.iter().position(|it| Some(it) == path.first());
    let mut violations = BTreeSet::new();
    for import in imports {
        let ranks = rank(&import.from).zip(rank(&import.to));
        if ranks.is_some_and(|(from, to)| to < from) {
            let (from, to) = (import.from.join("::"), import.to.join("::"));
            violations.insert(format!("{from} uses {to}, which is in an earlier layer"));
        }
        if let Some((from, to)) = import.between_children(&[COMMANDS.to_owned()]) {
            violations.insert(format!("{from} uses {to}, which is another command"));
        }
    }
    violations
}
