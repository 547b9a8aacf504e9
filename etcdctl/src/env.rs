//! The environment variables of one invocation.

use std::ffi::{OsStr, OsString};

/// Environment variables of one run, in the order they were given.
#[derive(Clone, Debug, Default)]
pub struct Env {
    variables: Vec<(OsString, OsString)>,
    is_program: bool,
}

impl Env {
    /// This process's environment.
    pub fn process() -> Self {
        std::env::vars_os().collect()
    }

    /// The environment of a process that is etcdctl and nothing else.
    pub(crate) fn of_program() -> Self {
        Self {
            is_program: true,
            ..Self::process()
        }
    }

    /// Whether this process may be executed again as etcdctl.
    pub(crate) fn is_program(&self) -> bool {
        self.is_program
    }

    /// A variable's value.
    pub fn get(&self, name: &str) -> Option<&OsStr> {
        self.iter()
            .find(|(known, _)| *known == name)
            .map(|(_, value)| value)
    }

    /// Returns the environment without one variable.
    pub(crate) fn without(&self, name: &str) -> Self {
        let others = self.iter().filter(|(known, _)| *known != name);
        others.collect()
    }

    /// Iterates over all variables.
    pub fn iter(&self) -> impl Iterator<Item = (&OsStr, &OsStr)> {
        self.variables
            .iter()
            .map(|(name, value)| (name.as_os_str(), value.as_os_str()))
    }
}

impl<N: Into<OsString>, V: Into<OsString>> FromIterator<(N, V)> for Env {
    fn from_iter<I: IntoIterator<Item = (N, V)>>(variables: I) -> Self {
        let own = |(name, value): (N, V)| (name.into(), value.into());
        Self {
            variables: variables.into_iter().map(own).collect(),
            is_program: false,
        }
    }
}
