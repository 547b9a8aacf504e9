//! The class object by which users select an add-on, such as a StorageClass.

use kube::Client;
use reconcile::Error;
use reconcile::call::{self, Propagation};
use serde_json::{Value, json};

/// A cluster-scoped class.
pub struct Class {
    /// The path of its collection.
    pub collection: &'static str,
    /// Builds the object.
    pub object: fn() -> Value,
    /// The JSON pointer of the field that names the implementation.
    pub implementation: &'static str,
    /// The annotation that marks the default class, if the kind has one.
    pub default_annotation: Option<&'static str>,
}

impl Class {
    /// Creates the class if it is missing, or deletes it if the add-on is disabled. An existing class is never changed,
    /// and a new one is the default only if `may_be_default` and no other is.
    ///
    /// # Errors
    /// If a request fails.
    pub async fn sync(
        &self,
        client: &Client,
        is_enabled: bool,
        may_be_default: bool,
    ) -> Result<(), Error> {
        let mut class = (self.object)();
        let name = call::text(&class, "/metadata/name").to_owned();
        let existing = match call::list(client, self.collection).await {
            Err(error) if error.is_not_found() && !is_enabled => return Ok(()),
            listed => listed?,
        };
        let result = match existing.iter().find(|it| it["metadata"]["name"] == name) {
            None if is_enabled => {
                let is_unused = |key: &&str| {
                    existing
                        .iter()
                        .all(|it| it["metadata"]["annotations"][key] != "true")
                };
                if let Some(key) = self
                    .default_annotation
                    .filter(|it| may_be_default && is_unused(it))
                {
                    class["metadata"]["annotations"][key] = json!("true");
                }
                call::create(client, self.collection, &class).await
            }
            Some(found)
                if !is_enabled
                    && found.pointer(self.implementation) == class.pointer(self.implementation) =>
            {
                let options = call::delete_options(
                    Propagation::Background,
                    call::text(found, "/metadata/uid"),
                    "",
                );
                call::delete(client, &format!("{}/{name}", self.collection), &options).await
            }
            _ => return Ok(()),
        };
        result.map(drop)
    }
}
