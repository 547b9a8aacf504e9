//! `NamespaceAutoProvision` admission plugin: creates the namespace of a new object if it does not exist.
//!
//! Plugins cannot write, so this only marks the chain. The server creates the namespace before it runs the verb.

use crate::admission::plugin::Plugin;
use crate::admission::request::Operation;

pub(in crate::admission) const NAME: &str = "NamespaceAutoProvision";

#[derive(Clone, Copy, Debug)]
pub(in crate::admission) struct NamespaceAutoProvision;

impl Plugin for NamespaceAutoProvision {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, _: Operation) -> bool {
        false
    }
}
