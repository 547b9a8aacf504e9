//! The syntax tree, and the parser that builds it.

mod lexer;
mod macros;
mod parser;
mod tokens;

pub(crate) use parser::parse;

use crate::library::Overload;
use crate::types::Type;
use crate::value::Value;

/// The variable in which a macro collects its result. Source text cannot name it.
pub(crate) const ACCUMULATOR: &str = "@result";

/// An expression. The parser leaves every type `dyn` and every name unresolved; the checker fills them in.
#[derive(Clone, Debug)]
pub(crate) struct Expr {
    pub(crate) kind: Kind,
    pub(crate) children: Vec<Expr>,
    /// The byte offset at which errors are reported.
    pub(crate) offset: usize,
    pub(crate) ty: Type,
    /// Whether this element or value of a literal is marked with `?`.
    pub(crate) optional: bool,
    /// The height of the tree, after macro expansion.
    pub(crate) height: usize,
    /// The height as cel-go limits it, which counts only some operators.
    nesting: usize,
}

#[derive(Clone, Debug)]
pub(crate) enum Kind {
    Literal(Value<'static>),
    Ident(String),
    /// `child.field`.
    Select(String),
    /// `has(child.field)`.
    Has(String),
    /// The receiver, if any, is the first child.
    Call {
        name: String,
        has_receiver: bool,
        overloads: Vec<&'static Overload>,
    },
    List,
    /// The children are keys and values in turn.
    Map,
    /// With the name and offset of each child's field.
    Struct {
        name: String,
        fields: Vec<(String, usize)>,
    },
    /// The children are the range, the accumulator's initial value, the loop condition, the step and the result.
    Fold {
        variables: Vec<String>,
    },
    /// Evaluates the second child with a variable bound to the first.
    Bind(String),
    /// Stands for text with a syntax error.
    Invalid,
}

impl Expr {
    fn new(kind: Kind, offset: usize, children: Vec<Self>) -> Self {
        let height = 1 + children.iter().map(|child| child.height).max().unwrap_or(0);
        let nesting = children
            .iter()
            .map(|child| child.nesting)
            .max()
            .unwrap_or(0);
        Self {
            kind,
            children,
            offset,
            ty: Type::Dyn,
            optional: false,
            height,
            nesting,
        }
    }

    fn leaf(kind: Kind, offset: usize) -> Self {
        Self::new(kind, offset, Vec::new())
    }

    fn call(name: &str, has_receiver: bool, offset: usize, children: Vec<Self>) -> Self {
        Self::new(
            Kind::Call {
                name: name.to_owned(),
                has_receiver,
                overloads: Vec::new(),
            },
            offset,
            children,
        )
    }

    pub(crate) fn literal(&self) -> Option<&Value<'static>> {
        match &self.kind {
            Kind::Literal(value) => Some(value),
            _ => None,
        }
    }

    /// The dotted name that a chain of selections from an identifier spells.
    pub(crate) fn qualified_name(&self) -> Option<String> {
        match &self.kind {
            Kind::Ident(name) => Some(name.clone()),
            Kind::Select(field) => Some(self.children[0].qualified_name()? + "." + field),
            _ => None,
        }
    }

    fn node_count(&self) -> usize {
        1 + self.children.iter().map(Self::node_count).sum::<usize>()
    }
}
