//! Field sets for server-side apply: the paths that a manager owns or that a request changed, stored as a trie.

mod encoding;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) use self::encoding::FieldsError;
use super::element::{Path, PathElement};
use crate::status::tally::Tally;

/// A set of fields of an object. A field may be in it without its children, and the other way round.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FieldSet {
    /// The paths of length one.
    members: BTreeSet<PathElement>,
    /// The longer paths, by their first element. No child is empty.
    children: BTreeMap<PathElement, FieldSet>,
}

impl FieldSet {
    /// The empty set.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// A set of paths of field names, which are separated by dots: `metadata.name`.
    #[must_use]
    pub fn of(paths: &[&str]) -> Self {
        let mut set = Self::new();
        for path in paths {
            set.insert(path.split('.').map(PathElement::field).collect());
        }
        set
    }

    /// Adds a path, but not its prefixes. The empty path, which is the whole object, is not added.
    pub fn insert(&mut self, mut path: Path) {
        let Some(last) = path.pop() else {
            return;
        };
        let mut set = self;
        for element in path {
            set = set.children.entry(element).or_default();
        }
        set.members.insert(last);
    }

    /// Adds a direct member.
    pub(super) fn add(&mut self, element: PathElement) {
        self.members.insert(element);
    }

    /// Merges `set` into the subtree below `element`.
    pub(super) fn add_below(&mut self, element: PathElement, set: Self) {
        if set.is_empty() {
            return;
        }
        match self.children.entry(element) {
            Entry::Vacant(entry) => {
                entry.insert(set);
            }
            Entry::Occupied(entry) => entry.into_mut().extend(set),
        }
    }

    /// Replaces the subtree below `element`, unless `set` is empty.
    pub(super) fn put_below(&mut self, element: PathElement, set: Self) {
        if !set.is_empty() {
            self.children.insert(element, set);
        }
    }

    /// Whether nothing is in the set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.members.is_empty() && self.children.is_empty()
    }

    /// Whether a path is in the set itself.
    #[must_use]
    pub fn has(&self, path: &[PathElement]) -> bool {
        let Some((last, parents)) = path.split_last() else {
            return false;
        };
        let mut set = self;
        for element in parents {
            match set.children.get(element) {
                Some(below) => set = below,
                None => return false,
            }
        }
        set.members.contains(last)
    }

    /// Whether `element` is a direct member.
    pub(super) fn has_member(&self, element: &PathElement) -> bool {
        self.members.contains(element)
    }

    /// The subtree below `element`.
    pub(super) fn below(&self, element: &PathElement) -> Option<&Self> {
        self.children.get(element)
    }

    /// The paths in either set.
    #[must_use]
    pub fn union(&self, other: &Self) -> Self {
        let mut both = self.clone();
        both.extend(other.clone());
        both
    }

    /// [`FieldSet::union`] in place.
    pub(super) fn extend(&mut self, other: Self) {
        if self.is_empty() {
            *self = other;
            return;
        }
        self.members.extend(other.members);
        for (element, set) in other.children {
            self.add_below(element, set);
        }
    }

    /// The paths in both sets.
    #[must_use]
    pub(crate) fn intersection(&self, other: &Self) -> Self {
        Self {
            members: self.members.intersection(&other.members).cloned().collect(),
            children: self.each_child(|element, set| Some(set.intersection(other.below(element)?))),
        }
    }

    /// The paths that are not in `other`. A field and its children are separate paths.
    #[must_use]
    pub fn difference(&self, other: &Self) -> Self {
        let mut rest = self.clone();
        rest.subtract(other);
        rest
    }

    /// [`FieldSet::difference`] in place.
    pub(super) fn subtract(&mut self, other: &Self) {
        for member in &other.members {
            self.members.remove(member);
        }
        self.update_common_children(other, Self::subtract);
    }

    /// Removes the paths that are in `other` or below one of its paths.
    pub(super) fn subtract_recursively(&mut self, other: &Self) {
        for member in &other.members {
            self.members.remove(member);
            self.children.remove(member);
        }
        self.update_common_children(other, Self::subtract_recursively);
    }

    fn update_common_children(&mut self, other: &Self, update: fn(&mut Self, &Self)) {
        for (element, theirs) in &other.children {
            if let Some(ours) = self.children.get_mut(element) {
                update(ours, theirs);
                if ours.is_empty() {
                    self.children.remove(element);
                }
            }
        }
    }

    /// Replaces each child for which `is_cut` holds by a member. It may change the children that it keeps.
    pub(super) fn cut(&mut self, mut is_cut: impl FnMut(&PathElement, &mut Self) -> bool) {
        self.children.retain(|element, below| {
            let is_cut = is_cut(element, below);
            if is_cut {
                self.members.insert(element.clone());
            }
            !is_cut
        });
    }

    fn each_child(
        &self,
        transform: impl Fn(&PathElement, &Self) -> Option<Self>,
    ) -> BTreeMap<PathElement, Self> {
        let children = self.children.iter().filter_map(|(element, set)| {
            let set = transform(element, set).filter(|set| !set.is_empty())?;
            Some((element.clone(), set))
        });
        children.collect()
    }

    /// All paths; at each level, members precede subtrees.
    #[must_use]
    pub fn paths(&self) -> Vec<Path> {
        let mut paths = Vec::new();
        self.collect_paths(&mut Vec::new(), &mut paths);
        paths
    }

    /// Adds the texts of the [paths](Self::paths) below `prefix`. Returns false once `tally` admits no more.
    pub(super) fn show_paths(
        &self,
        prefix: &str,
        tally: &mut Tally,
        texts: &mut Vec<String>,
    ) -> bool {
        for member in &self.members {
            let text = format!("{prefix}{member}");
            if !tally.admits_bytes(text.len()) {
                return false;
            }
            texts.push(text);
        }
        let mut children = self.children.iter();
        children.all(|(element, set)| set.show_paths(&format!("{prefix}{element}"), tally, texts))
    }

    fn collect_paths(&self, prefix: &mut Path, paths: &mut Vec<Path>) {
        for member in &self.members {
            let mut path = prefix.clone();
            path.push(member.clone());
            paths.push(path);
        }
        for (element, set) in &self.children {
            prefix.push(element.clone());
            set.collect_paths(prefix, paths);
            prefix.pop();
        }
    }
}

#[cfg(test)]
mod tests;
