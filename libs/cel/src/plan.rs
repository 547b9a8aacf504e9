//! The executable form of a checked expression: variables of macros are slots, overloads are chosen, and constant
//! parts are computed.
//!
//! What is folded decides the actual cost, so exactly what cel-go folds is folded: literals of constants, type
//! conversions of constants, `in` on a constant list, and constant regular expressions.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use crate::error::{Error, Result, fail};
use crate::library::{self, Callee, Cost, Overload, literals, regexes};
use crate::syntax::{ACCUMULATOR, Expr, Kind};
use crate::types::Type;
use crate::value::{Text, Value};

const CONVERSIONS: [&str; 10] = [
    "bool",
    "bytes",
    "double",
    "duration",
    "dyn",
    "int",
    "string",
    "timestamp",
    "type",
    "uint",
];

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

pub(crate) fn plan(expr: &Expr) -> Result<Plan> {
    let mut planner = Planner::default();
    let root = planner.node(expr)?;
    Ok(Plan {
        root,
        slots: planner.slots,
        variables: planner.variables,
    })
}

#[derive(Default)]
struct Planner<'e> {
    scope: Vec<(&'e str, usize)>,
    slots: usize,
    variables: BTreeSet<String>,
}

impl<'e> Planner<'e> {
    fn node(&mut self, expr: &'e Expr) -> Result<Node> {
        match &expr.kind {
            Kind::Literal(value) => Ok(Node::Constant(value.clone())),
            Kind::Ident(name) => self.ident(name, &expr.ty),
            Kind::Fold { variables } => self.fold(variables, &expr.children),
            Kind::Bind(variable) => self.bind(variable, &expr.children),
            _ => {
                let mut operands = Vec::with_capacity(expr.children.len());
                for child in &expr.children {
                    operands.push(self.node(child)?);
                }
                combine(expr, operands)
            }
        }
    }

    fn ident(&mut self, name: &str, ty: &Type) -> Result<Node> {
        let global = name.trim_start_matches('.');
        let root = match (ty, self.scope.iter().rfind(|(local, _)| *local == name)) {
            (Type::Meta(_), _) if library::named_type(global).is_none() => {
                return fail!("reference to undefined type: {global}");
            }
            (Type::Meta(_), _) => {
                return Ok(Node::Constant(Value::Type(Text::Shared(global.into()))));
            }
            (_, Some((_, slot))) => Root::Slot(*slot),
            (_, None) => {
                self.variables.insert(global.to_owned());
                Root::Variable(global.into())
            }
        };
        Ok(Node::Path(Path::from(root).into()))
    }

    fn fold(&mut self, variables: &'e [String], children: &'e [Expr]) -> Result<Node> {
        let range = self.node(&children[0])?;
        let outer = self.scope.len();
        let accumulator = self.declare(ACCUMULATOR);
        for variable in variables {
            self.declare(variable);
        }
        let mut rest = Vec::new();
        for child in &children[1..] {
            rest.push(self.node(child)?);
        }
        self.scope.truncate(outer);
        let [initial, condition, step, result] = exactly(rest)?;
        let two_variables = variables.len() == 2;
        Ok(Node::Fold(
            Fold {
                accumulator,
                two_variables,
                range,
                initial,
                condition,
                step,
                result,
            }
            .into(),
        ))
    }

    fn bind(&mut self, variable: &'e str, children: &'e [Expr]) -> Result<Node> {
        let value = self.node(&children[0])?;
        let slot = self.declare(variable);
        let body = self.node(&children[1])?;
        self.scope.pop();
        Ok(Node::Bind {
            slot,
            operands: [value, body].into(),
        })
    }

    /// Slots are never reused, because a bound value can be computed inside a later macro.
    fn declare(&mut self, name: &'e str) -> usize {
        self.scope.push((name, self.slots));
        self.slots += 1;
        self.slots - 1
    }
}

/// The node of an expression whose children are planned.
fn combine(expr: &Expr, mut operands: Vec<Node>) -> Result<Node> {
    let field = |name: &String| Node::Constant(name.clone().into());
    let marks = expr.children.iter().map(|child| child.optional);
    match &expr.kind {
        Kind::Select(name) => Ok(Node::Path(step(
            operands.swap_remove(0),
            field(name),
            Mode::Required,
        )?)),
        Kind::Has(name) => Ok(Node::Has(step(
            operands.swap_remove(0),
            field(name),
            Mode::Presence,
        )?)),
        Kind::Call {
            name, overloads, ..
        } => call(name, overloads, expr, operands),
        Kind::List => Ok(literal(
            literals::Shape::List,
            operands.into_iter().zip(marks).collect(),
        )),
        Kind::Map => Ok(literal(
            literals::Shape::Map,
            operands.into_iter().zip(marks).collect(),
        )),
        Kind::Struct { name, fields } => {
            let names = fields.iter().map(|(name, _)| (field(name), false));
            let entries = names
                .zip(operands.into_iter().zip(marks))
                .flat_map(|(name, value)| [name, value])
                .collect();
            Ok(Node::Literal(
                Literal {
                    shape: literals::Shape::Struct(Arc::from(name.as_str())),
                    entries,
                }
                .into(),
            ))
        }
        _ => fail!("unsupported expression"),
    }
}

