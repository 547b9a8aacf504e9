//! No dry run moves the store's revision, whatever its resource, verb, subresource and encoding.

use std::collections::BTreeSet;

use harness::wait_until;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng as _, SeedableRng as _};
use serde_json::{Value, json};

use super::{
    APPLY, CORE, JSON, MERGE, PROTOBUF, Sample, Session, Store, canonical, items, protobuf, text,
};
use crate::cluster::Cluster;
use crate::wire::Reply;

const SEED: u64 = 0x5eed;

/// Objects that the server may create after it has become ready.
const PUBLISHED: [&str; 2] = [
    "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes",
    "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication",
];

/// Sends dry runs and checks each.
struct Prober<'a> {
    session: &'a Session,
    store: Store,
    random: StdRng,
    revision: i64,
    sent: usize,
    rejected: Vec<String>,
    /// The verbs and subresources that succeeded at least once.
    covered: BTreeSet<String>,
}

impl Prober<'_> {
    /// Waits for the objects that the server creates in the background, then records the revision.
    fn record_revision(&mut self) {
        let session = self.session;
        let is_idle = || {
            let groups = session.get("/apis").value();
            let versions = items(&groups["groups"]).flat_map(|group| items(&group["versions"]));
            let api_services = session.get("/apis/apiregistration.k8s.io/v1/apiservices");
            // Every group version has one, except their own. The core group has one and is not in `/apis`.
            items(&api_services.value()["items"]).count() >= versions.count()
                && PUBLISHED.iter().all(|path| session.get(path).code == 200)
        };
        wait_until(is_idle);
        self.revision = self.store.revision();
    }

    fn send(&mut self, what: &str, method: &str, path: &str, media: &str, body: &[u8]) -> Reply {
        let reply = self.session.send(method, path, media, body);
        let request = format!("{method} {path} ({media})");
        assert_eq!(self.store.revision(), self.revision, "{request} wrote");
        self.sent += 1;
        if reply.code < 300 {
            self.covered.insert(what.trim().to_owned());
        } else {
            self.rejected.push(format!("{request}: {}", reply.text()));
        }
        reply
    }

    /// Sends an object as JSON and, if it has that form, as protobuf.
    fn object(&mut self, what: &str, method: &str, path: &str, object: &Value) {
        self.send(what, method, path, JSON, object.to_string().as_bytes());
        if let Some(bytes) = protobuf(object) {
            self.send(what, method, path, PROTOBUF, &bytes);
        }
    }

    fn delete_options(&mut self) -> Value {
        let mut options = json!({"apiVersion": "v1", "kind": "DeleteOptions"});
        let policies = [None, Some("Background"), Some("Foreground"), Some("Orphan")];
        options["propagationPolicy"] = json!(policies.choose(&mut self.random).unwrap());
        options["gracePeriodSeconds"] =
            json!([None, Some(0), Some(5)].choose(&mut self.random).unwrap());
        options
    }

    fn delete(&mut self, what: &str, path: &str) {
        let query = format!("{path}&dryRun=All");
        self.send(what, "DELETE", &query, JSON, b"");
        let options = self.delete_options().to_string();
        self.send(what, "DELETE", &query, JSON, options.as_bytes());
        let mut options = self.delete_options();
        options["dryRun"] = json!(["All"]);
        self.object(what, "DELETE", path, &options);
    }

    /// A merge patch that changes what a subresource writes.
    fn change(&mut self, sample: &Sample, subresource: &str) -> Value {
        let number = self.random.random_range(2..10);
        let condition = |name: &str| json!({"status": {"conditions": [{"type": name, "status": "True", "reason": "Tested", "message": "m", "lastTransitionTime": "2026-01-02T03:04:05Z"}]}});
        match (text(&sample.object["kind"]), subresource) {
            (_, "scale") => json!({"spec": {"replicas": number}}),
            (_, "finalize") => json!({"spec": {"finalizers": null}}),
            (_, "approval") => condition("Approved"),
            (_, "ephemeralcontainers") => {
                json!({"spec": {"ephemeralContainers": [{"name": "debug", "image": "i"}]}})
            }
            (_, "resize") => {
                let mut container = sample.object["spec"]["containers"][0].clone();
                container["resources"]["limits"]["cpu"] = number.into();
                json!({"spec": {"containers": [container]}})
            }
            (_, "status") => {
                let mut patch = condition("Tested");
                patch["metadata"] = json!({"annotations": {"changed": number.to_string()}});
                patch["status"]["attached"] = true.into();
                patch
            }
            // Releases one node port and allocates another.
            ("Service", _) => json!({"spec": {"ports": [{"name": "b", "port": 80 + number}]}}),
            _ => json!({"metadata": {"labels": {"changed": number.to_string()}}}),
        }
    }

    fn update(&mut self, sample: &Sample, subresource: &str) {
        let is_scale = subresource == "scale";
        let source = sample.at(if is_scale { "scale" } else { "" });
        let current = self.session.get(&source).value();
        let patch = self.change(sample, subresource);
        let changed = api::patch::merge::apply(current.clone(), patch.clone()).unwrap();
        let path = format!("{}?dryRun=All", sample.at(subresource));
        self.object(&format!("update {subresource}"), "PUT", &path, &changed);
        if !sample.with_verb("patch").contains(&subresource) {
            return;
        }
        let what = format!("patch {subresource}");
        let mut media = vec![MERGE];
        if sample.object["kind"] != "Note" {
            media.push("application/strategic-merge-patch+json");
        }
        let media = media.choose(&mut self.random).unwrap();
        self.send(&what, "PATCH", &path, media, patch.to_string().as_bytes());
        let replace = json!([{"op": "replace", "path": "", "value": changed}]).to_string();
        let media = "application/json-patch+json";
        self.send(&what, "PATCH", &path, media, replace.as_bytes());
        // Apply rejects the status fields that this kind does not have.
        let mut applied = canonical(&changed).map_or(changed, |(_, object)| object);
        let metadata = applied["metadata"].as_object_mut().unwrap();
        metadata.remove("managedFields");
        let path = format!("{path}&fieldManager=other&force=true");
        self.send(&what, "PATCH", &path, APPLY, applied.to_string().as_bytes());
    }

    fn create_subresource(&mut self, sample: &Sample, subresource: &str) {
        let what = format!("create {subresource}");
        let path = sample.at(subresource);
        let query = format!("{path}?dryRun=All");
        let mut object = match subresource {
            "binding" => json!({"apiVersion": "v1", "kind": "Binding", "target": {"name": "n"}}),
            "eviction" => json!({"apiVersion": "policy/v1", "kind": "Eviction"}),
            "token" => json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest"}),
            other => panic!("no request is known for the subresource {other}"),
        };
        object["metadata"] = sample.object["metadata"].clone();
        self.object(&what, "POST", &query, &object);
        if subresource == "binding" {
            self.object(
                "create bindings",
                "POST",
                &format!("{CORE}/bindings?dryRun=All"),
                &object,
            );
        }
        if subresource == "eviction" {
            object["deleteOptions"] = self.delete_options();
            self.object(&what, "POST", &query, &object);
            object["deleteOptions"]["dryRun"] = json!(["All"]);
            self.object(&what, "POST", &path, &object);
        }
    }

    /// Every way to create an object that does not exist yet.
    fn create(&mut self, sample: &Sample) {
        self.record_revision();
        let (object, path) = (&sample.object, format!("{}?dryRun=All", sample.path));
        let collection = format!("{}?dryRun=All", sample.collection);
        self.object("create", "POST", &collection, object);
        let (applied, body) = (format!("{path}&fieldManager=tests"), object.to_string());
        let created = self.send("patch", "PATCH", &applied, APPLY, body.as_bytes());
        assert_eq!(created.value()["metadata"].get("resourceVersion"), None);
        if super::update::CREATED_ON_UPDATE.contains(&&*sample.resource) {
            self.object("update", "PUT", &path, object);
        }
    }

    /// Every write to an object that exists.
    fn write(&mut self, sample: &Sample) {
        for subresource in sample.with_verb("update") {
            self.update(sample, subresource);
        }
        for subresource in sample.with_verb("create") {
            if !subresource.is_empty() {
                self.create_subresource(sample, subresource);
            }
        }
        self.delete("delete", &format!("{}?pretty=false", sample.path));
        if !sample.with_verb("deletecollection").is_empty() {
            let name = text(&sample.object["metadata"]["name"]);
            let path = format!("{}?fieldSelector=metadata.name%3D{name}", sample.collection);
            self.delete("deletecollection", &path);
        }
    }
}

