//! The nodes that the evaluator runs.

use std::collections::{BTreeSet, HashSet};

use crate::library::{Callee, Cost, literals};
use crate::value::Value;

#[derive(Debug)]
pub(crate) struct Plan {
    pub(crate) root: Node,
    pub(crate) slots: usize,
    /// The declared variables that the expression refers to.
    pub(crate) variables: BTreeSet<String>,
}

#[derive(Debug)]
pub(crate) enum Node {
    Constant(Value<'static>),
    Path(Box<Path>),
    /// A path whose last step is a presence test.
    Has(Box<Path>),
    /// Moves a macro's accumulator out of its slot, so that it can grow in place.
    Take(usize),
    /// `||` if the deciding value is true, and `&&` otherwise.
    Logical {
        deciding: bool,
        operands: Box<[Node]>,
    },
    NotStrictlyFalse(Box<[Node]>),
    /// `orValue` if it unwraps, and `or` otherwise.
    OptionalOr {
        unwrap: bool,
        operands: Box<[Node]>,
    },
    Call(Box<Call>),
    InConstants(Box<(Node, Constants)>),
    Literal(Box<Literal>),
    Fold(Box<Fold>),
    /// The value, which is computed when the body first reads the slot, and the body.
    Bind {
        slot: usize,
        operands: Box<[Node]>,
    },
}

/// A value and the selections and indexes that are applied to it.
#[derive(Debug)]
pub(crate) struct Path {
    pub(crate) root: Root,
    pub(crate) steps: Vec<Step>,
}

#[derive(Debug)]
pub(crate) enum Root {
    Variable(Box<str>),
    Slot(usize),
    Computed(Node),
    /// The condition, and the paths for true and for false.
    Conditional(Box<(Node, Path, Path)>),
}

#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) key: Key,
    pub(crate) mode: Mode,
}

#[derive(Debug)]
pub(crate) enum Key {
    Constant(Value<'static>),
    Computed(Path),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Mode {
    Required,
    Optional,
    Presence,
}

#[derive(Debug)]
pub(crate) struct Call {
    pub(crate) callee: Callee,
    pub(crate) operands: Box<[Node]>,
    pub(crate) cost: Cost,
    /// Whether the operands after a failed one are still evaluated, and charged for.
    pub(crate) evaluates_all: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Constants {
    pub(crate) strings: HashSet<Box<str>>,
    pub(crate) others: Vec<Value<'static>>,
}

#[derive(Debug)]
pub(crate) struct Literal {
    pub(crate) shape: literals::Shape,
    /// Elements, or keys and values in turn, each with whether it is marked `?`.
    pub(crate) entries: Vec<(Node, bool)>,
}

#[derive(Debug)]
pub(crate) struct Fold {
    /// The accumulator's slot. Those of the loop variables follow it.
    pub(crate) accumulator: usize,
    pub(crate) two_variables: bool,
    pub(crate) range: Node,
    pub(crate) initial: Node,
    pub(crate) condition: Node,
    pub(crate) step: Node,
    pub(crate) result: Node,
}

impl Constants {
    /// `None` unless all are booleans, numbers or strings.
    pub(super) fn new(values: Vec<Value<'static>>) -> Option<Self> {
        let mut constants = Self::default();
        for value in values {
            match value {
                Value::String(text) => {
                    constants.strings.insert((*text).into());
                }
                Value::Bool(_) | Value::Int(_) | Value::Uint(_) | Value::Double(_) => {
                    constants.others.push(value)
                }
                _ => return None,
            }
        }
        Some(constants)
    }
}

impl From<Root> for Path {
    fn from(root: Root) -> Self {
        Self {
            root,
            steps: Vec::new(),
        }
    }
}

/// A path within another path is not charged for its start.
impl From<Node> for Path {
    fn from(node: Node) -> Self {
        match node {
            Node::Path(path) | Node::Has(path) => *path,
            other => Root::Computed(other).into(),
        }
    }
}
