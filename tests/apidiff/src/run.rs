//! Runs an episode on one server: sets up its namespace, sends its steps, and removes its objects.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::client::{Client, failure, head, succeeded, with_body};
use crate::edit::edited;
use crate::episode::{Body, Episode, Step, Timing};
use crate::target::{items, text};

/// How long to wait for a controller inside the server, or for a watch event.
const TIMEOUT: Duration = Duration::from_secs(10);

/// One response for each step.
pub(crate) async fn run(client: &Client, episode: &Episode) -> Vec<Value> {
    let mut runner = Runner {
        client,
        episode,
        first: "1".to_owned(),
        listed: "1".to_owned(),
        token: String::new(),
        watch: None,
    };
    runner.set_up().await;
    let mut responses: Vec<Value> = Vec::new();
    for step in &episode.steps {
        let response = match &step.timing {
            Timing::Now => runner.send(step).await,
            Timing::Open => runner.open(step).await,
            Timing::Collect(name) => {
                runner
                    .collect(step, name, responses.last().is_some_and(succeeded))
                    .await
            }
        };
        responses.push(response);
    }
    runner.clean_up().await;
    responses
}

struct Runner<'a> {
    client: &'a Client,
    episode: &'a Episode,
    /// The values of `$first`, `$listed` and `$continue`.
    first: String,
    listed: String,
    token: String,
    watch: Option<reqwest::Response>,
}

