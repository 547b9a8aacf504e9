//! The objects of the simulated cluster, served to lists and watches.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Namespace, Node, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::Client;
use kube::client::Body;
use reconcile::call;
use reconcile::informer::Key;
use reconcile::shared_watches::{self, Collection, Writer};
use serde_json::Value;

pub(crate) struct Store {
    client: Client,
    /// By kind.
    tables: BTreeMap<&'static str, Table>,
    revision: u64,
    revision_of_backup: u64,
}

struct Table {
    writer: Writer,
    objects: BTreeMap<Key, Arc<str>>,
    backup: BTreeMap<Key, Arc<str>>,
}

impl Store {
    pub(crate) fn new() -> Self {
        let not_found = |_| async { http::Response::builder().status(404).body(Body::empty()) };
        let nothing = Client::new(tower::service_fn(not_found), "default");
        let collections = [
            ("Service", Collection::of::<Service>(&nothing)),
            ("EndpointSlice", Collection::of::<EndpointSlice>(&nothing)),
            ("Namespace", Collection::of::<Namespace>(&nothing)),
            ("Node", Collection::of::<Node>(&nothing)),
        ];
        let mut tables = BTreeMap::new();
        for (kind, collection) in &collections {
            let table = Table {
                writer: collection.take_writer(),
                objects: BTreeMap::new(),
                backup: BTreeMap::new(),
            };
            table.writer.replace([]);
            tables.insert(*kind, table);
        }
        let collections = Arc::from(collections.map(|(_, collection)| collection));
        Self {
            client: shared_watches::client(&collections, nothing),
            tables,
            revision: 0,
            revision_of_backup: 0,
        }
    }

    pub(crate) fn client(&self) -> Client {
        self.client.clone()
    }

    pub(crate) fn put(&mut self, mut object: Value) {
        self.revision += 1;
        object["metadata"]["resourceVersion"] = self.revision.to_string().into();
        let json: Arc<str> = object.to_string().into();
        let table = self.table_of(&object);
        table.objects.insert(key_of(&object), json.clone());
        table.writer.put(json);
    }

    pub(crate) fn delete(&mut self, object: &Value) {
        let table = self.table_of(object);
        table.objects.remove(&key_of(object));
        table.writer.delete(key_of(object));
    }

    pub(crate) fn back_up(&mut self) {
        self.revision_of_backup = self.revision;
        for table in self.tables.values_mut() {
            table.backup.clone_from(&table.objects);
        }
    }

    /// Expires all watches, and assigns the same resource versions again.
    pub(crate) fn restore(&mut self) {
        self.revision = self.revision_of_backup;
        for table in self.tables.values_mut() {
            table.objects.clone_from(&table.backup);
            table.writer.replace(table.objects.values().cloned());
        }
    }

    fn table_of(&mut self, object: &Value) -> &mut Table {
        let mut tables = self.tables.iter_mut();
        tables
            .find(|(kind, _)| object["kind"] == **kind)
            .expect("a kind of the feed")
            .1
    }
}

fn key_of(object: &Value) -> Key {
    Key {
        namespace: call::text(object, "/metadata/namespace").to_owned(),
        name: call::text(object, "/metadata/name").to_owned(),
    }
}
