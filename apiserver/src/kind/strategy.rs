//! The [`Strategy`] type: what distinguishes the writes of one kind from those of another.
//!
//! ```text
//! decoded ─▶ (managed fields, mutating admission) ─▶ authorize ─▶ allocator ─▶ prepare ─▶ check_access
//!         ─▶ validate ─▶ warnings ─▶ (validating admission, storage)
//! ```
//!
//! A strategy is a constant that names what differs from [`Strategy::DEFAULT`]. Paths are JSON pointers, except
//! that reset fields are written with dots.

use api::selector::LabelSelector;
use api::status::field::Error;
use api::unstructured::{at, at_mut};
use api::validate::{self, Subject, pod, warning};
use futures::future::BoxFuture;
use serde_json::Value;

use super::deletion::Deletion;
use super::disabled;
use crate::cache::Cache;
use crate::fault::Result;
use crate::object;
use crate::request_context::RequestContext;

/// A function of the new object and the stored one, which is `None` on create.
type Inspect<T> = fn(&RequestContext, &Value, Option<&Value>) -> T;
/// A function that changes the new object, given the stored one.
type PrepareUpdate = fn(&RequestContext, &mut Value, &Value);
/// An [`Inspect`] that also reads other objects.
type CheckAccess = fn(&Cache, &RequestContext, &Value, Option<&Value>) -> Vec<Error>;
/// Parses `spec.selector`.
type ScaleSelector = fn(&Value) -> Result<LabelSelector>;

/// How the objects of a kind are created, updated and deleted.
pub(crate) struct Strategy {
    /// Whether a PUT creates an object that does not exist.
    pub(crate) create_on_update: bool,
    /// Whether an update may omit `resourceVersion`, and so overwrite whatever is stored.
    pub(crate) unconditional_update: bool,
    /// The fields whose change increments `metadata.generation`, which then starts at 1.
    pub(crate) generation: Option<&'static [&'static str]>,
    /// Whether a create keeps the status that the client sent. Otherwise only the `status` subresource writes it.
    pub(crate) status_on_create: bool,
    /// The fields that no field manager gains by a write of the main resource, if more than the status.
    pub(crate) reset_fields: Option<&'static [&'static str]>,
    /// The path of the pod template, whose disabled fields are dropped like a pod's.
    pub(crate) pod_template: Option<&'static str>,
    /// The fields of each disabled feature. They are dropped unless the stored object uses the feature.
    pub(crate) disabled: &'static [&'static [&'static str]],
    /// Whether objects can have quantities, or defaults that a read from storage does not set.
    pub(crate) needs_baseline: bool,
    /// Whether the spec is defaulted independently of status and metadata, so that a status patch can skip it.
    pub(crate) has_independent_spec: bool,
    /// Completes an object that was just decoded and defaulted.
    pub(crate) decoded: fn(&mut Value),
    /// Makes a name from `generateName`.
    pub(crate) generate_name: fn(&str) -> String,
    /// Checks permissions that depend on the object's content.
    pub(crate) authorize: Inspect<Result<()>>,
    /// Reserves values that are unique in the cluster.
    pub(crate) allocator: Option<Allocator>,
    /// Sets the fields of a new object that the server controls.
    pub(crate) prepare_create: fn(&RequestContext, &mut Value),
    /// Sets or preserves those fields in an update of the main resource.
    pub(crate) prepare_update: PrepareUpdate,
    /// Reports fields that this user may not set, or not in this namespace.
    pub(crate) check_access: Option<CheckAccess>,
    /// Validates a prepared object.
    pub(crate) validate: Inspect<Vec<Error>>,
    /// Returns the warnings about a valid object.
    pub(crate) warnings: Inspect<Vec<String>>,
    /// The subresources that are written as an object of this kind.
    pub(crate) subresources: &'static [Subresource],
    /// Set for built-in kinds with a `scale` subresource.
    pub(crate) scale_selector: Option<ScaleSelector>,
    /// How objects are deleted.
    pub(crate) deletion: Deletion,
}

