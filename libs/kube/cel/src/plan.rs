//! The executable form of a checked expression: variables of macros are slots, overloads are chosen, and constant
//! parts are computed.
//!
//! What is folded decides the actual cost, so exactly what cel-go folds is folded: literals of constants, type
//! conversions of constants, `in` on a constant list, and constant regular expressions.

mod node;

use std::collections::BTreeSet;
use std::sync::Arc;

pub(crate) use node::{Call, Constants, Fold, Key, Literal, Mode, Node, Path, Plan, Root, Step};

use crate::error::{Error, Result, fail};
use crate::library::{self, Callee, Cost, Overload, literals, regexes};
use crate::syntax::{ACCUMULATOR, Expr, Kind};
use crate::types::{self, Type};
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
            _ if global == types::NULL_VALUE => return Ok(Node::Constant(Value::Int(0))),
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
