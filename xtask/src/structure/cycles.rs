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

/// The largest group of siblings, below any module, in which each imports all others directly or indirectly.
pub(super) fn largest(imports: &[Import]) -> Vec<String> {
    let ancestors = imports
        .iter()
        .flat_map(|it| (0..it.from.len()).map(move |depth| &it.from[..depth]));
    let groups = BTreeSet::from_iter(ancestors)
        .into_iter()
        .map(|parent| largest_in(&graph(imports, parent)));
    groups.max_by_key(Vec::len).unwrap_or_default()
}

fn largest_in(graph: &Graph) -> Vec<String> {
    let reach = BTreeMap::from_iter(graph.keys().map(|it| (it, reachable(graph, it))));
    let groups = reach.iter().map(|(start, reached)| {
        let leads_back = |other: &&String| reach.get(*other).is_some_and(|it| it.contains(*start));
        Vec::from_iter(reached.iter().copied().filter(leads_back).cloned())
    });
    groups.max_by_key(Vec::len).unwrap_or_default()
}

/// It includes `start` only if that is in a cycle.
fn reachable<'a>(graph: &'a Graph, start: &'a String) -> BTreeSet<&'a String> {
    let (mut reached, mut open) = (BTreeSet::new(), vec![start]);
    while let Some(module) = open.pop() {
        let imported = graph.get(module).into_iter().flatten();
        open.extend(imported.filter(|it| reached.insert(*it)));
    }
    reached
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
