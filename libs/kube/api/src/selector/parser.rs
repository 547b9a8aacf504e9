//! Parser for label selectors in query syntax (`labelSelector`, `kubectl -l`).
//!
//! ```text
//! selector    = [ requirement { "," requirement } ]
//! requirement = [ "!" ] KEY
//!             | KEY ( "=" | "==" | "!=" | ">" | "<" ) [ VALUE ]
//!             | KEY ( "in" | "notin" ) "(" [ VALUE ] { "," [ VALUE ] } ")"
//! ```
//!
//! An omitted value is the empty string, and `in` and `notin` are also valid keys and values. The language is
//! regular, so the parser is a finite automaton that consumes one token per step. The error for an unexpected token
//! depends only on the state, and is the one that Kubernetes returns.

use std::collections::BTreeSet;

use super::SelectorError;
use super::labels::{Operator, Requirement, key_error};
use crate::status::field::Path;

/// The tokens that need no whitespace around them. A symbol precedes its own prefixes.
const SYMBOLS: [&str; 9] = ["!=", "==", "!", "=", "<", ">", "(", ")", ","];
const WHITESPACE: [char; 4] = [' ', '\t', '\r', '\n'];
/// The token after the last one.
const END: &str = "";

/// The state of the parser.
#[derive(Clone, Copy)]
enum State {
    Nothing,
    /// The comma between two requirements.
    Separator,
    /// `!`
    Negation,
    /// `key`
    Key,
    /// `key =`
    Comparison,
    /// `key in`
    SetOperator,
    /// `key in (`
    SetOpen,
    /// `key in (a`
    SetValue,
    /// `key in (a,`
    SetComma,
    /// A whole requirement.
    Requirement,
}

impl State {
    /// The error for a token that has no transition from this state.
    fn unexpected(self, token: &str) -> SelectorError {
        let found = |expected: &str| format!("found '{token}', expected: {expected}");
        in_requirement(match self {
            Self::Nothing => return SelectorError(found("!, identifier, or 'end of string'")),
            Self::Separator => return SelectorError(found("identifier after ','")),
            Self::Requirement => return SelectorError(found("',' or 'end of string'")),
            Self::Negation | Self::Comparison => found("identifier"),
            Self::Key => found("in, notin, =, ==, !=, gt, lt"),
            Self::SetOperator => format!("found '{token}' expected: '('"),
            Self::SetOpen => found("',', ')' or identifier"),
            Self::SetValue => found("',' or ')'"),
            Self::SetComma => found("',', or identifier"),
        })
    }
}

/// Parses a selector into its requirements, in the order written.
pub(super) fn parse(text: &str) -> Result<Vec<Requirement>, SelectorError> {
    let mut requirements = Vec::new();
    let (mut key, mut operator, mut values) = ("", Operator::Exists, BTreeSet::new());
    let mut state = State::Nothing;
    for token in tokens(text) {
        let is_word = token != END && !SYMBOLS.contains(&token);
        let (next, is_complete) = match (state, token) {
            (State::Nothing, END) => break,
            (State::Nothing | State::Separator, "!") => (State::Negation, false),
            (State::Nothing | State::Separator, _) if is_word => {
                (key, operator) = (valid_key(token)?, Operator::Exists);
                (State::Key, false)
            }
            (State::Negation, _) if is_word => {
                (key, operator) = (valid_key(token)?, Operator::DoesNotExist);
                (State::Requirement, true)
            }
            (State::Key, "," | END) => (State::Separator, true),
            (State::Key, _) => {
                let next;
                (operator, next) = operator_of(token).ok_or_else(|| state.unexpected(token))?;
                (next, false)
            }
            (State::Comparison, "," | END) => {
                values.insert("");
                (State::Separator, true)
            }
            (State::Comparison, _) if is_word => {
                values.insert(token);
                (State::Requirement, true)
            }
            (State::SetOperator, "(") => (State::SetOpen, false),
            (State::SetOpen | State::SetComma, _) if is_word => {
                values.insert(token);
                (State::SetValue, false)
            }
            (State::SetOpen | State::SetComma, ",") => {
                values.insert("");
                (State::SetComma, false)
            }
            (State::SetOpen | State::SetComma, ")") => {
                values.insert("");
                (State::Requirement, true)
            }
            (State::SetValue, ",") => (State::SetComma, false),
            (State::SetValue, ")") => (State::Requirement, true),
            (State::Requirement, "," | END) => (State::Separator, false),
            _ => return Err(state.unexpected(token)),
        };
        if is_complete {
            let values = std::mem::take(&mut values).into_iter().map(Box::from);
            let requirement = Requirement::new(key, operator, values.collect(), false);
            requirements.push(requirement.map_err(in_requirement)?);
        }
        state = next;
    }
    Ok(requirements)
}

/// The operator that a token stands for, and the state that reads its values.
fn operator_of(token: &str) -> Option<(Operator, State)> {
    Some(match token {
        "=" => (Operator::Equals, State::Comparison),
        "==" => (Operator::DoubleEquals, State::Comparison),
        "!=" => (Operator::NotEquals, State::Comparison),
        ">" => (Operator::GreaterThan, State::Comparison),
        "<" => (Operator::LessThan, State::Comparison),
        "in" => (Operator::In, State::SetOperator),
        "notin" => (Operator::NotIn, State::SetOperator),
        _ => return None,
    })
}

fn valid_key(key: &str) -> Result<&str, SelectorError> {
    key_error(key, &Path::EMPTY).map_or(Ok(key), |error| Err(in_requirement(error)))
}

fn in_requirement(error: impl std::fmt::Display) -> SelectorError {
    SelectorError(format!("unable to parse requirement: {error}"))
}

/// Splits a selector into symbols and words, followed by [`END`].
///
/// As in Kubernetes, a NUL directly after a word is a separator, and any other NUL ends the selector.
fn tokens(text: &str) -> impl Iterator<Item = &str> {
    let mut remaining = Some(text);
    std::iter::from_fn(move || {
        let text = remaining?.trim_start_matches(WHITESPACE);
        if let Some(symbol) = SYMBOLS.into_iter().find(|symbol| text.starts_with(symbol)) {
            remaining = Some(&text[symbol.len()..]);
            return Some(symbol);
        }
        let is_delimiter = |c| WHITESPACE.contains(&c) || "!=<>(),\0".contains(c);
        let (word, rest) = text.split_at(text.find(is_delimiter).unwrap_or(text.len()));
        remaining = (word != END).then(|| rest.strip_prefix('\0').unwrap_or(rest));
        Some(word)
    })
}
