//! Deprecated aliases of released names.

#![allow(deprecated, reason = "aliases refer to each other")]

pub(crate) mod in_events {
    #[deprecated(note = "moved to `reconcile::events::EventType`")]
    pub use reconcile::events::EventType as Kind;

    /// Replaced by [`reconcile::events::Event`].
    #[deprecated(note = "replaced by `reconcile::events::Event`")]
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    pub struct Event {
        /// The object that the event is about.
        pub object: Object,
        /// The event's type.
        pub kind: Kind,
        /// The cause, as one word.
        pub reason: String,
        /// The description for people.
        pub message: String,
    }

    /// Replaced by k8s-openapi's `ObjectReference`.
    #[deprecated(note = "replaced by k8s-openapi's `ObjectReference`")]
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct Object {
        /// `Pod` or `Node`.
        pub kind: String,
        /// Empty for nodes.
        pub namespace: String,
        /// The object's name.
        pub name: String,
        /// The object's UID.
        pub uid: String,
        /// The container that is meant, if any.
        pub field_path: String,
    }
}
