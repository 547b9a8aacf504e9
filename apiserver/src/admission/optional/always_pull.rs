//! `AlwaysPullImages` admission plugin: forces `imagePullPolicy: Always`, so that a pod cannot run an image cached on
//! its node without the credentials to pull it.

use std::collections::HashSet;

use api::status::Reason;
use api::status::field::{Error, Path};
use serde_json::Value;

use crate::admission::plugin::{Lookup, Plugin};
use crate::admission::request::{Operation, Request};
use crate::admission::unstructured;
use crate::fault::{Result, Status};

/// The plugin's name.
pub(crate) const NAME: &str = "AlwaysPullImages";

const CONTAINERS: [&str; 3] = ["initContainers", "containers", "ephemeralContainers"];

/// The `AlwaysPullImages` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct AlwaysPullImages;

impl Plugin for AlwaysPullImages {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        matches!(operation, Operation::Create | Operation::Update)
    }

    fn admit(&self, request: &Request<'_>, object: &mut Value, _: &dyn Lookup) -> Result<()> {
        if !is_applicable(request, object) {
            return Ok(());
        }
        let spec = unstructured::field_mut(object, "spec");
        for field in CONTAINERS {
            for container in unstructured::items_mut(spec, field) {
                unstructured::set(container, "imagePullPolicy", Some("Always".into()));
            }
        }
        for volume in unstructured::items_mut(spec, "volumes") {
            if volume["image"].is_object() {
                let image = unstructured::field_mut(volume, "image");
                unstructured::set(image, "pullPolicy", Some("Always".into()));
            }
        }
        Ok(())
    }

    fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        _: &dyn Lookup,
    ) -> Result<()> {
        let Some(pod) = object.filter(|pod| is_applicable(request, pod)) else {
            return Ok(());
        };
        let messages = errors(&pod["spec"]).into_iter();
        let messages = messages.map(|error| request.forbidden(object, error).message);
        match api::status::aggregate(messages) {
            Some(messages) => Err(Status::failure(Reason::Unknown, messages)),
            None => Ok(()),
        }
    }
}

/// Applies to new pods, and to updates that add an image.
fn is_applicable(request: &Request<'_>, pod: &Value) -> bool {
    fn images(pod: &Value) -> impl Iterator<Item = &str> {
        let all = CONTAINERS.iter();
        let all = all.flat_map(|field| unstructured::items(&pod["spec"][*field]));
        all.map(|container| unstructured::text(&container["image"]))
    }
    if !request.is_main_resource("", "pods") {
        return false;
    }
    let old: HashSet<&str> = images(request.previous()).collect();
    request.operation == Operation::Create || images(pod).any(|image| !old.contains(image))
}

fn errors(spec: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let root = Path::new("spec");
    let mut check = |path: &Path<'_>, policy: &Value| {
        if policy != "Always" {
            let policy = unstructured::text(policy);
            errors.push(Error::not_supported(path, policy, ["Always"]));
        }
    };
    for field in CONTAINERS {
        let list = root.child(field);
        for (at, container) in unstructured::items(&spec[field]).iter().enumerate() {
            let item = list.index(at);
            check(
                &item.child("imagePullPolicy"),
                &container["imagePullPolicy"],
            );
        }
    }
    let list = root.child("volumes");
    for (at, volume) in unstructured::items(&spec["volumes"]).iter().enumerate() {
        if volume["image"].is_object() {
            let item = list.index(at);
            let image = item.child("image");
            check(&image.child("pullPolicy"), &volume["image"]["pullPolicy"]);
        }
    }
    errors
}
