//! The JSON decoder's current field path, for type errors and strict decoding errors.

use std::borrow::Cow;
use std::collections::HashSet;
use std::fmt::Write;

use crate::schema::{Schema, TypeId};
use crate::status::text::quote;
use crate::wire::names::{self, Step};

/// More problems than these are not reported (Kubernetes' bound).
const PROBLEMS_MAX: usize = 100;
/// Nor any after this much text, since each repeats its whole path.
const BYTES_MAX: usize = 1 << 20;

/// The current path, and the strict decoding errors so far.
#[derive(Default)]
pub(super) struct Path<'s, 'a> {
    steps: Vec<Step<'s, 'a>>,
    problems: Vec<String>,
    seen: HashSet<String>,
    /// The length of all problems, also of repeated ones.
    bytes: usize,
    /// Above zero within values whose own decoders are not strict.
    pub(super) quiet: usize,
}

impl<'s, 'a> Path<'s, 'a> {
    pub(super) fn push(&mut self, step: Step<'s, 'a>) {
        self.steps.push(step);
    }

    /// Pops a step, and returns its key if it has one.
    pub(super) fn pop(&mut self) -> Option<Cow<'a, str>> {
        match self.steps.pop() {
            Some(Step::Key(key)) => Some(key),
            _ => None,
        }
    }

    pub(super) fn unknown(&mut self, key: &str) {
        self.problem("unknown", key);
    }

    pub(super) fn duplicate(&mut self, key: &str) {
        self.problem("duplicate", key);
    }

    fn problem(&mut self, what: &str, key: &str) {
        if self.quiet > 0 || self.problems.len() >= PROBLEMS_MAX || self.bytes > BYTES_MAX {
            return;
        }
        let mut path = String::new();
        for step in &self.steps {
            let name = match step {
                Step::Field(_, field) => &*field.json,
                Step::Key(key) => key,
                Step::Index(at) => {
                    // Writing to a string does not fail.
                    let _ = write!(path, "[{at}]");
                    continue;
                }
            };
            if !path.is_empty() {
                path.push('.');
            }
            path.push_str(name);
        }
        if !self.steps.is_empty() {
            path.push('.');
        }
        path.push_str(key);
        let text = format!("{what} field {}", quote(&path));
        self.bytes += text.len();
        if self.seen.insert(text.clone()) {
            self.problems.push(text);
        }
    }

    pub(super) fn into_problems(self) -> Vec<String> {
        self.problems
    }

    /// Go's error for a type mismatch at the current path.
    pub(super) fn misplaced(&self, schema: &Schema, root: TypeId, found: &str) -> String {
        self.mismatch(found, &names::type_at(schema, root, &self.steps))
    }

    /// Go's error for a type mismatch in a custom decoder.
    pub(super) fn mismatch(&self, found: &str, expected: &str) -> String {
        names::mismatch(&self.steps, found, expected)
    }
}
