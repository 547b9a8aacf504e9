//! The resource registry: every served resource with its storage key prefix, schema and table printer, and the routes
//! to them.

pub(crate) mod documents;

use std::collections::{BTreeMap, HashMap};
use std::ops::Deref;
use std::sync::Arc;

use api::columns::Printer;
use api::discovery::Extension;
use api::resources::{Registry, Resource, Verb};
use api::schema::{Gvk, Schema, TypeId, builtin};
use api::selector::Selectable;
use api::versions;
use api::wire::DecodeError;
use serde_json::Value;

use self::documents::Documents;
use crate::cache::ObjectShape;
use crate::custom::Custom;
use crate::extension_api::Route;
use crate::object::set_kind;
use crate::storage::keys;

/// One version of a served resource (a GVR), with its storage prefix, schema and printer.
#[derive(Debug)]
pub struct ServedResource {
    /// The resource's group, version, names and verbs.
    pub resource: Arc<Resource>,
    /// The resource's storage key prefix.
    pub folder: String,
    /// The JSON prefix of its objects: `{"kind":…,"apiVersion":…,`.
    pub head: Vec<u8>,
    /// The fields that field selectors can use.
    pub selectable: Arc<Selectable>,
    /// Converts its objects to Table rows.
    pub printer: Printer,
    /// The CRD-specific part, for a custom resource.
    pub custom: Option<Custom>,
    /// The storage version of a built-in kind, if it is another version with different fields.
    pub kept_as: Option<&'static str>,
    pub(crate) built_in: Option<BuiltIn>,
}

/// The built-in kinds that some verb treats specially.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BuiltIn {
    Deployment,
    EndpointSlice,
    Endpoints,
    Event,
    Lease,
    MutatingPolicyBinding,
    Node,
    Pod,
    ReplicaSet,
    ServiceAccount,
    ValidatingPolicyBinding,
}

impl BuiltIn {
    fn of(resource: &Resource) -> Option<Self> {
        Some(match (&*resource.group, &*resource.plural) {
            ("", "endpoints") => Self::Endpoints,
            ("" | "events.k8s.io", "events") => Self::Event,
            ("", "nodes") => Self::Node,
            ("", "pods") => Self::Pod,
            ("", "serviceaccounts") => Self::ServiceAccount,
            ("admissionregistration.k8s.io", "mutatingadmissionpolicybindings") => {
                Self::MutatingPolicyBinding
            }
            ("admissionregistration.k8s.io", "validatingadmissionpolicybindings") => {
                Self::ValidatingPolicyBinding
            }
            ("apps", "deployments") => Self::Deployment,
            ("apps", "replicasets") => Self::ReplicaSet,
            ("coordination.k8s.io", "leases") => Self::Lease,
            ("discovery.k8s.io", "endpointslices") => Self::EndpointSlice,
            _ => return None,
        })
    }
}

impl Deref for ServedResource {
    type Target = Resource;

    fn deref(&self) -> &Resource {
        &self.resource
    }
}

impl ServedResource {
    /// Creates the entry of a built-in resource.
    #[must_use]
    pub fn builtin(resource: Arc<Resource>) -> Self {
        let kind = Gvk::new(&resource.group, &resource.version, &resource.kind);
        Self {
            folder: keys::resource_prefix(&resource.group, &resource.plural),
            head: head(&kind),
            selectable: Arc::new(Selectable::builtin(&resource.group, &resource.kind)),
            printer: Printer::builtin(&resource.group, &resource.kind),
            custom: None,
            kept_as: versions::storage_version(&kind.api_version(), &kind.kind),
            built_in: BuiltIn::of(&resource),
            resource,
        }
    }

    /// Creates the entry of one version of a custom resource.
    #[must_use]
    pub(crate) fn custom(resource: Resource, custom: Custom, selectable: Arc<Selectable>) -> Self {
        let kind = Gvk::new(&resource.group, &resource.version, &resource.kind);
        let (printer, wrong) = api::crd::columns(&custom.declared);
        if let Some(error) = wrong {
            tracing::warn!(kind = %resource.kind, %error, "failed to parse printer column of CRD");
        }
        Self {
            folder: format!("{}/{}", resource.group, resource.plural),
            head: head(&kind),
            selectable,
            printer,
            custom: Some(custom),
            kept_as: None,
            built_in: None,
            resource: Arc::new(resource),
        }
    }

