//! The MVCC key index: a counted B+-tree from key to versions.
//!
//! The counts make `count`, and skipping of deleted keys or of keys without history, cost
//! O(log n) instead of a walk.
//!
//! Invariants:
//!
//! - keys in a leaf ascend, and every entry has at least one version;
//! - forevery child but the first of a branch, its key <= all keys below it, and > all keys of the
//!   children before it (the key of the first child is not used: it counts as minus infinity);
//! - `sums` of a child equal what a walk of the child would count;
//! - only the root may be empty.

mod row;

use std::ops::{AddAssign, ControlFlow, SubAssign};

use self::row::Row;
use super::entry::{Entry, Versions};
use super::revision::Version;

/// Entries of a full leaf, and children of a full branch. Tests use small nodes, to have deep trees of few keys.
const NODE_MAX: usize = if cfg!(test) { 8 } else { 64 };

/// The counts of a subtree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Sums {
    /// Keys whose newest version is not a deletion.
    pub(super) live: usize,
    /// Number of keys.
    pub(super) keys: usize,
    /// Versions of all keys.
    pub(super) versions: usize,
}

impl Sums {
    fn of(versions: &Versions) -> Self {
        Self {
            live: usize::from(versions.is_live()),
            keys: 1,
            versions: versions.as_slice().len(),
        }
    }
}

impl AddAssign for Sums {
    fn add_assign(&mut self, other: Self) {
        self.live += other.live;
        self.keys += other.keys;
        self.versions += other.versions;
    }
}

impl SubAssign for Sums {
    fn sub_assign(&mut self, other: Self) {
        self.live -= other.live;
        self.keys -= other.keys;
        self.versions -= other.versions;
    }
}

/// The subtrees that a traversal may skip.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Skip {
    /// Visit every entry.
    Nothing,
    /// Skip subtrees in which every key is deleted.
    Dead,
    /// Skip subtrees in which no key has history or is deleted.
    Plain,
}

impl Skip {
    fn skips(self, sums: Sums) -> bool {
        match self {
            Self::Nothing => false,
            Self::Dead => sums.live == 0,
            Self::Plain => sums.versions == sums.live,
        }
    }
}

#[derive(Debug)]
enum Node {
    Leaf(Row<Versions>),
    Branch(Row<Child>),
}

#[derive(Debug)]
struct Child {
    sums: Sums,
    node: Node,
}

/// The change that an edit makes to the sums of its ancestors.
#[derive(Debug, Default)]
struct Delta {
    minus: Sums,
    plus: Sums,
}

impl Delta {
    fn apply(&self, sums: &mut Sums) {
        *sums += self.plus;
        *sums -= self.minus;
    }
}

/// A B+-tree of index entries, with counts per subtree.
#[derive(Debug)]
pub(super) struct Tree {
    root: Node,
    sums: Sums,
}

/// End of a range: `None` is open.
pub(super) type End<'a> = Option<&'a [u8]>;

impl Tree {
    pub(super) fn new() -> Self {
        Self {
            root: Node::Leaf(Row::new()),
            sums: Sums::default(),
        }
    }

    pub(super) fn sums(&self) -> Sums {
        self.sums
    }

