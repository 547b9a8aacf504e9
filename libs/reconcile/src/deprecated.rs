//! Deprecated aliases of released names.

#![allow(deprecated, reason = "aliases refer to each other")]

/// The names that these methods had in `controllers::events`.
impl crate::events::Recorder {
    /// Renamed to [`Self::record`].
    #[deprecated(note = "renamed to `record`")]
    pub fn tell<K: kube::Resource<DynamicType = ()>>(
        &self,
        about: &K,
        kind: crate::events::EventType,
        reason: &'static str,
        message: impl Into<String>,
    ) {
        self.record(about, kind, reason, message);
    }

    /// Renamed to [`Self::record_ref`].
    #[deprecated(note = "renamed to `record_ref`")]
    pub fn tell_of(
        &self,
        about: k8s_openapi::api::core::v1::ObjectReference,
        kind: crate::events::EventType,
        reason: &'static str,
        message: impl Into<String>,
    ) {
        self.record_ref(about, kind, reason, message);
    }
}

pub(crate) mod in_run {
    /// The former name of `Controller`.
    #[deprecated(note = "renamed to `Controller`")]
    pub use crate::run::Controller as Loop;
}

// It was released with this auto trait, which a private field has since taken away.
impl<K> std::panic::UnwindSafe for crate::queue::Queue<K> {}