/// What a write of a subresource may change.
pub(crate) struct Subresource {
    pub(crate) name: &'static str,
    /// The fields that keep their stored value.
    pub(crate) preserved: &'static [&'static str],
    /// The fields that no field manager gains by this write.
    pub(crate) reset_fields: &'static [&'static str],
    /// Runs after the preserved fields were restored.
    pub(crate) prepare: PrepareUpdate,
}

/// Reserves and releases the values of an object that must be unique in the cluster.
#[derive(Clone, Copy)]
pub(crate) struct Allocator {
    /// Completes the new object, given the stored one or null. Returns an object that holds just what was reserved,
    /// to be released if the write fails. On an error nothing stays reserved.
    pub(crate) reserve: Reserve,
    /// Releases what the first object holds and the second does not.
    pub(crate) release: Release,
}

type Reserve = for<'a> fn(Loopback<'a>, &'a mut Value, &'a Value) -> BoxFuture<'a, Result<Value>>;
type Release = for<'a> fn(Loopback<'a>, &'a Value, &'a Value) -> BoxFuture<'a, ()>;

/// The request on whose behalf an [`Allocator`] writes other objects.
#[derive(Clone, Copy)]
pub(crate) struct Loopback<'a> {
    pub(crate) cache: &'a Cache,
    pub(crate) ctx: &'a RequestContext,
}

/// The value of [`Strategy::generation`] for most kinds that have one.
pub(super) const SPEC: Option<&[&str]> = Some(&["/spec"]);

/// The spec, and the metadata that users set.
pub(super) const SPEC_AND_METADATA: &[&str] = &[
    "/spec",
    "/metadata/annotations",
    "/metadata/deletionTimestamp",
    "/metadata/finalizers",
    "/metadata/labels",
    "/metadata/ownerReferences",
];

impl Subresource {
    /// A `status` subresource that may also change metadata, where controllers keep annotations.
    pub(super) const STATUS: Self = Self {
        name: "status",
        preserved: &["/spec"],
        reset_fields: &["spec"],
        prepare: |_, _, _| {},
    };

    /// A `status` subresource that changes nothing else.
    pub(super) const STATUS_ONLY: Self = Self {
        preserved: SPEC_AND_METADATA,
        reset_fields: &["metadata", "spec"],
        ..Self::STATUS
    };
}

impl Strategy {
    /// A built-in kind without status or generation, such as ConfigMap.
    pub(crate) const DEFAULT: Self = Self {
        create_on_update: false,
        unconditional_update: true,
        generation: None,
        status_on_create: false,
        reset_fields: None,
        pod_template: None,
        disabled: &[],
        needs_baseline: true,
        has_independent_spec: false,
        decoded: |_| {},
        generate_name: object::generate_name,
        authorize: |_, _, _| Ok(()),
        allocator: None,
        prepare_create: |_, _| {},
        prepare_update: |_, _, _| {},
        check_access: None,
        validate: validate_builtin,
        warnings: |ctx, new, old| warning::warnings(subject(ctx), new, old.unwrap_or(&Value::Null)),
        subresources: &[],
        scale_selector: None,
        deletion: Deletion::DEFAULT,
    };

    /// A built-in kind with a spec that its generation tracks, and a `status` subresource.
    pub(super) const SPEC_AND_STATUS: Self = Self {
        generation: SPEC,
        subresources: &[Subresource::STATUS],
        ..Self::DEFAULT
    };