    pub(super) fn get(&self, key: &[u8]) -> Option<Entry<'_>> {
        let mut node = &self.root;
        loop {
            match node {
                Node::Leaf(entries) => {
                    let at = entries.search(0, key).ok()?;
                    return Some(entry(entries, at));
                }
                Node::Branch(children) => node = &children.items()[child_of(children, key)].node,
            }
        }
    }

    /// Appends the version that `make` derives from the key's newest one, in one descent.
    pub(super) fn push(&mut self, key: &[u8], make: impl FnOnce(Option<&Version>) -> Version) {
        let (delta, split) = insert(&mut self.root, key, make);
        delta.apply(&mut self.sums);
        if let Some(right) = split {
            let mut left_sums = self.sums;
            left_sums -= right.sums;
            let left = Child {
                sums: left_sums,
                node: std::mem::replace(&mut self.root, Node::Leaf(Row::new())),
            };
            let mut children = Row::new();
            adopt(&mut children, 0, left);
            adopt(&mut children, 1, right);
            self.root = Node::Branch(children);
        }
    }

    /// Changes the versions of `key`, if it exists. `edit` returns false to remove the key.
    pub(super) fn edit(&mut self, key: &[u8], edit: impl FnOnce(&mut Versions) -> bool) {
        let delta = edit_node(&mut self.root, key, edit);
        delta.apply(&mut self.sums);
        while let Node::Branch(children) = &mut self.root
            && children.len() <= 1
        {
            self.root = match children.len() {
                1 => children.remove(0).node,
                _ => Node::Leaf(Row::new()),
            };
        }
    }

    /// Visits the entries of `[from, end)` in key order until `visit` breaks.
    pub(super) fn visit<'a>(
        &'a self,
        from: &[u8],
        end: End<'_>,
        skip: Skip,
        mut visit: impl FnMut(Entry<'a>) -> ControlFlow<()>,
    ) {
        let _ = visit_node(&self.root, Some(from), end, skip, &mut visit);
    }

    /// Number of live keys in `[from, end)`, in O(log n).
    pub(super) fn count_live(&self, from: &[u8], end: End<'_>) -> usize {
        let upto = match end {
            None => self.sums.live,
            Some(end) if end <= from => return 0,
            Some(end) => self.live_before(end),
        };
        upto - self.live_before(from)
    }

    /// Number of live keys below `key`.
    fn live_before(&self, key: &[u8]) -> usize {
        let mut node = &self.root;
        let mut count = 0;
        loop {
            match node {
                Node::Leaf(entries) => {
                    let before = &entries.items()[..entries.search(0, key).unwrap_or_else(|at| at)];
                    return count + before.iter().filter(|versions| versions.is_live()).count();
                }
                Node::Branch(children) => {
                    let at = child_of(children, key);
                    count += children.items()[..at]
                        .iter()
                        .map(|c| c.sums.live)
                        .sum::<usize>();
                    node = &children.items()[at].node;
                }
            }
        }
    }

    /// Walks the whole tree and panics where an invariant does not hold.
    #[cfg(test)]
    pub(super) fn check(&self) {
        let sums = check_node(&self.root, None, None, true);
        assert_eq!(sums, self.sums, "sums of the root");
    }
}

impl Child {
    fn of_leaf(entries: Row<Versions>) -> Self {
        let mut sums = Sums::default();
        for versions in entries.items() {
            sums += Sums::of(versions);
        }
        Self {
            sums,
            node: Node::Leaf(entries),
        }
    }

    fn of_branch(children: Row<Child>) -> Self {
        let mut sums = Sums::default();
        for child in children.items() {
            sums += child.sums;
        }
        Self {
            sums,
            node: Node::Branch(children),
        }
    }
}

fn entry(entries: &Row<Versions>, at: usize) -> Entry<'_> {
    Entry {
        key: entries.key(at),
        versions: &entries.items()[at],
    }
}

/// Returns the child whose range contains `key`.
fn child_of(children: &Row<Child>, key: &[u8]) -> usize {
    children.search(1, key).unwrap_or_else(|after| after - 1)
}

/// Inserts one half of a split node into a branch.
fn adopt(children: &mut Row<Child>, at: usize, half: Child) {
    let low = match &half.node {
        Node::Leaf(entries) => entries.key(0).to_vec(),
        Node::Branch(children) => children.key(0).to_vec(),
    };
    children.insert(at, &low, half);
}

fn insert(
    node: &mut Node,
    key: &[u8],
    make: impl FnOnce(Option<&Version>) -> Version,
) -> (Delta, Option<Child>) {
    match node {
        Node::Leaf(entries) => match entries.search(0, key) {
            Ok(at) => {
                let versions = entries.item_mut(at);
                let minus = Sums::of(versions);
                let version = make(Some(versions.last()));
                versions.push(version);
                let plus = Sums::of(versions);
                (Delta { minus, plus }, None)
            }
            Err(at) => {
                let versions = Versions::One(make(None));
                let delta = Delta {
                    minus: Sums::default(),
                    plus: Sums::of(&versions),
                };
                entries.insert(at, key, versions);
                (delta, split_if_full(entries, at).map(Child::of_leaf))
            }
        },
        Node::Branch(children) => {
            let at = child_of(children, key);
            let child = children.item_mut(at);
            let (delta, split) = insert(&mut child.node, key, make);
            delta.apply(&mut child.sums);
            let Some(right) = split else {
                return (delta, None);
            };
            child.sums -= right.sums;
            adopt(children, at + 1, right);
            (delta, split_if_full(children, at + 1).map(Child::of_branch))
        }
    }
}

/// The right half of a node that has just grown at `at`, if it is too large now. Growth at the end
/// means that keys arrive in order: then the left half stays full.
fn split_if_full<T>(row: &mut Row<T>, at: usize) -> Option<Row<T>> {
    let len = row.len();
    (len > NODE_MAX).then(|| row.split_off(if at + 1 == len { at } else { len / 2 }))
}