fn call(
    name: &str,
    overloads: &[&'static Overload],
    expr: &Expr,
    operands: Vec<Node>,
) -> Result<Node> {
    Ok(match name {
        "_&&_" | "_||_" => Node::Logical {
            deciding: name == "_||_",
            operands: operands.into(),
        },
        "@not_strictly_false" => Node::NotStrictlyFalse(operands.into()),
        "or" | "orValue" => Node::OptionalOr {
            unwrap: name == "orValue",
            operands: operands.into(),
        },
        "_?_:_" => {
            let [condition, then, otherwise] = exactly(operands)?;
            Node::Path(
                Path::from(Root::Conditional(
                    (condition, then.into(), otherwise.into()).into(),
                ))
                .into(),
            )
        }
        "_[_]" | "_[?_]" | "_?._" => {
            let [container, key] = exactly(operands)?;
            Node::Path(step(
                container,
                key,
                if name == "_[_]" {
                    Mode::Required
                } else {
                    Mode::Optional
                },
            )?)
        }
        _ => return function_call(name, overloads, expr, operands),
    })
}

fn function_call(
    name: &str,
    overloads: &[&'static Overload],
    expr: &Expr,
    mut operands: Vec<Node>,
) -> Result<Node> {
    let function = library::function(name).ok_or(Error::NO_SUCH_OVERLOAD)?;
    let (mut callee, cost) = function.bind(overloads);
    let mut evaluates_all =
        operands.len() <= 2 && name != "format" && !matches!(callee, Callee::Dynamic(_));
    let accumulates = expr.children.first().is_some_and(|first| {
        matches!(&first.kind, Kind::Ident(name) if name == ACCUMULATOR)
            && matches!(first.ty, Type::List(_) | Type::Map(..))
    });
    match &mut operands[..] {
        [Node::Constant(value)] if CONVERSIONS.contains(&name) => {
            return callee.call(&mut [value.clone()], None).map(Node::Constant);
        }
        [_, Node::Constant(Value::List(list))] if cost == Cost::InList => {
            if list.len() == 0 {
                return Ok(Node::Constant(false.into()));
            }
            if let Some(constants) = Constants::new(list.to_vec()?) {
                return Ok(Node::InConstants(
                    (operands.swap_remove(0), constants).into(),
                ));
            }
        }
        [first, ..] if accumulates => {
            if let Node::Path(path) = first
                && let Root::Slot(slot) = path.root
            {
                (*first, callee) = (Node::Take(slot), Callee::Accumulate);
            }
        }
        [_, Node::Constant(Value::String(pattern)), ..] => {
            if let Some(search) = regexes::search(name) {
                (callee, evaluates_all) =
                    (Callee::Regex(search, regexes::compile(pattern)?), false);
            }
        }
        _ => {}
    }
    Ok(Node::Call(
        Call {
            callee,
            operands: operands.into(),
            cost,
            evaluates_all,
        }
        .into(),
    ))
}

fn step(container: Node, key: Node, mode: Mode) -> Result<Box<Path>> {
    let key = match key {
        Node::Constant(key) => Key::Constant(literals::index(key)?),
        computed => Key::Computed(computed.into()),
    };
    let mut path = Path::from(container);
    path.steps.push(Step { key, mode });
    Ok(path.into())
}

fn literal(shape: literals::Shape, entries: Vec<(Node, bool)>) -> Node {
    let mut builder = literals::Builder::new(&shape);
    let is_constant = entries.iter().all(|(entry, optional)| match entry {
        Node::Constant(value) => builder.add(value.clone(), *optional).is_ok(),
        _ => false,
    });
    match builder.finish() {
        Ok(value) if is_constant && !matches!(shape, literals::Shape::Struct(_)) => {
            Node::Constant(value)
        }
        _ => Node::Literal(Literal { shape, entries }.into()),
    }
}

fn exactly<const N: usize>(nodes: Vec<Node>) -> Result<[Node; N]> {
    nodes.try_into().or(Err(Error::NO_SUCH_OVERLOAD))
}

impl Constants {
    /// `None` unless all are booleans, numbers or strings.
    fn new(values: Vec<Value<'static>>) -> Option<Self> {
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