    /// Returns a subresource by name.
    pub(crate) fn subresource(&self, name: &str) -> Option<&'static Subresource> {
        self.subresources.iter().find(|it| it.name == name)
    }

    /// Whether the kind has a `status` subresource.
    pub(crate) fn has_status(&self) -> bool {
        self.subresource("status").is_some()
    }

    /// Returns the fields that a write of this subresource, or of the main resource, cannot own.
    pub(crate) fn reset_fields(&self, subresource: &str) -> &'static [&'static str] {
        match (self.subresource(subresource), self.reset_fields) {
            (Some(subresource), _) => subresource.reset_fields,
            (None, Some(fields)) => fields,
            (None, None) if self.has_status() && subresource != "scale" => &["status"],
            (None, None) => &[],
        }
    }

    /// Prepares a new object for validation. The result still has to be normalized.
    pub(crate) fn before_create(&self, ctx: &RequestContext, new: &mut Value) {
        if self.has_status() && !self.status_on_create {
            restore(new, &Value::Null, "/status");
        }
        if self.generation.is_some() {
            object::set(new, "generation", Some(1.into()));
        }
        self.drop_disabled(new, &Value::Null);
        (self.prepare_create)(ctx, new);
    }

    /// Prepares an update for validation. The result still has to be normalized.
    pub(crate) fn before_update(&self, ctx: &RequestContext, new: &mut Value, old: &Value) {
        if let Some(subresource) = self.subresource(&ctx.info.subresource) {
            for path in subresource.preserved {
                restore(new, old, path);
            }
            disabled::drop_unused(self.disabled, new, old);
            (subresource.prepare)(ctx, new, old);
            return;
        }
        if self.has_status() {
            restore(new, old, "/status");
        }
        self.drop_disabled(new, old);
        (self.prepare_update)(ctx, new, old);
    }

    /// Increments the generation of a prepared and normalized update that changes the desired state.
    pub(crate) fn count_generation(&self, ctx: &RequestContext, new: &mut Value, old: &Value) {
        let mut tracked = self.generation.unwrap_or_default().iter();
        if ctx.info.subresource != "status" && tracked.any(|it| at(new, it) != at(old, it)) {
            increment_generation(new, old);
        }
    }

    fn drop_disabled(&self, new: &mut Value, old: &Value) {
        disabled::drop_unused(self.disabled, new, old);
        if let Some(path) = self.pod_template
            && let Some(template) = at_mut(new, path)
        {
            pod::prepare::drop_disabled_fields(template, at(old, path).unwrap_or(&Value::Null));
        }
    }
}

/// Sets the generation to one more than that of the stored object.
pub(super) fn increment_generation(new: &mut Value, old: &Value) {
    let generation = old["metadata"]["generation"].as_i64().unwrap_or(0);
    object::set(new, "generation", Some(generation.saturating_add(1).into()));
}

/// Gives a field the value that it has in `old`, or removes it. Its parent must exist in `new`.
pub(super) fn restore(new: &mut Value, old: &Value, path: &str) {
    let (parent, field) = path.rsplit_once('/').unwrap_or(("", path));
    let Some(parent) = at_mut(new, parent).and_then(Value::as_object_mut) else {
        return;
    };
    match at(old, path) {
        Some(value) if parent.get(field) == Some(value) => {}
        Some(value) => drop(parent.insert(field.to_owned(), value.clone())),
        None => drop(parent.remove(field)),
    }
}

/// Restores a field that the client left out.
pub(super) fn restore_if_unset(new: &mut Value, old: &Value, path: &str) {
    if at(new, path).is_none_or(Value::is_null) {
        restore(new, old, path);
    }
}

/// Iterates over the items of a list, if there is one. Unlike indexing, this adds no field.
pub(super) fn items_mut<'a>(
    object: &'a mut Value,
    path: &str,
) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    let list = at_mut(object, path).and_then(Value::as_array_mut);
    list.into_iter().flatten()
}

fn validate_builtin(ctx: &RequestContext, new: &Value, old: Option<&Value>) -> Vec<Error> {
    match old {
        None => validate::create_on(ctx, subject(ctx), new),
        Some(old) => validate::update_on(ctx, subject(ctx), new, old),
    }
}

fn subject(ctx: &RequestContext) -> Subject<'_> {
    Subject {
        group: &ctx.endpoint.group,
        kind: &ctx.endpoint.kind,
        namespaced: ctx.endpoint.namespaced,
        // A write of the scale is an update of the object itself.
        part: match ctx.info.subresource.as_str() {
            "scale" => "",
            subresource => subresource,
        },
    }
}