impl Runner<'_> {
    async fn set_up(&self) {
        if !self.episode.target.namespaced {
            return;
        }
        let create = async |path: &str, name: &str| {
            let step = Step::new("create", "POST", path).json(json!({"metadata": {"name": name}}));
            self.client.send(&step).await;
        };
        create("/api/v1/namespaces", &self.episode.name).await;
        for name in self.service_accounts() {
            create(&format!("{}/serviceaccounts", self.namespace()), name).await;
        }
    }

    async fn send(&mut self, step: &Step) -> Value {
        let step = self.resolve(step).await;
        let response = self.client.send(&step).await;
        let metadata = &response["body"]["metadata"];
        if let Some(version) = metadata["resourceVersion"].as_str() {
            if response["code"] == 201 && self.first == "1" {
                version.clone_into(&mut self.first);
            }
            if step.verb == "list" && self.listed == "1" {
                version.clone_into(&mut self.listed);
            }
        }
        if step.verb == "list" {
            text(&metadata["continue"]).clone_into(&mut self.token);
        }
        if self.episode.target.has_controller() && step.writes() && succeeded(&response) {
            let path = match metadata["generateName"].is_string() {
                true => format!("{}/{}", step.path, text(&metadata["name"])),
                false => step.object.clone(),
            };
            self.settle(&path).await;
        }
        response
    }

    async fn open(&mut self, step: &Step) -> Value {
        match self.client.open(&self.resolve(step).await).await {
            Ok(response) => head(self.watch.insert(response)),
            Err(error) => failure(&error),
        }
    }

    async fn collect(&mut self, step: &Step, name: &str, is_created: bool) -> Value {
        let Some(mut watch) = self.watch.take().filter(|_| is_created) else {
            return json!({"code": 0, "headers": {}});
        };
        let mut bytes = Vec::new();
        loop {
            let chunk = tokio::time::timeout(TIMEOUT, watch.chunk()).await;
            let chunk = chunk.ok().and_then(Result::ok).flatten();
            bytes.extend(chunk.iter().flatten());
            if chunk.is_some() && !String::from_utf8_lossy(&bytes).contains(name) {
                continue;
            }
            let response = with_body(head(&watch), step, &bytes);
            let last = items(&response["body"]).last();
            if chunk.is_none()
                || last.is_some_and(|event| event["object"]["metadata"]["name"] == name)
            {
                return response;
            }
        }
    }

    /// The step with this server's values in place of the variables.
    async fn resolve(&self, step: &Step) -> Step {
        let mut step = step.clone();
        if let Body::Current(fallback) = &step.body {
            let path = step.path.strip_suffix("/finalize").unwrap_or(&step.path);
            let current = self.get(path).await;
            step.body = Body::Value(edited(current.as_ref().unwrap_or(fallback), &step.edits));
        }
        for pair in step.query.iter_mut().filter(|pair| pair.contains('$')) {
            *pair = (pair
                .replace("$first", &self.first)
                .replace("$listed", &self.listed))
            .replace("$continue", &self.token);
        }
        let body = match &step.body {
            Body::Value(value) => value.to_string(),
            Body::Text(text) => text.clone(),
            _ => return step,
        };
        if ["$rv", "$uid", "$first"]
            .iter()
            .any(|variable| body.contains(variable))
        {
            let current = self.get(&step.object).await.unwrap_or_default();
            let field = |name: &str| current["metadata"][name].as_str().unwrap_or("1");
            let body = (body
                .replace("$rv", field("resourceVersion"))
                .replace("$uid", field("uid")))
            .replace("$first", &self.first);
            step.body = match step.body {
                Body::Text(_) => Body::Text(body),
                _ => Body::Value(
                    serde_json::from_str(&body).expect("versions and UIDs need no escaping"),
                ),
            };
        }
        step
    }

    async fn get(&self, path: &str) -> Option<Value> {
        let mut response = self.client.send(&Step::new("get", "GET", path)).await;
        succeeded(&response).then(|| response["body"].take())
    }

    /// Waits until the controller of the object has nothing left to do.
    async fn settle(&self, path: &str) {
        let start = Instant::now();
        while start.elapsed() < TIMEOUT
            && self
                .get(path)
                .await
                .is_some_and(|object| !is_settled(&object))
        {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    async fn clean_up(&self) {
        let Episode {
            target,
            name,
            steps,
            ..
        } = self.episode;
        let collection = target.collection(name);
        let mut paths = BTreeSet::new();
        let mut list = collection.clone();
        if !target.namespaced {
            list += &format!("?labelSelector=episode%3D{name}");
            // An edit may have removed the label.
            let written = steps
                .iter()
                .filter(|step| step.writes() && step.object.starts_with(&collection));
            paths.extend(
                written
                    .map(|step| step.object.clone())
                    .filter(|path| path.len() > collection.len() + 1),
            );
        }
        if target.stored {
            let list = self.get(&list).await.unwrap_or_default();
            let names = items(&list["items"])
                .iter()
                .map(|item| text(&item["metadata"]["name"]));
            paths.extend(names.map(|name| format!("{collection}/{name}")));
        }
        for name in self.service_accounts() {
            self.remove(&format!("{}/serviceaccounts/{name}", self.namespace()))
                .await;
        }
        for path in paths
            .into_iter()
            .chain(target.namespaced.then(|| self.namespace()))
        {
            self.remove(&path).await;
        }
    }

    /// Deletes an object, whatever finalizers it has.
    async fn remove(&self, path: &str) {
        let delete = Step::new("delete", "DELETE", path).param("gracePeriodSeconds=0");
        let object = self.client.send(&delete).await["body"].take();
        if object["metadata"]["finalizers"].is_array() {
            if self.episode.target.has_controller() {
                self.settle(path).await;
            }
            self.remove_finalizers(path).await;
        }
        if object["kind"] == "Namespace" {
            let body = json!({"metadata": {"name": object["metadata"]["name"]}});
            self.client
                .send(&Step::new("update", "PUT", &format!("{path}/finalize")).json(body))
                .await;
        }
    }

    async fn remove_finalizers(&self, path: &str) {
        let patch = Body::Value(json!({"metadata": {"finalizers": null}}));
        let step = Step::new("patch", "PATCH", path).body("application/merge-patch+json", patch);
        self.client.send(&step).await;
    }

    fn namespace(&self) -> String {
        format!("/api/v1/namespaces/{}", self.episode.name)
    }

    fn service_accounts(&self) -> &'static [&'static str] {
        if self.episode.target.kind == "Pod" {
            &["default", "a"]
        } else {
            &[]
        }
    }
}

fn is_settled(object: &Value) -> bool {
    let (spec, status) = (&object["spec"], &object["status"]);
    let condition = |name: &str| {
        items(&status["conditions"])
            .iter()
            .find(|condition| condition["type"] == name)
    };
    if object["kind"] == "FlowSchema" {
        let level = format!("{}", spec["priorityLevelConfiguration"]["name"]);
        return condition("Dangling")
            .is_some_and(|condition| text(&condition["message"]).contains(&level));
    }
    if object["kind"] == "APIService" {
        return condition("Available").is_some_and(|condition| condition["reason"] == "Local");
    }
    let finalizers = items(&object["metadata"]["finalizers"]);
    condition("Established").is_some_and(|condition| condition["status"] == "True")
        && status["acceptedNames"] == spec["names"]
        && !finalizers
            .iter()
            .any(|name| name == "customresourcecleanup.apiextensions.k8s.io")
}
