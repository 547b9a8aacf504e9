//! The error of a list that would contain objects that cannot be decrypted. It names them, so that they can be repaired.

use api::status::{Cause, Details, Reason, full};

use crate::cache::{Cache, Object};
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;

/// The most objects that are named, as in Kubernetes.
const CAUSES_MAX: usize = 100;

pub(crate) fn check(cache: &Cache, ctx: &RequestContext, objects: &[Object]) -> Result<()> {
    let resource = &ctx.endpoint;
    let causes = objects
        .iter()
        .filter_map(Object::as_plain)
        .filter_map(|entry| {
            let error = entry.bare.as_ref().err();
            Some(Cause {
                message: error.filter(|error| error.is_undecryptable())?.to_string(),
                reason: "UnexpectedServerResponse".to_owned(),
                field: format!("{}{}/{}", cache.prefix(), resource.folder, entry.key),
            })
        });
    let causes: Vec<Cause> = causes.take(CAUSES_MAX).collect();
    let Some(first) = causes.first() else {
        return Ok(());
    };
    let mut message = format!(
        "failed to read one or more {} from the storage: {}",
        full(&resource.group, &resource.plural),
        first.message
    );
    if causes.len() > 1 {
        message = format!("{message} (and {} more)", causes.len() - 1);
    }
    Err(
        Status::failure(Reason::StorageReadError, message).with(Details {
            name: "list".to_owned(),
            group: resource.group.to_string(),
            kind: resource.plural.to_string(),
            causes,
            ..Details::default()
        }),
    )
}
