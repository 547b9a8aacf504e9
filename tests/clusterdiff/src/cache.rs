//! A list-watch cache of all compared kinds, so that polling costs the cluster nothing.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use anyhow::bail;
use reqwest::Method;
use serde_json::Value;

use crate::client::{Client, items, name, text};
use crate::kinds::{KINDS, Kind};

/// Objects by kind and name.
pub(crate) type Objects = BTreeMap<(&'static str, String), Rc<Value>>;

/// The objects of each scenario, by its namespace. A cluster-scoped object's name begins with that.
#[derive(Default)]
pub(crate) struct Cache(RefCell<BTreeMap<String, Rc<Objects>>>);

impl Cache {
    /// Keeps the cache current, and never returns.
    pub(crate) async fn run(&self, client: &Client) {
        let follow = async |kind| {
            loop {
                // Scenarios stop the API server.
                drop(self.list_and_watch(client, kind).await);
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        };
        futures::future::join_all(KINDS.iter().map(follow)).await;
    }

    /// A snapshot, which is the same allocation until an object changes.
    pub(crate) fn objects(&self, namespace: &str) -> Rc<Objects> {
        self.0.borrow().get(namespace).cloned().unwrap_or_default()
    }

    pub(crate) fn get(&self, namespace: &str, kind: &'static str, name: &str) -> Option<Rc<Value>> {
        let scope = if namespace.is_empty() {
            name_prefix(name)
        } else {
            namespace
        };
        self.objects(scope).get(&(kind, name.to_owned())).cloned()
    }

    pub(crate) fn all(&self, kind: &str) -> Vec<Rc<Value>> {
        let scopes = self.0.borrow();
        let objects = scopes.values().flat_map(|it| it.iter());
        objects
            .filter(|(key, _)| key.0 == kind)
            .map(|(_, it)| Rc::clone(it))
            .collect()
    }

    async fn list_and_watch(&self, client: &Client, kind: &Kind) -> anyhow::Result<()> {
        let path = kind.collection("");
        let list = client.call(Method::GET, &path, &Value::Null).await?;
        for objects in self.0.borrow_mut().values_mut() {
            Rc::make_mut(objects).retain(|key, _| key.0 != kind.name);
        }
        for object in items(&list["items"]) {
            self.apply(kind, object.clone(), true);
        }
        let mut response = client
            .watch(&path, text(&list["metadata"]["resourceVersion"]))
            .await?;
        let mut buffer = Vec::new();
        while let Some(chunk) = response.chunk().await? {
            buffer.extend_from_slice(&chunk);
            let end = buffer.iter().rposition(|it| *it == b'\n').unwrap_or(0);
            for event in serde_json::Deserializer::from_slice(&buffer[..end]).into_iter() {
                let mut event: Value = event?;
                let object = event["object"].take();
                match text(&event["type"]) {
                    "ERROR" => bail!("failed to watch {path}: {object}"),
                    change => self.apply(kind, object, change != "DELETED"),
                }
            }
            buffer.drain(..end);
        }
        Ok(())
    }

    fn apply(&self, kind: &Kind, object: Value, exists: bool) {
        let subject = object.get("involvedObject").unwrap_or(&object["metadata"]);
        let scope = subject["namespace"]
            .as_str()
            .unwrap_or(name_prefix(text(&subject["name"])));
        let mut scopes = self.0.borrow_mut();
        let objects = Rc::make_mut(scopes.entry(scope.to_owned()).or_default());
        let key = (kind.name, name(&object).to_owned());
        match exists {
            true => objects.insert(key, Rc::new(object)),
            false => objects.remove(&key),
        };
    }
}

fn name_prefix(name: &str) -> &str {
    name.split_once('-').map_or(name, |(prefix, _)| prefix)
}