mod long {
    use super::*;

    #[test]
    fn no_dry_run_moves_the_revision() {
        let cluster = Cluster::start_quiet();
        let session = Session::new(&cluster);
        let mut prober = Prober {
            session: &session,
            store: Store::new(&cluster),
            random: StdRng::seed_from_u64(SEED),
            revision: 0,
            sent: 0,
            rejected: Vec::new(),
            covered: BTreeSet::new(),
        };
        let samples = session.populate(|sample| {
            prober.create(sample);
            session.json("POST", &sample.collection, &sample.object)
        });
        prober.record_revision();
        for sample in &samples {
            prober.write(sample);
        }

        // An update that removes the last finalizer deletes the object, and so releases what a Service holds.
        let service = format!("{CORE}/services/sample");
        let finalizers = |list: Value| json!({"metadata": {"finalizers": list}});
        let held = session.json("PATCH", &service, &finalizers(json!(["example.test/hold"])));
        assert_eq!(held.code, 200);
        assert_eq!(session.send("DELETE", &service, JSON, b"").code, 200);
        assert_eq!(prober.store.revision(), prober.revision + 2);
        prober.revision += 2;
        let (path, patch) = (service + "?dryRun=All", finalizers(Value::Null).to_string());
        let released = prober.send("patch", "PATCH", &path, MERGE, patch.as_bytes());
        assert_eq!(released.code, 200);

        let (sent, rejected) = (prober.sent, &prober.rejected);
        println!("{sent} dry runs, {} rejected", rejected.len());
        assert!(sent > 1000 && rejected.len() * 50 < sent, "{rejected:#?}");
        assert!(prober.covered.contains("create bindings"));
        for (subresource, verbs) in samples.iter().flat_map(|sample| &sample.verbs) {
            for verb in verbs {
                let what = format!("{verb} {subresource}");
                let is_read = matches!(verb.as_str(), "get" | "list" | "watch");
                assert!(is_read || prober.covered.contains(what.trim()), "{what}");
            }
        }
    }
}
