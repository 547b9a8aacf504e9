//! `AlwaysAdmit` admission plugin: admits every request, which is the same as not enabling it.

use crate::admission::plugin::Plugin;
use crate::admission::request::Operation;

/// The plugin's name.
pub(crate) const NAME: &str = "AlwaysAdmit";

/// The `AlwaysAdmit` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct AlwaysAdmit;

impl Plugin for AlwaysAdmit {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, _: Operation) -> bool {
        false
    }
}
