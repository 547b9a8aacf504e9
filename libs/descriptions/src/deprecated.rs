//! Deprecated aliases of renamed public items.

pub(crate) mod in_root {
    /// The former name of [`BuiltinDescriptions`](crate::BuiltinDescriptions).
    #[deprecated(note = "renamed to `BuiltinDescriptions`")]
    pub type Words = crate::BuiltinDescriptions;
}
