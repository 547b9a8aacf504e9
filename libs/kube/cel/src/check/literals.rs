//! Checks of literals in a well-typed expression: uniform lists and maps, and valid durations, timestamps, regular
//! expressions and format strings.

use super::mismatch;
use crate::issues::Issues;
use crate::library::format::{Clause, Piece, Template};
use crate::library::{conversions, regexes};
use crate::syntax::{Expr, Kind};
use crate::types::Type;
use crate::value::Value;

/// Literals within a call of `format` may mix types.
pub(super) fn validate(expr: &Expr, mut in_format: bool, issues: &mut Issues) {
    match &expr.kind {
        Kind::List if !in_format => {
            if let Some((at, message)) = mismatches(expr.children.iter()).next() {
                issues.report(at, message);
            }
        }
        Kind::Map if !in_format => {
            let (keys, values) = (
                expr.children.iter().step_by(2),
                expr.children.iter().skip(1).step_by(2),
            );
            mismatches(keys)
                .chain(mismatches(values))
                .for_each(|(at, message)| issues.report(at, message));
        }
        Kind::Call { name, .. } if name == "format" => {
            in_format = true;
            if let Err((at, message)) = format_call(expr) {
                issues.report(at, message);
            }
        }
        Kind::Call {
            name, has_receiver, ..
        } => {
            // For `matches(text, pattern)`, cel-go too checks the first argument.
            let argument = expr.children.get(usize::from(*has_receiver));
            if let Some(argument) = argument.filter(|argument| {
                argument
                    .literal()
                    .is_some_and(|value| is_invalid(name, value))
            }) {
                issues.report(argument.offset, format!("invalid {name} argument"));
            }
        }
        _ => {}
    }
    for child in &expr.children {
        validate(child, in_format, issues);
    }
}

/// The entries whose type differs from that of the first.
fn mismatches<'e>(
    mut entries: impl Iterator<Item = &'e Expr>,
) -> impl Iterator<Item = (usize, String)> {
    let contributed = |entry: &'e Expr| match &entry.ty {
        Type::Optional(inner) if entry.optional => &**inner,
        ty => ty,
    };
    let expected = entries.next().map(contributed);
    entries.filter_map(move |entry| {
        let (expected, found) = (expected?, contributed(entry));
        (!expected.same(found)).then(|| (entry.offset, mismatch(expected, found)))
    })
}

fn is_invalid(function: &str, argument: &Value<'_>) -> bool {
    match function {
        "duration" => conversions::duration(argument).is_err(),
        "timestamp" => conversions::timestamp(argument).is_err(),
        "matches" => argument
            .as_str()
            .is_some_and(|pattern| regexes::compile(pattern).is_err()),
        _ => false,
    }
}

fn format_call(call: &Expr) -> Result<(), (usize, String)> {
    let [
        template,
        Expr {
            kind: Kind::List,
            children: arguments,
            ..
        },
    ] = &call.children[..]
    else {
        return Ok(());
    };
    let Some(template) = template.literal().and_then(Value::as_str) else {
        return Ok(());
    };
    let mut used = 0;
    for piece in Template::new(template, arguments.len()) {
        if let Piece::Clause(clause, index) =
            piece.map_err(|error| (call.offset, error.to_string()))?
        {
            if let Some(wrong) = unformattable(clause, &arguments[index]) {
                return Err((
                    wrong.offset,
                    format!(
                        "error during formatting: {}",
                        clause.rejection(wrong.ty.name())
                    ),
                ));
            }
            used += 1;
        }
    }
    if used < arguments.len() {
        let given = arguments.len();
        return Err((
            call.offset,
            format!("too many arguments supplied to string.format (expected {used}, got {given})"),
        ));
    }
    Ok(())
}

/// The argument, or the part of a literal argument, that the clause cannot format.
fn unformattable(clause: Clause, argument: &Expr) -> Option<&Expr> {
    match argument.kind {
        _ if argument.ty != Type::Dyn && !clause.accepts(argument.ty.name()) => Some(argument),
        Kind::List | Kind::Map => argument
            .children
            .iter()
            .find_map(|child| unformattable(clause, child)),
        _ => None,
    }
}
