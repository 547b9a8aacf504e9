//! Writing an unchanged object again changes nothing.

use serde_json::{Value, json};

use super::{CORE, PROTOBUF, Session, Store, items, named, protobuf};
use crate::cluster::Cluster;
use crate::wire::Reply;

mod long {
    use super::*;

    #[test]
    fn unchanged_objects_stay_unchanged() {
        let cluster = Cluster::start_quiet();
        let session = Session::new(&cluster);
        let samples = session.populate(|sample| session.apply(&sample.path, &sample.object));
        let mut changed = Vec::new();
        for sample in &samples {
            let (path, manifest) = (&sample.path, &sample.object);
            let mut before = session.get(path).value();
            let mut check = |how: &str, before: &mut Value, reply: Reply| {
                if reply.value() != *before {
                    changed.push(format!("{how} {path}\n{before}\n{}", reply.value()));
                    *before = session.get(path).value();
                }
            };
            check("apply", &mut before, session.apply(path, manifest));
            let reply = session.json("PUT", path, &before);
            check("PUT", &mut before, reply);
            if let Some(bytes) = protobuf(&before) {
                let reply = session.send("PUT", path, PROTOBUF, &bytes);
                check("protobuf PUT", &mut before, reply);
            }
            // A merge patch replaces lists, and with them the volume that admission has added to a Pod.
            if manifest["kind"] != "Pod" {
                let reply = session.json("PATCH", path, manifest);
                // As in Kubernetes, it takes over an empty list that is stored as null.
                if manifest.to_string().contains("[]") {
                    for field in ["managedFields", "resourceVersion"] {
                        before["metadata"][field] = reply.value()["metadata"][field].take();
                    }
                }
                check("patch", &mut before, reply);
            }
            // The same quantity in another notation is stored, but is no change of the spec.
            let respelled = before.to_string().replace("\"1Gi\"", "\"1073741824\"");
            let respelled: Value = serde_json::from_str(&respelled).unwrap();
            let reply = session.json("PUT", path, &respelled);
            assert_eq!(reply.code, 200, "{}", reply.text());
            let after = reply.value();
            assert_eq!(after["spec"], respelled["spec"]);
            assert_eq!(
                after["metadata"]["generation"],
                before["metadata"]["generation"]
            );
        }

        assert!(changed.is_empty(), "{}", changed.join("\n\n"));

        let set = samples.iter().find(|it| it.resource == "statefulsets.apps");
        let set = set.unwrap();
        let mut manifest = set.object.clone();
        manifest["spec"]["template"]["spec"]["containers"][0]["image"] =
            "example.test/none:2".into();
        let upgraded = session.json("PATCH", &set.path, &manifest);
        assert_eq!(
            upgraded.value()["metadata"]["generation"],
            2,
            "{}",
            upgraded.text()
        );
        let stored = session.get(&set.path).value();
        let claims = items(&stored["spec"]["volumeClaimTemplates"]);
        let kinds: Vec<&Value> = claims.map(|claim| &claim["kind"]).collect();
        assert_eq!(kinds, ["PersistentVolumeClaim"; 2]);
        manifest["spec"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"] =
            "2Gi".into();
        assert_eq!(session.json("PATCH", &set.path, &manifest).code, 422);

        // What the server maintains survives a PUT of the bare manifest.
        let namespace = session.json("PUT", "/api/v1/namespaces/sample", &named("sample"));
        let labels = json!({"kubernetes.io/metadata.name": "sample"});
        assert_eq!(namespace.value()["metadata"]["labels"], labels);
        let node = samples.iter().find(|it| it.resource == "nodes").unwrap();
        let status = json!({"status": {"capacity": {"pods": "7"}}});
        assert_eq!(session.json("PATCH", &node.at("status"), &status).code, 200);
        let replaced = session.json("PUT", &node.path, &node.object).value();
        assert_eq!(replaced["status"]["capacity"]["pods"], "7");
    }

    #[test]
    fn an_object_stored_without_a_default_can_be_updated() {
        let cluster = Cluster::start();
        let session = Session::new(&cluster);
        let pod = json!({"metadata": {"name": "old"}, "spec": {"containers": [{"name": "c", "image": "i"}]}});
        let mut pod = session.client.make(&format!("{CORE}/pods"), &pod);
        // As a server would have stored it before this immutable field had a default.
        assert_eq!(pod["spec"]["enableServiceLinks"].take(), true);
        pod["metadata"]["resourceVersion"].take();
        Store::new(&cluster).put("/registry/pods/writes/old", protobuf(&pod).unwrap());
        let patch = json!({"metadata": {"labels": {"a": "b"}}});
        let reply = session.json("PATCH", &format!("{CORE}/pods/old"), &patch);
        assert_eq!(reply.code, 200, "{}", reply.text());
        assert_eq!(reply.value()["metadata"]["generation"], 1);
    }
}
