//! Import cycles between the top-level modules of a crate. Test code may import anything.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use proc_macro2::TokenTree;

use crate::source::Module;
use crate::source::tokens::{self, is_punct, is_word};

/// Every module re-exports its own old names from this one.
const ALIASES: &str = "deprecated";

type Graph<'a> = BTreeMap<&'a str, BTreeSet<String>>;

/// Returns cycles such as `a -> b -> a`. Every module that is in a cycle appears in at least one.
pub(super) fn find(modules: &[Module]) -> Vec<String> {
    let graph = graph(modules);
    let mut cycles: Vec<Vec<&str>> = Vec::new();
    for module in graph.keys() {
        if !cycles.iter().any(|cycle| cycle.contains(module)) {
            cycles.extend(shortest_cycle(&graph, module));
        }
    }
    cycles.iter().map(|cycle| cycle.join(" -> ")).collect()
}

fn graph(modules: &[Module]) -> Graph<'_> {
    let origins = origins(modules);
    let mut graph = Graph::new();
    for module in modules.iter().filter(|it| !it.is_test) {
        let Some(top) = module.path.first().filter(|it| *it != ALIASES) else {
            continue;
        };
        let imports = graph.entry(top).or_default();
        for item in module.items.iter().filter(|it| !tokens::is_for_tests(it)) {
            tokens::walk(item, &mut |level| {
                for name in root_names(level, module.path.len()) {
                    imports.extend(origins.get(&name).cloned());
                }
            });
        }
        imports.remove(top);
    }
    graph
}

/// Maps the names in the crate's root to the modules that they come from.
fn origins(modules: &[Module]) -> BTreeMap<String, String> {
    let mut origins = BTreeMap::new();
    let root = modules.iter().filter(|it| it.path.is_empty());
    let items = root.flat_map(|it| &it.items);
    let uses =
        items.filter_map(|it| syn::parse2::<syn::ItemUse>(it.iter().cloned().collect()).ok());
    for import in uses.flat_map(|it| tokens::imports(&it.tree, &[])) {
        let mut path = import.path.into_iter();
        let module = path.find(|it| it != "crate" && it != "self");
        origins.extend(import.name.zip(module));
    }
    let tops = modules.iter().filter_map(|it| it.path.first());
    origins.extend(tops.map(|it| (it.clone(), it.clone())));
    origins
}

/// The names that follow `crate::`, or as many `super::` as lead from a module at `depth` to the root.
fn root_names(tokens: &[TokenTree], depth: usize) -> Vec<String> {
    let mut names = Vec::new();
    let mut climbed = 0;
    for window in tokens.windows(4) {
        let [TokenTree::Ident(word), TokenTree::Punct(colon), _, next] = window else {
            continue;
        };
        if colon.as_char() != ':' {
            continue;
        }
        climbed += usize::from(word == "super");
        if is_word(next, "super") {
            continue;
        }
        if climbed == depth || word == "crate" {
            if let TokenTree::Group(list) = next {
                let list = Vec::from_iter(list.stream());
                let paths = list.split(|it| is_punct(it, ','));
                names.extend(paths.filter_map(|it| Some(it.first()?.to_string())));
            } else {
                names.push(next.to_string());
            }
        }
        climbed = 0;
    }
    names
}

fn shortest_cycle<'a>(graph: &'a Graph<'_>, start: &'a str) -> Option<Vec<&'a str>> {
    let mut seen = BTreeSet::new();
    let mut paths = VecDeque::from([vec![start]]);
    while let Some(path) = paths.pop_front() {
        for next in graph.get(*path.last()?).into_iter().flatten() {
            let longer = [&path[..], &[next.as_str()]].concat();
            if next == start {
                return Some(longer);
            }
            if seen.insert(next) {
                paths.push_back(longer);
            }
        }
    }
    None
}
