//! The type checker. It resolves names and overloads, and infers the type of every expression.

mod literals;
mod names;
mod unify;

pub(crate) use names::Declarations;
use unify::Unifier;

use crate::issues::Issues;
use crate::library::{Function, Overload};
use crate::syntax::{ACCUMULATOR, Expr, Kind};
use crate::types::{self, Type};
use crate::value::Value;

/// Checks the expression and annotates it.
pub(crate) fn check(declarations: &Declarations, expr: &mut Expr) -> Issues {
    let mut checker = Checker {
        declarations,
        locals: Vec::new(),
        unifier: Unifier::default(),
        issues: Issues::default(),
    };
    checker.check(expr);
    checker.finish(expr);
    let mut issues = checker.issues;
    if checker.unifier.is_exhausted() {
        issues = Issues::default();
        issues.report(None, "the types of the expression are too complex");
    } else if issues.is_empty() {
        literals::validate(expr, false, &mut issues);
    }
    issues
}

struct Checker<'d> {
    declarations: &'d Declarations,
    /// The variables of enclosing macros, the innermost last.
    locals: Vec<(String, Type)>,
    unifier: Unifier,
    issues: Issues,
}

impl Checker<'_> {
    fn check(&mut self, expr: &mut Expr) {
        let ty = match &expr.kind {
            Kind::Literal(value) => literal_type(value),
            Kind::Ident(_) | Kind::Select(_) => self.name(expr),
            Kind::Has(field) => {
                self.check(&mut expr.children[0]);
                self.field(&expr.children[0].ty, field, expr.offset, false);
                Type::Bool
            }
            Kind::Call { .. } => self.call(expr),
            Kind::List => self.list(&mut expr.children),
            Kind::Map => self.map(&mut expr.children),
            Kind::Struct { .. } => self.structure(expr),
            Kind::Fold { variables } => self.fold(variables, &mut expr.children),
            Kind::Bind(variable) => self.bind(variable, &mut expr.children),
            Kind::Invalid => Type::Error,
        };
        expr.ty = self.unifier.bounded(ty);
    }

    /// Replaces the type variables that are left.
    fn finish(&mut self, expr: &mut Expr) {
        expr.ty = self.unifier.finished(&expr.ty);
        expr.children
            .iter_mut()
            .for_each(|child| self.finish(child));
    }

    /// An identifier or a selection. The longest declared name wins, unless a macro's variable hides its start.
    fn name(&mut self, expr: &mut Expr) -> Type {
        if let Some(name) = expr.qualified_name() {
            let root = name.split('.').next().unwrap_or_default();
            match self.locals.iter().rfind(|(local, _)| local == root) {
                Some((_, ty)) if root == name => return ty.clone(),
                Some(_) => {}
                None => {
                    if let Some((kind, ty)) = self.declarations.resolve(&name) {
                        (expr.kind, expr.children) = (kind, Vec::new());
                        return ty;
                    }
                }
            }
        }
        match &expr.kind {
            Kind::Select(field) => {
                self.check(&mut expr.children[0]);
                self.field(&expr.children[0].ty, field, expr.offset, false)
            }
            _ => self.undeclared(&expr.qualified_name().unwrap_or_default(), expr.offset),
        }
    }

    fn field(&mut self, operand: &Type, field: &str, offset: usize, optional: bool) -> Type {
        let (container, optional) = match self.unifier.resolved(operand) {
            Type::Optional(inner) => ((*inner).clone(), true),
            other => (other, optional),
        };
        let ty = match &container {
            Type::Map(_, value) => (**value).clone(),
            Type::Object(object) => match object.field(field) {
                Some(ty) => ty.clone(),
                None => self.error(offset, format!("undefined field '{field}'")),
            },
            Type::Library(name) if ![types::IP, types::CIDR].contains(name) => {
                self.error(offset, format!("unexpected failed resolution of '{name}'"))
            }
            Type::Variable(_) | Type::Dyn | Type::Any | Type::Error => {
                self.unifier.assign(&Type::Dyn, &container);
                Type::Dyn
            }
            _ => {
                self.error(
                    offset,
                    format!(
                        "type '{}' does not support field selection",
                        container.short()
                    ),
                );
                Type::Dyn
            }
        };
        if optional { Type::optional(ty) } else { ty }
    }

    fn call(&mut self, expr: &mut Expr) -> Type {
        let Kind::Call {
            name,
            has_receiver,
            overloads,
        } = &mut expr.kind
        else {
            return Type::Error;
        };
        let operands = &mut expr.children;
        if name == "_?._" {
            self.check(&mut operands[0]);
            let field = operands[1]
                .literal()
                .and_then(Value::as_str)
                .unwrap_or_default();
            return self.field(&operands[0].ty, field, expr.offset, true);
        }
        for argument in &mut operands[usize::from(*has_receiver)..] {
            self.check(argument);
        }
        if *has_receiver {
            let qualified = operands[0]
                .qualified_name()
                .map(|namespace| format!("{namespace}.{name}"));
            match qualified.filter(|qualified| self.declarations.function(qualified).is_some()) {
                Some(qualified) => {
                    (*name, *has_receiver) = (qualified, false);
                    operands.remove(0);
                }
                None => self.check(&mut operands[0]),
            }
        }
        let Some(function) = self.declarations.function(name) else {
            return self.undeclared(name, expr.offset);
        };
        name.clone_from(&function.name);
        if matches!(name.as_str(), "_&&_" | "_||_") {
            return self.logical(operands);
        }
        let ty = self.select_overloads(function, *has_receiver, operands, overloads);
        ty.unwrap_or_else(|| self.no_overload(name, *has_receiver, operands, expr.offset))
    }

    fn logical(&mut self, operands: &[Expr]) -> Type {
        let mut ty = Type::Bool;
        for operand in operands {
            if !self.unifier.assign(&operand.ty, &Type::Bool) {
                ty = self.mismatch(&Type::Bool, &operand.ty, operand.offset);
            }
        }
        ty
    }

    /// Collects the overloads that accept the operands. The result is `dyn` if their result types differ.
    fn select_overloads(
        &mut self,
        function: &'static Function,
        has_receiver: bool,
        operands: &[Expr],
        selected: &mut Vec<&'static Overload>,
    ) -> Option<Type> {
        let mut result: Option<Type> = None;
        let mut overloads = Vec::from_iter(
            function
                .overloads
                .iter()
                .filter(|overload| overload.has_receiver == has_receiver),
        );
        // A receiver of unknown type takes the first overload: that of strings in stored expressions, else that of lists.
        if !self.declarations.stored && matches!(&*function.name, "indexOf" | "lastIndexOf") {
            overloads.reverse();
        }
        for overload in overloads {
            if let Some(ty) = self
                .unifier
                .apply(overload, operands.iter().map(|operand| &operand.ty))
            {
                selected.push(overload);
                result = Some(match result {
                    None => ty,
                    Some(earlier) if earlier.is_dyn() || earlier.same(&ty) => earlier,
                    Some(_) => Type::Dyn,
                });
            }
        }
        result
    }

    fn no_overload(
        &mut self,
        name: &str,
        has_receiver: bool,
        operands: &[Expr],
        offset: usize,
    ) -> Type {
        let mut types: Vec<String> = operands
            .iter()
            .map(|operand| self.unifier.finished(&operand.ty).short())
            .collect();
        let receiver = if has_receiver {
            types.remove(0) + "."
        } else {
            String::new()
        };
        self.error(
            offset,
            format!(
                "found no matching overload for '{name}' applied to '{receiver}({})'",
                types.join(", ")
            ),
        )
    }

    fn list(&mut self, elements: &mut [Expr]) -> Type {
        let mut common = None;
        for element in elements {
            let ty = self.entry(element);
            common = Some(self.unifier.join(common, ty));
        }
        Type::list(common.unwrap_or_else(|| self.unifier.fresh()))
    }

    fn map(&mut self, children: &mut [Expr]) -> Type {
        let mut common = [None, None];
        for (index, child) in children.iter_mut().enumerate() {
            let ty = self.entry(child);
            common[index % 2] = Some(self.unifier.join(common[index % 2].take(), ty));
        }
        let [key, value] = common.map(|ty| ty.unwrap_or_else(|| self.unifier.fresh()));
        Type::map(key, value)
    }

    fn structure(&mut self, expr: &mut Expr) -> Type {
        let Kind::Struct { name, fields } = &mut expr.kind else {
            return Type::Error;
        };
        let Some((ty, layout)) = self.declarations.message(name) else {
            return match self.declarations.type_named(name) {
                Some(other) => self.error(
                    expr.offset,
                    format!("'{}' is not a message type", other.name()),
                ),
                None => self.undeclared(name, expr.offset),
            };
        };
        *name = name.trim_start_matches('.').to_owned();
        for ((field, offset), value) in fields.iter().zip(&mut expr.children) {
            let provided = self.entry(value);
            let expected = self.field(&layout, field, *offset, false);
            if !self.unifier.assign(&expected, &provided) {
                let (expected, provided) = (expected.short(), provided.short());
                self.error(*offset, format!("expected type of field '{field}' is '{expected}' but provided type is '{provided}'"));
            }
        }
        ty
    }

    /// Checks an entry of a literal, and returns the type that it contributes.
    fn entry(&mut self, entry: &mut Expr) -> Type {
        self.check(entry);
        match &entry.ty {
            Type::Optional(inner) if entry.optional => return (**inner).clone(),
            ty if entry.optional && !ty.is_dyn() => {
                self.mismatch(&Type::optional(ty.clone()), ty, entry.offset);
            }
            _ => {}
        }
        entry.ty.clone()
    }

    fn fold(&mut self, variables: &[String], children: &mut [Expr]) -> Type {
        let [range, initial, condition, step, result] = children else {
            return Type::Error;
        };
        self.check(range);
        self.check(initial);
        let outer = self.locals.len();
        let types = self.loop_variable_types(range, variables.len());
        self.locals
            .push((ACCUMULATOR.to_owned(), initial.ty.clone()));
        self.locals.extend(variables.iter().cloned().zip(types));
        self.check(condition);
        self.check(step);
        if !self.unifier.assign(&initial.ty, &step.ty) {
            self.mismatch(&initial.ty, &step.ty, step.offset);
        }
        self.check(result);
        self.locals.truncate(outer);
        self.unifier.resolved(&result.ty)
    }

    fn loop_variable_types(&mut self, range: &Expr, count: usize) -> [Type; 2] {
        match self.unifier.resolved(&range.ty) {
            Type::List(element) if count == 1 => [(*element).clone(), Type::Dyn],
            Type::List(element) => [Type::Int, (*element).clone()],
            Type::Map(key, value) => [(*key).clone(), (*value).clone()],
            ty @ (Type::Dyn | Type::Error | Type::Variable(_)) => {
                self.unifier.assign(&Type::Dyn, &ty);
                [Type::Dyn, Type::Dyn]
            }
            ty => {
                let ty = ty.short();
                let message = format!(
                    "expression of type '{ty}' cannot be range of a comprehension (must be list, map, or dynamic)"
                );
                [self.error(range.offset, message), Type::Error]
            }
        }
    }

    fn bind(&mut self, variable: &str, children: &mut [Expr]) -> Type {
        // cel-go binds by a loop over an empty list. Its element type shifts the numbers of later type variables.
        self.unifier.fresh();
        self.check(&mut children[0]);
        self.locals
            .push((variable.to_owned(), children[0].ty.clone()));
        self.check(&mut children[1]);
        self.locals.pop();
        self.unifier.resolved(&children[1].ty)
    }

    fn undeclared(&mut self, name: &str, offset: usize) -> Type {
        self.error(
            offset,
            format!("undeclared reference to '{name}' (in container '')"),
        )
    }

    fn mismatch(&mut self, expected: &Type, found: &Type, offset: usize) -> Type {
        self.error(offset, mismatch(expected, found))
    }

    fn error(&mut self, offset: usize, message: String) -> Type {
        self.issues.report(offset, message);
        Type::Error
    }
}

fn mismatch(expected: &Type, found: &Type) -> String {
    format!(
        "expected type '{}' but found '{}'",
        expected.short(),
        found.short()
    )
}

fn literal_type(value: &Value<'_>) -> Type {
    match value {
        Value::Null => Type::Null,
        Value::Bool(_) => Type::Bool,
        Value::Int(_) => Type::Int,
        Value::Uint(_) => Type::Uint,
        Value::Double(_) => Type::Double,
        Value::String(_) => Type::String,
        Value::Bytes(_) => Type::Bytes,
        _ => Type::Dyn,
    }
}
