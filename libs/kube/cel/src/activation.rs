//! The values of variables during evaluation.

use std::cell::{Cell, OnceCell};

use crate::access::{AccessCheck, Authorizer};
use crate::error::Result;
use crate::program::Program;
use crate::types;
use crate::value::{Library, Value};

/// The bindings of variables, for one or more evaluations.
#[derive(Default)]
pub struct Activation<'a> {
    /// The first bindings. A CRD's rules have no more than `self` and `oldSelf`, and so need no allocation.
    first: [Option<(&'a str, Value<'a>)>; 2],
    more: Vec<(&'a str, Value<'a>)>,
    pub(crate) lazy: Vec<Lazy<'a>>,
    pub(crate) lazy_cost: Cell<u64>,
    /// The summed heights of the lazy variables that are being evaluated.
    pub(crate) lazy_height: Cell<usize>,
    pub(crate) authorizer: Option<&'a dyn Authorizer>,
}

/// A field of `variables`.
pub(crate) struct Lazy<'a> {
    pub(crate) name: &'a str,
    /// The program, or why it does not compile.
    pub(crate) program: Result<&'a Program, &'a str>,
    pub(crate) value: OnceCell<Result<Value<'a>>>,
}

impl<'a> Activation<'a> {
    /// An activation without bindings.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Binds a variable, or replaces its value.
    pub fn bind(&mut self, name: &'a str, value: Value<'a>) {
        if let Some(bound) = self
            .first
            .iter_mut()
            .flatten()
            .chain(&mut self.more)
            .find(|bound| bound.0 == name)
        {
            bound.1 = value;
        } else if let Some(free) = self.first.iter_mut().find(|slot| slot.is_none()) {
            *free = Some((name, value));
        } else {
            self.more.push((name, value));
        }
    }

    /// Binds `variables` to named programs, or to their compile errors. Each is evaluated with this activation when
    /// it is first read, and at most once.
    pub fn bind_variables(
        &mut self,
        variables: impl IntoIterator<Item = (&'a str, Result<&'a Program, &'a str>)>,
    ) {
        let lazy = |(name, program)| Lazy {
            name,
            program,
            value: OnceCell::new(),
        };
        self.lazy = variables.into_iter().map(lazy).collect();
        self.bind("variables", Value::Variables);
    }

    /// The cost of the `variables` that were evaluated since the last call.
    pub fn take_variables_cost(&self) -> u64 {
        self.lazy_cost.take()
    }

    /// Binds `authorizer`, and `authorizer.requestResource` to the resource that `request` names.
    pub fn bind_authorizer(&mut self, authorizer: &'a dyn Authorizer, request: AccessCheck) {
        self.authorizer = Some(authorizer);
        self.bind(
            "authorizer",
            Library::Check(types::AUTHORIZER, Box::default()).into(),
        );
        self.bind(
            "authorizer.requestResource",
            Library::Check(types::RESOURCE_CHECK, request.into()).into(),
        );
    }

    pub(crate) fn get(&self, name: &str) -> Option<&Value<'a>> {
        self.first
            .iter()
            .flatten()
            .chain(&self.more)
            .find(|bound| bound.0 == name)
            .map(|bound| &bound.1)
    }
}
