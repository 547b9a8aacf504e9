//! Interval tree that finds the watched key ranges containing a key.
//!
//! It is a treap (Seidel and Aragon, 1996), ordered by range and heap-ordered by a random rank, which keeps its depth
//! near 2 ln n for any input. Each node stores the greatest end in its subtree, so a search skips subtrees that end
//! before its key.

use std::cmp::Ordering;
use std::hash::{BuildHasher, RandomState};

use bytes::Bytes;

/// From `start` up to `end`, which is excluded.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Range {
    start: Bytes,
    end: End,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum End {
    At(Bytes),
    Open,
}

impl Range {
    /// Converts a request's range, where `\0` is an open end. `None` for a single key.
    pub(super) fn of(key: &Bytes, range_end: &Bytes) -> Option<Self> {
        let end = match range_end.as_ref() {
            [] => return None,
            [0] => End::Open,
            _ => End::At(range_end.clone()),
        };
        let start = key.clone();
        Some(Self { start, end })
    }
}

impl End {
    fn is_after(&self, key: &[u8]) -> bool {
        match self {
            Self::At(end) => key < end.as_ref(),
            Self::Open => true,
        }
    }
}

/// An item for each range.
#[derive(Default)]
pub(super) struct Ranges<T> {
    root: Tree<T>,
    ranks: RandomState,
}

type Tree<T> = Option<Box<Node<T>>>;

struct Node<T> {
    range: Range,
    item: T,
    rank: u64,
    /// The maximum range end in this subtree.
    reach: End,
    left: Tree<T>,
    right: Tree<T>,
}

impl<T: Default> Ranges<T> {
    pub(super) fn is_empty(&self) -> bool {
        self.root.is_none()
    }

    pub(super) fn get_mut(&mut self, range: &Range) -> Option<&mut T> {
        let mut node = self.root.as_mut()?;
        loop {
            node = match range.cmp(&node.range) {
                Ordering::Less => node.left.as_mut()?,
                Ordering::Equal => return Some(&mut node.item),
                Ordering::Greater => node.right.as_mut()?,
            };
        }
    }

    /// The item of a range; a new one if it had none.
    pub(super) fn entry(&mut self, range: &Range) -> &mut T {
        if self.get_mut(range).is_none() {
            let node = Box::new(Node {
                range: range.clone(),
                item: T::default(),
                rank: self.ranks.hash_one(range),
                reach: range.end.clone(),
                left: None,
                right: None,
            });
            let (before, after) = split(self.root.take(), range);
            self.root = join(join(before, Some(node)), after);
        }
        self.get_mut(range).expect("the range was just inserted")
    }

    pub(super) fn remove(&mut self, range: &Range) {
        let (before, after) = split(self.root.take(), range);
        self.root = join(before, after);
    }

    /// Visits the items of all ranges that `key` lies in.
    pub(super) fn containing(&self, key: &[u8], visit: &mut impl FnMut(&T)) {
        search(&self.root, key, visit);
    }

    /// All items.
    pub(super) fn items(&self) -> impl Iterator<Item = &T> {
        let mut open: Vec<&Node<T>> = self.root.as_deref().into_iter().collect();
        std::iter::from_fn(move || {
            let node = open.pop()?;
            open.extend(node.children());
            Some(&node.item)
        })
    }
}

impl<T> Node<T> {
    fn children(&self) -> impl Iterator<Item = &Self> {
        self.left.iter().chain(&self.right).map(Box::as_ref)
    }

    /// Recomputes the node's maximum end after its children have changed.
    fn renewed(mut self: Box<Self>) -> Tree<T> {
        let reaches = self.children().map(|child| &child.reach);
        self.reach = reaches.fold(&self.range.end, Ord::max).clone();
        Some(self)
    }
}

fn search<T>(tree: &Tree<T>, key: &[u8], visit: &mut impl FnMut(&T)) {
    let Some(node) = tree.as_ref().filter(|node| node.reach.is_after(key)) else {
        return;
    };
    search(&node.left, key, visit);
    if node.range.start.as_ref() <= key {
        if node.range.end.is_after(key) {
            visit(&node.item);
        }
        search(&node.right, key, visit);
    }
}

/// Splits a tree into the ranges before and after `range`, which is dropped.
fn split<T>(tree: Tree<T>, range: &Range) -> (Tree<T>, Tree<T>) {
    let Some(mut node) = tree else {
        return (None, None);
    };
    match node.range.cmp(range) {
        Ordering::Less => {
            let after;
            (node.right, after) = split(node.right.take(), range);
            (node.renewed(), after)
        }
        Ordering::Equal => (node.left, node.right),
        Ordering::Greater => {
            let before;
            (before, node.left) = split(node.left.take(), range);
            (before, node.renewed())
        }
    }
}

/// Joins two trees, where all of the first precedes the second.
fn join<T>(before: Tree<T>, after: Tree<T>) -> Tree<T> {
    match (before, after) {
        (Some(mut first), Some(second)) if first.rank >= second.rank => {
            first.right = join(first.right.take(), Some(second));
            first.renewed()
        }
        (Some(first), Some(mut second)) => {
            second.left = join(Some(first), second.left.take());
            second.renewed()
        }
        (only, None) | (None, only) => only,
    }
}

#[cfg(test)]
mod tests;
