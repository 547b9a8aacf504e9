//! Node tree of the v2 store: files and directories by path, with their TTLs.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use super::{Code, Error, KEYS, NodeExtern, path};

/// Read-only directories that always exist. etcd stores its members in the first.
const FIXED: [&str; 3] = ["/", "/0", KEYS];
/// Earlier expiration times mean "never": 2000-01-01, in Unix nanoseconds.
const EXPIRES_MIN: i64 = 946_684_800 * 1_000_000_000;
const SECOND: i64 = 1_000_000_000;

/// A file or a directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Node {
    /// The value of a file; `None` for a directory.
    pub(super) value: Option<String>,
    pub(super) created: u64,
    pub(super) modified: u64,
    /// The expiration time, in Unix nanoseconds; 0 for never.
    pub(super) expires: i64,
}

impl Node {
    pub(super) fn is_dir(&self) -> bool {
        self.value.is_none()
    }

    fn bytes(&self, path: &str) -> usize {
        2 * size_of::<(String, Self)>() + path.len() + self.value.as_ref().map_or(0, String::len)
    }

    /// Returns the node as clients see it at `now`, without children.
    pub(super) fn to_extern(&self, path: &str, now: i64) -> NodeExtern {
        let expires = (self.expires != 0).then_some(self.expires);
        NodeExtern {
            key: path.to_owned(),
            value: self.value.clone(),
            dir: self.is_dir(),
            expires,
            ttl: expires.map_or(0, |expires| ttl(expires, now)),
            nodes: Vec::new(),
            modified: self.modified,
            created: self.created,
        }
    }
}

/// Seconds until then, rounded up as Go's division does it.
fn ttl(expires: i64, now: i64) -> i64 {
    let left = expires.saturating_sub(now);
    left / SECOND + i64::from(left % SECOND > 0)
}

/// Normalizes an expiration time: JavaScript's zero time means never.
pub(super) fn normalize_expiry(expires: i64) -> i64 {
    if expires < EXPIRES_MIN { 0 } else { expires }
}

/// The nodes by path. Invariant: the parent of every node but the root is a directory in the tree.
pub(super) struct Tree {
    nodes: BTreeMap<String, Node>,
    /// The nodes with a TTL, by expiration time.
    expiring: BTreeSet<(i64, String)>,
    /// The sum of [`Node::bytes`].
    pub(super) bytes: usize,
}

impl Default for Tree {
    fn default() -> Self {
        let directory = Node {
            value: None,
            created: 0,
            modified: 0,
            expires: 0,
        };
        let nodes = FIXED.map(|path| (path.to_owned(), directory.clone()));
        Self {
            bytes: nodes.iter().map(|(path, node)| node.bytes(path)).sum(),
            nodes: nodes.into(),
            expiring: BTreeSet::new(),
        }
    }
}

impl Tree {
    pub(super) fn restore(nodes: impl Iterator<Item = (String, Node)>) -> Self {
        let mut tree = Self::default();
        nodes.for_each(|(path, node)| tree.put(path, node));
        tree
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &Node)> {
        self.nodes.iter().map(|(path, node)| (path.as_str(), node))
    }

    /// Whether this path is read-only.
    pub(super) fn is_fixed(path: &str) -> bool {
        FIXED.contains(&path)
    }

    /// The node at a path; `index` is the store's.
    ///
    /// # Errors
    /// The node or an ancestor is missing, or an ancestor is not a directory.
    pub(super) fn get(&self, wanted: &str, index: u64) -> Result<&Node, Error> {
        if let Some(node) = self.nodes.get(wanted) {
            return Ok(node);
        }
        for step in path::steps(wanted) {
            match self.nodes.get(step) {
                None => return Err(Error::new(Code::KeyNotFound, step, index)),
                Some(node) if !node.is_dir() => return Err(Error::new(Code::NotDir, step, index)),
                Some(_) => {}
            }
        }
        Err(Error::new(Code::KeyNotFound, wanted, index))
    }

    pub(super) fn find(&self, path: &str) -> Option<&Node> {
        self.nodes.get(path)
    }

    /// Inserts or replaces a node.
    pub(super) fn put(&mut self, path: String, node: Node) {
        if node.expires != 0 {
            self.expiring.insert((node.expires, path.clone()));
        }
        self.bytes += node.bytes(&path);
        let expires = node.expires;
        let Some(old) = self.nodes.insert(path.clone(), node) else {
            return;
        };
        self.bytes -= old.bytes(&path);
        if old.expires != 0 && old.expires != expires {
            self.expiring.remove(&(old.expires, path));
        }
    }