    /// Whether its objects are of this built-in kind.
    pub(crate) fn is(&self, kind: BuiltIn) -> bool {
        self.built_in == Some(kind)
    }

    /// Whether cached JSON can be served without conversion.
    #[must_use]
    pub(crate) fn shows_bytes(&self) -> bool {
        self.kept_as.is_none() && self.custom.as_ref().is_none_or(Custom::is_stored_form)
    }

    /// Converts a cached object to this version.
    pub(crate) fn present(&self, object: &mut Value) {
        if let Some(custom) = &self.custom {
            custom.convert(object);
        }
        if let Some(kept) = self.kept_as {
            set_kind(object, &Gvk::parse(kept, &self.kind));
            // Stored objects are canonical, so the conversion cannot fail.
            let _ = versions::convert(object, &self.api_version());
        }
        set_kind(object, &self.gvk());
    }

    /// Converts an object of this version to what a read returns after it is stored. The round trip may add fields that
    /// this version only implies.
    ///
    /// # Errors
    /// A value is not of its field's type.
    pub fn fill(&self, object: &mut Value) -> Result<(), DecodeError> {
        if let Some(kept) = self.kept_as {
            set_kind(object, &self.gvk());
            if versions::is_lossless(&self.kind) {
                return Ok(());
            }
            versions::convert(object, kept)?;
            versions::convert(object, &self.api_version())?;
        }
        Ok(())
    }

    /// Returns how the cache indexes and normalizes this resource's objects.
    #[must_use]
    pub(crate) fn object_shape(&self) -> ObjectShape {
        ObjectShape {
            selectable: self.selectable.clone(),
            is_custom: self.custom.is_some(),
            shapes: self.custom.as_ref().map(|custom| custom.shapes.clone()),
        }
    }

    /// Normalizes a stored object as the cache does.
    pub fn shape(&self, object: &mut Value) {
        if let Some(custom) = &self.custom {
            custom.shapes.shape(object);
        }
    }

    /// The kind of a list of its objects.
    #[must_use]
    pub(crate) fn list_kind(&self) -> String {
        match &self.custom {
            Some(custom) if !custom.list_kind.is_empty() => custom.list_kind.clone(),
            _ => format!("{}List", self.kind),
        }
    }

    /// Group, version and kind of its objects.
    #[must_use]
    pub fn gvk(&self) -> Gvk {
        Gvk::new(&self.group, &self.version, &self.kind)
    }

    /// Returns the schema of its objects and their type in it, if the kind has one.
    #[must_use]
    pub fn schema(&self) -> Option<(&Schema, TypeId)> {
        match (&self.custom, self.resource.type_id) {
            (Some(custom), _) => Some((&custom.schema, custom.id)),
            (None, Some(id)) => Some((builtin(), id)),
            (None, None) => None,
        }
    }

    /// Whether objects have a protobuf form.
    #[must_use]
    pub(crate) fn has_protobuf(&self) -> bool {
        self.custom.is_none() && self.resource.type_id.is_some()
    }

    /// Returns an object's key relative to the resource prefix.
    #[must_use]
    pub fn rest(&self, namespace: &str, name: &str) -> String {
        if self.namespaced {
            format!("{namespace}/{name}")
        } else {
            name.to_owned()
        }
    }
}

/// An immutable set of all served resources. It is replaced whenever a CRD is added or removed.
#[derive(Debug)]
pub struct Served {
    /// The resources as discovery lists them.
    pub registry: Registry,
    /// The lazily built OpenAPI documents of these resources.
    pub documents: Arc<Documents>,
    /// Cached documents that also cover aggregated APIs.
    pub merged: Documents,
    /// Whether the CRDs have been loaded.
    pub is_whole: bool,
    /// The routes to aggregated APIs, which take precedence over local resources.
    pub routes: Vec<Arc<Route>>,
    endpoints: Arc<HashMap<Box<str>, Vec<Arc<ServedResource>>>>,
}

