//! Macros, expanded to the loops that the language definition gives. Type errors and costs derive from these forms.

use super::{ACCUMULATOR, Expr, Kind};
use crate::value::Value;

/// `optMap` repeats its receiver, so a chain of them doubles in size with each link.
const MAX_COPIED_NODES: usize = 100_000;
const SORT_INPUT: &str = "@__sortBy_input__";

/// An offset, unless a limit is exceeded, and a message.
type MacroError = (Option<usize>, String);

/// What a loop computes from its body.
#[derive(Clone, Copy, PartialEq)]
enum Loop {
    All,
    Exists,
    ExistsOne,
    Filter,
    List,
    Map,
    MapEntries,
}

pub(super) struct Macros {
    has_bind: bool,
    copied_nodes: usize,
}

impl Macros {
    pub(super) fn new(has_bind: bool) -> Self {
        Self {
            has_bind,
            copied_nodes: 0,
        }
    }

    /// Expands a call that is a macro, and returns any other unchanged.
    pub(super) fn expand(&mut self, call: Expr) -> Result<Expr, MacroError> {
        let Kind::Call {
            name, has_receiver, ..
        } = &call.kind
        else {
            return Ok(call);
        };
        let at = Builder(call.offset);
        let (kind, variables) = match (name.as_str(), has_receiver, call.children.len()) {
            ("has", false, 1) => return at.has(call.children),
            ("optMap" | "optFlatMap", true, 3) => {
                return at.optional_map(name, call.children, &mut self.copied_nodes);
            }
            ("bind", true, 4)
                if self.has_bind && call.children[0].qualified_name().as_deref() == Some("cel") =>
            {
                return at.bind(call.children);
            }
            ("sortBy", true, 3) => return at.sort_by(call.children),
            ("all", true, operands @ (3 | 4)) => (Loop::All, operands - 2),
            ("exists", true, operands @ (3 | 4)) => (Loop::Exists, operands - 2),
            ("exists_one", true, operands @ (3 | 4)) | ("existsOne", true, operands @ 4) => {
                (Loop::ExistsOne, operands - 2)
            }
            ("filter", true, 3) => (Loop::Filter, 1),
            ("map", true, 3 | 4) => (Loop::List, 1),
            ("transformList", true, 4 | 5) => (Loop::List, 2),
            ("transformMap", true, 4 | 5) => (Loop::Map, 2),
            ("transformMapEntry", true, 4 | 5) => (Loop::MapEntries, 2),
            _ => return Ok(call),
        };
        at.fold(kind, variables, call.children)
    }
}

/// Builds nodes at the offset of the macro's parenthesis.
#[derive(Clone, Copy)]
struct Builder(usize);

impl Builder {
    fn has(self, mut operands: Vec<Expr>) -> Result<Expr, MacroError> {
        let select = operands.swap_remove(0);
        match select.kind {
            Kind::Select(field) | Kind::Has(field) => Ok(Expr {
                nesting: select.nesting,
                ..Expr::new(Kind::Has(field), self.0, select.children)
            }),
            _ => Err(error(&select, "invalid argument to has() macro")),
        }
    }

    /// The operands are the range, the variables, an optional filter and the body.
    fn fold(
        self,
        kind: Loop,
        variable_count: usize,
        mut operands: Vec<Expr>,
    ) -> Result<Expr, MacroError> {
        let variables = variables(kind, &operands[1..=variable_count])?;
        let body = operands.swap_remove(operands.len() - 1);
        let filter = operands.drain(1 + variable_count..).next();
        let first_variable = operands.swap_remove(1);
        let so_far = || self.ident(ACCUMULATOR);
        let append = |element| {
            self.call(
                "_+_",
                [so_far(), Expr::new(Kind::List, self.0, vec![element])],
            )
        };
        let empty = |kind| Expr::leaf(kind, self.0);
        let (initial, filter, step) = match kind {
            Loop::All => (
                self.literal(true),
                None,
                self.call("_&&_", [so_far(), body]),
            ),
            Loop::Exists => (
                self.literal(false),
                None,
                self.call("_||_", [so_far(), body]),
            ),
            Loop::ExistsOne => (
                self.literal(0),
                Some(body),
                self.call("_+_", [so_far(), self.literal(1)]),
            ),
            Loop::Filter => (empty(Kind::List), Some(body), append(first_variable)),
            Loop::List => (empty(Kind::List), filter, append(body)),
            Loop::Map => (
                empty(Kind::Map),
                filter,
                self.call(
                    "cel.@mapInsert",
                    [so_far(), self.ident(&variables[0]), body],
                ),
            ),
            Loop::MapEntries => (
                empty(Kind::Map),
                filter,
                self.call("cel.@mapInsert", [so_far(), body]),
            ),
        };
        let step = match filter {
            Some(filter) => self.call("_?_:_", [filter, step, so_far()]),
            None => step,
        };
        let condition = match kind {
            Loop::All => self.call("@not_strictly_false", [so_far()]),
            Loop::Exists => self.call("@not_strictly_false", [self.call("!_", [so_far()])]),
            _ => self.literal(true),
        };
        let result = if kind == Loop::ExistsOne {
            self.call("_==_", [so_far(), self.literal(1)])
        } else {
            so_far()
        };
        let range = operands.swap_remove(0);
        Ok(Expr::new(
            Kind::Fold { variables },
            self.0,
            vec![range, initial, condition, step, result],
        ))
    }

