//! Import cycles between the children of a module.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::imports::Import;

type Graph = BTreeMap<String, BTreeSet<String>>;

/// Returns cycles such as `a -> b -> a`. Every child that is in a cycle appears in at least one.
pub(super) fn find(imports: &[Import], parent: &[String]) -> Vec<String> {
    let graph = graph(imports, parent);
    let mut cycles: Vec<Vec<&str>> = Vec::new();
    for module in graph.keys() {
        if !cycles.iter().any(|cycle| cycle.contains(&module.as_str())) {
            cycles.extend(shortest_cycle(&graph, module));
        }
    }
    cycles.iter().map(|cycle| cycle.join(" -> ")).collect()
}

fn graph(imports: &[Import], parent: &[String]) -> Graph {
    let mut graph = Graph::new();
    for (from, to) in imports.iter().filter_map(|it| it.between_children(parent)) {
        graph.entry(from).or_default().insert(to);
    }
    graph
}

fn shortest_cycle<'a>(graph: &'a Graph, start: &'a str) -> Option<Vec<&'a str>> {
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