impl Served {
    /// The built-in resources.
    #[must_use]
    pub fn builtin() -> Self {
        let registry = Registry::builtin();
        let mut endpoints: HashMap<Box<str>, Vec<Arc<ServedResource>>> = HashMap::new();
        for resource in registry.resources() {
            let endpoint = Arc::new(ServedResource::builtin(resource.clone()));
            endpoints
                .entry(resource.plural.clone())
                .or_default()
                .push(endpoint);
        }
        Self {
            registry,
            documents: Arc::default(),
            merged: Documents::default(),
            is_whole: false,
            routes: Vec::new(),
            endpoints: Arc::new(endpoints),
        }
    }

    /// Returns the built-in resources together with these, which cannot redefine a built-in one.
    #[must_use]
    pub fn with(custom: impl Iterator<Item = Arc<ServedResource>>) -> Self {
        let mut served = Self::builtin();
        let is_free =
            |it: &Arc<ServedResource>| served.registry.version(&it.group, &it.version).is_none();
        let custom: Vec<Arc<ServedResource>> = custom.filter(is_free).collect();
        let resources = custom.iter().map(|endpoint| endpoint.resource.clone());
        served.registry = Registry::of(served.registry.resources().cloned().chain(resources));
        let endpoints = Arc::make_mut(&mut served.endpoints);
        for endpoint in custom {
            let named = endpoints.entry(endpoint.plural.clone()).or_default();
            named.push(endpoint);
        }
        served.is_whole = true;
        served
    }

    /// Returns these resources together with the routes to aggregated APIs.
    #[must_use]
    pub fn beside(&self, routes: Vec<Arc<Route>>) -> Self {
        Self {
            registry: self.registry.clone(),
            documents: self.documents.clone(),
            merged: Documents::default(),
            is_whole: self.is_whole,
            routes,
            endpoints: self.endpoints.clone(),
        }
    }

    /// Returns the aggregated API that serves a path: anything under `/apis/<group>/<version>`, or its OpenAPI
    /// document.
    #[must_use]
    pub fn route(&self, path: &str) -> Option<&Arc<Route>> {
        let mut steps = path.split('/').filter(|step| !step.is_empty());
        let first = match steps.next()? {
            "openapi" => steps
                .next()
                .filter(|step| *step == "v3")
                .and(steps.next())?,
            first => first,
        };
        let (group, version) = (steps.next()?, steps.next()?);
        let mut routes = self.routes.iter().filter(|_| first == "apis");
        routes.find(|route| route.api.group == group && route.api.version == version)
    }

    /// Returns the discovery information of the aggregated APIs.
    #[must_use]
    pub fn extensions(&self) -> Vec<&Extension> {
        self.routes.iter().map(|route| &route.api).collect()
    }

    /// Returns the storage key prefixes of all stored resources, each with one of the versions that serve it.
    pub(crate) fn resource_prefixes(&self) -> impl Iterator<Item = (&str, &ServedResource)> {
        let all = self.endpoints.values().flatten();
        let kept = all.filter(|it| it.resource.verbs.has(Verb::Get) && it.kept_as.is_none());
        let by_prefix: BTreeMap<&str, &ServedResource> =
            kept.map(|it| (&*it.folder, &**it)).collect();
        by_prefix.into_iter()
    }

    /// Returns the other versions, in any group, that serve the objects of a resource.
    pub(crate) fn equivalents<'a>(
        &'a self,
        of: &'a ServedResource,
    ) -> impl Iterator<Item = &'a Arc<ServedResource>> {
        let named = self.endpoints.get(&of.plural).into_iter().flatten();
        named.filter(|it| {
            it.folder == of.folder && (&it.group, &it.version) != (&of.group, &of.version)
        })
    }

    /// The resource of this path.
    #[must_use]
    pub fn find(&self, group: &str, version: &str, plural: &str) -> Option<&Arc<ServedResource>> {
        let named = self.endpoints.get(plural)?;
        named
            .iter()
            .find(|known| &*known.group == group && &*known.version == version)
    }
}

/// Returns the JSON prefix of objects of a kind.
#[must_use]
pub(crate) fn head(kind: &Gvk) -> Vec<u8> {
    let api_version = kind.api_version();
    format!("{{\"kind\":{:?},\"apiVersion\":{api_version:?},", kind.kind).into_bytes()
}