    /// Creates a path's missing ancestors.
    ///
    /// # Errors
    /// An ancestor is a file; `index` is the store's.
    pub(super) fn create_ancestors(&mut self, to: &str, index: u64) -> Result<(), Error> {
        for step in path::steps(to).filter(|step| *step != to) {
            match self.nodes.get(step) {
                Some(node) if node.is_dir() => {}
                Some(_) => return Err(Error::new(Code::NotDir, step, index)),
                None => {
                    let directory = Node {
                        value: None,
                        created: index + 1,
                        modified: index + 1,
                        expires: 0,
                    };
                    self.put(step.to_owned(), directory);
                }
            }
        }
        Ok(())
    }

    /// Whether a directory has no children.
    pub(super) fn is_empty(&self, path: &str) -> bool {
        self.all_below(path).next().is_none()
    }

    /// Removes a node and its descendants. Returns their paths, children first.
    pub(super) fn remove(&mut self, path: &str) -> Vec<String> {
        let mut paths: Vec<String> = vec![path.to_owned()];
        paths.extend(self.all_below(path).map(ToOwned::to_owned));
        // A directory sorts before its children.
        paths.reverse();
        for path in &paths {
            let Some(node) = self.nodes.remove(path) else {
                continue;
            };
            self.bytes -= node.bytes(path);
            if node.expires != 0 {
                self.expiring.remove(&(node.expires, path.clone()));
            }
        }
        paths
    }

    /// Returns the next node that expires by `until`.
    pub(super) fn due(&self, until: i64) -> Option<String> {
        let (at, path) = self.expiring.first()?;
        (*at <= until).then(|| path.clone())
    }

    /// The next expiration time, in Unix nanoseconds.
    pub(super) fn next_due(&self) -> Option<i64> {
        self.expiring.first().map(|(at, _)| *at)
    }

    /// Returns a node with its children, or all descendants if `recursive`, except hidden ones.
    pub(super) fn to_extern(
        &self,
        path: &str,
        node: &Node,
        recursive: bool,
        now: i64,
    ) -> NodeExtern {
        let mut external = node.to_extern(path, now);
        if node.is_dir() {
            let children = self.children(path);
            let seen = children.filter(|(path, _)| !path::is_hidden(path));
            external.nodes = seen
                .map(|(path, child)| match recursive {
                    true => self.to_extern(path, child, true, now),
                    false => child.to_extern(path, now),
                })
                .collect();
        }
        external
    }

    /// An upper bound on the bytes of a directory's listing.
    pub(super) fn listed_bytes(&self, path: &str, recursive: bool) -> usize {
        let size = |(path, node): (&str, &Node)| {
            2 * size_of::<NodeExtern>() + path.len() + node.value.as_ref().map_or(0, String::len)
        };
        if !recursive {
            return self.children(path).map(size).sum();
        }
        let begin = path::below(path);
        let below = self
            .nodes
            .range(begin.clone()..)
            .map(|(path, node)| (path.as_str(), node));
        below
            .take_while(|it| it.0.starts_with(&begin))
            .map(size)
            .sum()
    }

    fn all_below(&self, path: &str) -> impl Iterator<Item = &str> {
        let begin = path::below(path);
        let bounds = (Bound::Excluded(begin.clone()), Bound::Unbounded);
        let keys = self.nodes.range::<String, _>(bounds).map(|(key, _)| key);
        keys.map(String::as_str)
            .take_while(move |key| key.starts_with(&begin))
    }

    /// Iterates over a directory's direct children, by name.
    fn children<'a>(&'a self, path: &str) -> impl Iterator<Item = (&'a str, &'a Node)> {
        let begin = path::below(path);
        let mut from = Bound::Excluded(begin.clone());
        std::iter::from_fn(move || {
            loop {
                let bounds = (from.clone(), Bound::Unbounded);
                let (key, node) = self.nodes.range::<String, _>(bounds).next()?;
                let name = key.strip_prefix(&begin)?;
                match name.split_once('/') {
                    // Skips to the first path after this child's descendants.
                    Some((name, _)) => from = Bound::Included(format!("{begin}{name}0")),
                    None => {
                        from = Bound::Excluded(key.clone());
                        return Some((key.as_str(), node));
                    }
                }
            }
        })
    }
}
