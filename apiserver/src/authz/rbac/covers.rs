//! RBAC rule coverage: whether one set of rules allows everything that another allows (Kubernetes' `rbac/validation`).

use std::collections::{HashMap, HashSet};

use super::Rule;
use super::rule::has_url;

/// About what a subrule with short strings takes.
const SUBRULE_BYTES: usize = 256;

/// Returns the permissions in `wanted` that `held` does not cover, as subrules of one verb on one resource or URL.
///
/// Each subrule is checked by itself, so several held rules can cover one rule together.
#[must_use]
pub fn uncovered(held: &[Rule], wanted: &[Rule]) -> Vec<Rule> {
    let wanted = wanted.iter().filter(|rule| !is_covered_whole(held, rule));
    let subrules = wanted.flat_map(subrules);
    subrules
        .filter(|subrule| !held.iter().any(|rule| covers(rule, subrule)))
        .collect()
}

/// Counts the subrules to compare, which is the product of a rule's list lengths. Rules that a single held rule covers
/// are not counted. A subrule copies its strings, so one with long ones counts several times.
#[must_use]
pub(crate) fn subrule_count(held: &[Rule], wanted: &[Rule]) -> usize {
    let wanted = wanted.iter().filter(|rule| !is_covered_whole(held, rule));
    let sizes = wanted.map(|rule| {
        let names = rule.names.len().max(1);
        let lists = [&rule.resources, &rule.verbs].map(Vec::len);
        let on_resources = lists
            .into_iter()
            .fold(rule.groups.len(), usize::saturating_mul);
        let on_paths = rule.urls.len().saturating_mul(rule.verbs.len());
        let longest = |list: &Vec<String>| list.iter().map(String::len).max().unwrap_or(0);
        let lists = [
            &rule.groups,
            &rule.resources,
            &rule.verbs,
            &rule.names,
            &rule.urls,
        ];
        let weight = 1 + lists.map(longest).iter().sum::<usize>() / SUBRULE_BYTES;
        let count = on_resources.saturating_mul(names).saturating_add(on_paths);
        count.saturating_mul(weight)
    });
    sizes.fold(0, usize::saturating_add)
}

/// Whether a single held rule covers all of `rule`, which avoids splitting it. Resource names do not apply to URLs, so
/// a rule with both must be split.
fn is_covered_whole(held: &[Rule], rule: &Rule) -> bool {
    let is_mixed = !rule.urls.is_empty() && !rule.names.is_empty();
    !is_mixed && held.iter().any(|held| covers(held, rule))
}

/// Splits a rule into subrules of one verb on one resource or URL.
fn subrules(rule: &Rule) -> Vec<Rule> {
    let mut subrules = Vec::new();
    let names: Vec<Vec<String>> = match rule.names.as_slice() {
        [] => vec![Vec::new()],
        names => names.iter().map(|name| vec![name.clone()]).collect(),
    };
    for group in &rule.groups {
        for resource in &rule.resources {
            for verb in &rule.verbs {
                subrules.extend(names.iter().map(|names| Rule {
                    verbs: vec![verb.clone()],
                    groups: vec![group.clone()],
                    resources: vec![resource.clone()],
                    names: names.clone(),
                    urls: Vec::new(),
                }));
            }
        }
    }
    for url in &rule.urls {
        subrules.extend(rule.verbs.iter().map(|verb| Rule {
            verbs: vec![verb.clone()],
            urls: vec![url.clone()],
            ..Rule::default()
        }));
    }
    subrules
}

fn covers(held: &Rule, subrule: &Rule) -> bool {
    let all = |held: &[String], wanted: &[String]| match wanted {
        [one] => held.contains(one),
        wanted => {
            let held: HashSet<&String> = held.iter().collect();
            wanted.iter().all(|one| held.contains(one))
        }
    };
    let star = |list: &[String]| list.iter().any(|one| one == "*");
    let has_names = match subrule.names.is_empty() {
        true => held.names.is_empty(),
        false => held.names.is_empty() || all(&held.names, &subrule.names),
    };
    (star(&held.verbs) || all(&held.verbs, &subrule.verbs))
        && (star(&held.groups) || all(&held.groups, &subrule.groups))
        && (star(&held.resources) || subrule.resources.iter().all(|one| has_resource(held, one)))
        && has_names
        && subrule
            .urls
            .iter()
            .all(|path| held.urls.iter().any(|url| has_url(url, path)))
}

fn has_resource(held: &Rule, resource: &str) -> bool {
    if held.resources.iter().any(|one| one == resource) {
        return true;
    }
    let Some((_, part)) = resource.split_once('/') else {
        return false;
    };
    let mut held = held.resources.iter();
    held.any(|one| one.strip_prefix("*/") == Some(part))
}

/// Merges rules for the same resource that differ only in their verbs.
#[must_use]
pub(crate) fn compacted(rules: &[Rule]) -> Vec<Rule> {
    let mut compact: Vec<Rule> = Vec::new();
    let mut known: HashMap<(&str, &str, Option<&str>), usize> = HashMap::new();
    for rule in rules {
        let key = match (rule.groups.as_slice(), rule.resources.as_slice()) {
            ([group], [resource]) if rule.names.len() <= 1 && rule.urls.is_empty() => {
                let name = rule.names.first().map(String::as_str);
                Some((group.as_str(), resource.as_str(), name))
            }
            _ => None,
        };
        match key.and_then(|key| known.get(&key)) {
            Some(&at) => compact[at].verbs.extend_from_slice(&rule.verbs),
            None => {
                known.extend(key.map(|key| (key, compact.len())));
                compact.push(rule.clone());
            }
        }
    }
    compact
}
