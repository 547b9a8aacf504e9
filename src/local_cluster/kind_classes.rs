//! Gives a cluster from a file the classes that manifests for kind count on.

use addons::class::Class;
use kube::Client;
use nginxcompat::permissions::DEFAULT_IF_ALONE;
use reconcile::{Error, call};
use serde_json::{Value, json};

/// Makes `standard` the default StorageClass, and leaves Ingresses without a class to a controller of the user's.
pub(super) async fn install(client: &Client) -> Result<(), Error> {
    let storage = &addons::local_volume::CLASS;
    if let Some(key) = give_up_default(client, storage, None).await? {
        let mut standard = (storage.object)();
        standard["metadata"] = json!({"name": "standard", "annotations": {key: "true"}});
        // The manifests directory may have brought one.
        if call::find(client, storage.collection, "standard")
            .await?
            .is_none()
        {
            call::submit(client, storage.collection, &standard).await?;
        }
    }
    give_up_default(client, &gateway::INGRESS_CLASS, Some(DEFAULT_IF_ALONE)).await?;
    Ok(())
}

/// Takes the mark from a built-in class that is the default, and returns it. The class gets a `replacement` for it.
async fn give_up_default(
    client: &Client,
    class: &Class,
    replacement: Option<&str>,
) -> Result<Option<&'static str>, Error> {
    let path = format!(
        "{}/{}",
        class.collection,
        call::text(&(class.object)(), "/metadata/name")
    );
    let mut taken = None;
    let change = |found: &mut Value| {
        let Some(annotations) = found
            .pointer_mut("/metadata/annotations")
            .and_then(Value::as_object_mut)
        else {
            return Ok(false);
        };
        taken = class
            .default_annotation
            .filter(|key| annotations.remove(*key).is_some());
        annotations.extend(replacement.map(|key| (key.to_owned(), json!("true"))));
        Ok(taken.is_some())
    };
    match call::edit(client, &path, change).await {
        // The add-on is disabled.
        Err(error) if error.is_not_found() => Ok(None),
        edited => edited.map(|_| taken),
    }
}