    /// `receiver.hasValue() ? optional.of(body with variable = receiver.value()) : optional.none()`.
    fn optional_map(
        self,
        name: &str,
        mut operands: Vec<Expr>,
        copied_nodes: &mut usize,
    ) -> Result<Expr, MacroError> {
        let (body, variable, receiver) = (
            operands.swap_remove(2),
            operands.swap_remove(1),
            operands.swap_remove(0),
        );
        let Kind::Ident(variable) = variable.kind else {
            return Err(error(
                &variable,
                &format!("{name}() variable name must be a simple identifier"),
            ));
        };
        *copied_nodes += receiver.node_count();
        if *copied_nodes > MAX_COPIED_NODES {
            return Err((
                None,
                format!("macro expansion exceeds limit: {MAX_COPIED_NODES} nodes"),
            ));
        }
        let has_value = Expr::call("hasValue", true, self.0, vec![receiver.clone()]);
        let value = Expr::call("value", true, self.0, vec![receiver]);
        let mapped = Expr::new(Kind::Bind(variable), self.0, vec![value, body]);
        let mapped = if name == "optMap" {
            self.call("optional.of", [mapped])
        } else {
            mapped
        };
        Ok(self.call("_?_:_", [has_value, mapped, self.call("optional.none", [])]))
    }

    fn bind(self, mut operands: Vec<Expr>) -> Result<Expr, MacroError> {
        let value_and_body = operands.split_off(2);
        match &operands[1].kind {
            Kind::Ident(variable) => Ok(Expr::new(
                Kind::Bind(variable.clone()),
                self.0,
                value_and_body,
            )),
            _ => Err(error(
                &operands[1],
                "cel.bind() variable names must be simple identifiers",
            )),
        }
    }

    /// Sorts the receiver by the list of its keys.
    fn sort_by(self, mut operands: Vec<Expr>) -> Result<Expr, MacroError> {
        let receiver = std::mem::replace(&mut operands[0], self.ident(SORT_INPUT));
        if matches!(
            receiver.kind,
            Kind::Literal(_) | Kind::Map | Kind::Struct { .. } | Kind::Invalid
        ) {
            let message = "sortBy can only be applied to a list, identifier, comprehension, call or select expression";
            return Err(error(&receiver, message));
        }
        let keys = self.fold(Loop::List, 1, operands)?;
        let sorted = Expr::call(
            "@sortByAssociatedKeys",
            true,
            self.0,
            vec![self.ident(SORT_INPUT), keys],
        );
        Ok(Expr::new(
            Kind::Bind(SORT_INPUT.to_owned()),
            self.0,
            vec![receiver, sorted],
        ))
    }

    fn call<const N: usize>(self, name: &str, arguments: [Expr; N]) -> Expr {
        Expr::call(name, false, self.0, arguments.into())
    }

    fn ident(self, name: &str) -> Expr {
        Expr::leaf(Kind::Ident(name.to_owned()), self.0)
    }

    fn literal(self, value: impl Into<Value<'static>>) -> Expr {
        Expr::leaf(Kind::Literal(value.into()), self.0)
    }
}

fn variables(kind: Loop, arguments: &[Expr]) -> Result<Vec<String>, MacroError> {
    let name = |argument: &Expr| match &argument.kind {
        Kind::Ident(name) => Ok(name.clone()),
        _ if arguments.len() == 1 && matches!(kind, Loop::Filter | Loop::List) => {
            Err(error(argument, "argument is not an identifier"))
        }
        _ => Err(error(argument, "argument must be a simple name")),
    };
    let names = arguments.iter().map(name).collect::<Result<Vec<_>, _>>()?;
    if names.len() == 2 && names[0] == names[1] {
        return Err(error(
            &arguments[1],
            &format!("duplicate variable name: {}", names[0]),
        ));
    }
    match names.iter().position(|name| name == "__result__") {
        Some(position) => Err(error(
            &arguments[position],
            "iteration variable overwrites accumulator variable",
        )),
        None => Ok(names),
    }
}

fn error(at: &Expr, message: &str) -> MacroError {
    (Some(at.offset), message.to_owned())
}