fn edit_node(node: &mut Node, key: &[u8], edit: impl FnOnce(&mut Versions) -> bool) -> Delta {
    match node {
        Node::Leaf(entries) => {
            let Ok(at) = entries.search(0, key) else {
                return Delta::default();
            };
            let versions = entries.item_mut(at);
            let minus = Sums::of(versions);
            let plus = if edit(versions) {
                Sums::of(versions)
            } else {
                entries.remove(at);
                Sums::default()
            };
            Delta { minus, plus }
        }
        Node::Branch(children) => {
            let at = child_of(children, key);
            let child = children.item_mut(at);
            let delta = edit_node(&mut child.node, key, edit);
            delta.apply(&mut child.sums);
            if delta.plus.keys < delta.minus.keys {
                tidy(children, at);
            }
            delta
        }
    }
}

/// Removes the child at `at` if it is empty, or joins it with a neighbour if both are small.
fn tidy(children: &mut Row<Child>, at: usize) {
    let len = children.items()[at].node.len();
    if len == 0 {
        children.remove(at);
        return;
    }
    if len > NODE_MAX / 4 || children.len() < 2 {
        return;
    }
    let left = if at + 1 < children.len() { at } else { at - 1 };
    let pair = &children.items()[left..=left + 1];
    if pair[0].node.len() + pair[1].node.len() > NODE_MAX * 3 / 4 {
        return;
    }
    let low = children.key(left + 1).to_vec();
    let right = children.remove(left + 1);
    let left = children.item_mut(left);
    match (&mut left.node, right.node) {
        (Node::Leaf(entries), Node::Leaf(more)) => entries.append(more),
        (Node::Branch(children), Node::Branch(mut more)) => {
            // It is no longer the first child, so its lower bound now matters.
            children.insert(children.len(), &low, more.remove(0));
            children.append(more);
        }
        _ => unreachable!("all leaves of the index lie at one depth"),
    }
    left.sums += right.sums;
}

impl Node {
    fn len(&self) -> usize {
        match self {
            Self::Leaf(entries) => entries.len(),
            Self::Branch(children) => children.len(),
        }
    }
}

fn visit_node<'a>(
    node: &'a Node,
    from: Option<&[u8]>,
    end: End<'_>,
    skip: Skip,
    visit: &mut impl FnMut(Entry<'a>) -> ControlFlow<()>,
) -> ControlFlow<()> {
    match node {
        Node::Leaf(entries) => {
            let start = from.map_or(0, |from| entries.search(0, from).unwrap_or_else(|at| at));
            for entry in (start..entries.len()).map(|at| entry(entries, at)) {
                if end.is_some_and(|end| entry.key >= end) {
                    return ControlFlow::Break(());
                }
                visit(entry)?;
            }
        }
        Node::Branch(children) => {
            let start = from.map_or(0, |from| child_of(children, from));
            for (at, child) in children.items().iter().enumerate().skip(start) {
                if at > start && end.is_some_and(|end| children.key(at) >= end) {
                    return ControlFlow::Break(());
                }
                if !skip.skips(child.sums) {
                    // Only the first child can hold keys below `from`.
                    let from = from.filter(|_| at == start);
                    visit_node(&child.node, from, end, skip, visit)?;
                }
            }
        }
    }
    ControlFlow::Continue(())
}

#[cfg(test)]
fn check_node(node: &Node, low: Option<&[u8]>, high: Option<&[u8]>, is_root: bool) -> Sums {
    let mut sums = Sums::default();
    match node {
        Node::Leaf(entries) => {
            assert!(is_root || entries.len() > 0, "only the root may be empty");
            assert!(entries.len() <= NODE_MAX);
            assert!((1..entries.len()).all(|at| entries.key(at - 1) < entries.key(at)));
            for entry in (0..entries.len()).map(|at| entry(entries, at)) {
                assert!(low.is_none_or(|low| entry.key >= low));
                assert!(high.is_none_or(|high| entry.key < high));
                sums += Sums::of(entry.versions);
            }
        }
        Node::Branch(children) => {
            assert!((1..=NODE_MAX).contains(&children.len()));
            for (at, child) in children.items().iter().enumerate() {
                let low = if at == 0 { low } else { Some(children.key(at)) };
                let high = (at + 1 < children.len())
                    .then(|| children.key(at + 1))
                    .or(high);
                let found = check_node(&child.node, low, high, false);
                assert_eq!(found, child.sums, "sums of a child");
                sums += child.sums;
            }
        }
    }
    sums
}

#[cfg(test)]
mod tests;
