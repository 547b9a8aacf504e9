//! Small bodies that expand when they are decoded.

use super::*;
use crate::wire::Reply;

/// The server's CPU time for one request. Unlike elapsed time, it does not grow with the machine's load.
const CPU_TIME_MAX: Duration = Duration::from_secs(30);

impl Fixture {
    /// Sends a request as the admin, and checks the CPU time that it takes.
    fn send_bounded(&self, method: &str, path: &str, headers: &[&str], body: &[u8]) -> Reply {
        let before = self.cluster.cpu_time();
        let reply = self.admin.send(method, path, headers, body);
        let used = self.cluster.cpu_time().saturating_sub(before);
        assert!(used < CPU_TIME_MAX, "{method} {headers:?}: {used:?}");
        reply
    }
}

mod long {
    use super::*;

    #[test]
    fn expanding_bodies_are_bounded() {
        let fixture = Fixture::new();
        let post = |media: &str, body: &[u8]| {
            let media = format!("Content-Type: {media}");
            fixture.send_bounded("POST", MAPS, &[&media], body)
        };
        let json = "application/json";
        let refused = |media: &str, body: &[u8], codes: &[u16]| {
            let reply = post(media, body);
            assert!(
                codes.contains(&reply.code),
                "{} {}",
                reply.code,
                reply.text()
            );
            assert_eq!(reply.value()["code"], reply.code);
        };
        // Over the body size limit, with and without Content-Length.
        let long = vec![b' '; 3 * 1024 * 1024 + 1];
        let reply = post(json, &long);
        assert_eq!(reply.code, 413, "{}", reply.text());
        assert_eq!(
            reply.message(),
            "Request entity too large: limit is 3145728"
        );
        assert_eq!(reply.value()["reason"], "RequestEntityTooLarge");
        // Maximum nesting within the size limit. Nested lists also exceed the item limit.
        for (open, close, code) in [("[", "]", 413), ("{\"a\":", "}", 400)] {
            let depth = 1_000_000 / open.len();
            let deep = open.repeat(depth) + "1" + &close.repeat(depth);
            refused(json, deep.as_bytes(), &[code]);
            let inside =
                format!("{{\"data\":{{\"a\":\"b\"}},\"metadata\":{{\"annotations\":{deep}}}}}");
            refused(json, inside.as_bytes(), &[413]);
            refused("application/yaml", deep.as_bytes(), &[400]);
        }
        let indented: String = (0..1700).fold(String::new(), |text, depth| {
            text + &" ".repeat(depth) + "a:\n"
        });
        refused("application/yaml", indented.as_bytes(), &[400]);
        // Each line is nine times the line before.
        let mut laughs = String::from("a0: &a0 [x, x, x, x, x, x, x, x, x]\n");
        for line in 1..12 {
            let before = vec![format!("*a{}", line - 1); 9].join(", ");
            laughs += &format!("a{line}: &a{line} [{before}]\n");
        }
        refused("application/yaml", laughs.as_bytes(), &[400, 413]);
        let merged = laughs
            .replace("[x", "{x: &y {}, z: [x")
            .replace("x]\n", "x]}\n")
            + "<<: *a11\n";
        refused("application/yaml", merged.as_bytes(), &[400, 413]);
        // Compressed bodies are not decompressed.
        let mut packed = vec![0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3];
        packed.extend([0; 1000]);
        let reply = fixture.send_bounded(
            "POST",
            MAPS,
            &["Content-Type: application/json", "Content-Encoding: gzip"],
            &packed,
        );
        assert_eq!(reply.code, 400, "{}", reply.text());
        // Many unknown fields, and many duplicates of one field.
        let many: Vec<String> = (0..200_000)
            .map(|number| format!("\"f{number}\":1"))
            .collect();
        let strict = format!("{MAPS}?fieldValidation=Strict");
        let body = format!("{{{}}}", many.join(","));
        let reply = fixture.send_bounded(
            "POST",
            &strict,
            &["Content-Type: application/json"],
            body.as_bytes(),
        );
        assert_eq!(reply.code, 400);
        assert!(reply.body.len() < 100_000, "{}", reply.body.len());
        let reply = fixture.send_bounded(
            "POST",
            MAPS,
            &["Content-Type: application/json"],
            body.as_bytes(),
        );
        assert!(reply.headers.len() < 200, "{}", reply.headers.len());
        let twice = format!("{{{}}}", vec!["\"data\":{\"a\":\"b\"}"; 150_000].join(","));
        refused(json, twice.as_bytes(), &[400, 422]);
        // A protobuf message with an overstated length, and a deeply nested one.
        let mut nested = b"k8s\0\x0a\x0f\x0a\x02v1\x12\x09ConfigMap\x12".to_vec();
        nested.extend([0xff, 0xff, 0xff, 0xff, 0x0f]);
        refused("application/vnd.kubernetes.protobuf", &nested, &[400]);
        nested.extend(vec![0x0a; 1_000_000]);
        refused("application/vnd.kubernetes.protobuf", &nested, &[400]);
        fixture.finish("bombs");
    }

    #[test]
    fn list_items_and_warnings_are_limited() {
        let fixture = Fixture::new();
        let send = |method: &str, path: &str, media: &str, metadata: Value| {
            let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
            let media = format!("Content-Type: application/{media}");
            let body = object.to_string();
            fixture.send_bounded(method, path, &[&media], body.as_bytes())
        };
        let one = format!("{MAPS}/before?fieldManager=me");
        for (method, path, media) in [
            ("POST", MAPS, "json"),
            ("POST", MAPS, "yaml"),
            ("PATCH", &*one, "merge-patch+json"),
            ("PATCH", &*one, "apply-patch+yaml"),
        ] {
            let metadata = json!({"name": "before", "finalizers": vec![""; 100_001]});
            let reply = send(method, path, media, metadata);
            assert_eq!(reply.code, 413, "{media}");
            assert!(reply.message().contains("100001 items"));
        }
        let role = json!({"kind": "Role", "apiVersion": "rbac.authorization.k8s.io/v1", "metadata": {"name": "a"},
        "rules": [{"verbs": ["get"], "apiGroups": [""], "resources": ["a"], "resourceNames": vec!["a"; 60_000]}]});
        let roles = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles";
        let send_json = |method: &str, path: &str, media: &str, body: Value| {
            let media = format!("Content-Type: application/{media}");
            let body = body.to_string();
            fixture.send_bounded(method, path, &[&media], body.as_bytes())
        };
        assert_eq!(send_json("POST", roles, "json", role).code, 201);
        let more = json!([{"op": "add", "path": "/rules/0/verbs", "value": vec!["a"; 60_000]}]);
        let reply = send_json("PATCH", &format!("{roles}/a"), "json-patch+json", more);
        assert_eq!(reply.code, 413, "{}", reply.message());
        // Each unknown field is a warning.
        for (count, length) in [(100, 1), (2, 70_000)] {
            let mut metadata = json!({"generateName": "a"});
            for number in 0..count {
                metadata[format!("{number}{}", "x".repeat(length))] = 1.into();
            }
            let reply = send("POST", MAPS, "json", metadata);
            assert_eq!(reply.code, 201);
            assert!((count.min(80)..100).contains(&reply.headers.len()));
            assert!(format!("{:?}", reply.headers).len() < 10_000);
        }
        fixture.finish("items");
    }

    #[test]
    fn patches_cannot_grow_an_object_without_bound() {
        let fixture = Fixture::new();
        let value = "x".repeat(100_000);
        fixture.admin.make(
            MAPS,
            &json!({"metadata": {"name": "seed"}, "data": {"a": value}}),
        );
        let one = format!("{MAPS}/seed");
        let patch = |media: &str, body: &Value| {
            let media = format!("Content-Type: {media}");
            fixture.send_bounded("PATCH", &one, &[&media], body.to_string().as_bytes())
        };
        // Each operation doubles the data.
        let copies: Vec<Value> = (0..64)
            .map(|number| json!({"op": "copy", "from": "", "path": format!("/c{number}")}))
            .collect();
        let reply = patch("application/json-patch+json", &json!(copies));
        assert!(
            matches!(reply.code, 413 | 422 | 400),
            "{} {}",
            reply.code,
            reply.text()
        );
        let many: Vec<Value> = (0..20_000)
            .map(|number| json!({"op": "add", "path": format!("/data/k{number}"), "value": "x"}))
            .collect();
        let reply = patch("application/json-patch+json", &json!(many));
        assert!(
            matches!(reply.code, 413 | 422),
            "{} {}",
            reply.code,
            reply.text()
        );
        let deep = "{\"a\":".repeat(100_000) + "1" + &"}".repeat(100_000);
        for media in [
            "application/merge-patch+json",
            "application/strategic-merge-patch+json",
            "application/json-patch+json",
            "application/apply-patch+yaml",
        ] {
            let header = format!("Content-Type: {media}");
            let path = format!("{one}?fieldManager=me");
            let reply = fixture.send_bounded("PATCH", &path, &[&header], deep.as_bytes());
            assert!(
                matches!(reply.code, 400 | 422),
                "{media}: {} {}",
                reply.code,
                reply.text()
            );
        }
        fixture.finish("patches");
    }

    /// Merging must take linear time, not quadratic.
    #[test]
    fn long_lists_are_merged_in_time() {
        let fixture = Fixture::new();
        // A pod's `env` is immutable, but a PodTemplate's is not.
        let path = "/api/v1/namespaces/work/podtemplates";
        let created = |letter: &str, count: usize| {
            let env: Vec<Value> = (0..count)
                .map(|number| json!({"name": format!("{letter}{number}"), "value": "v"}))
                .collect();
            json!({
                "apiVersion": "v1",
                "kind": "PodTemplate",
                "metadata": {"name": "long"},
                "template": {"spec": {"containers": [{"name": "c", "image": "i", "env": env}]}},
            })
        };
        let count = 3000;
        let done = |what: &str, method: &str, path: &str, media: &str, body: &Value| {
            let media = format!("Content-Type: {media}");
            let reply = fixture.send_bounded(method, path, &[&media], body.to_string().as_bytes());
            assert!(
                matches!(reply.code, 200 | 201),
                "{what}: {} {}",
                reply.code,
                reply.text()
            );
        };
        let one = format!("{path}/long");
        done(
            "create",
            "POST",
            path,
            "application/json",
            &created("a", count),
        );
        done(
            "update",
            "PUT",
            &one,
            "application/json",
            &created("b", count),
        );
        let patch = |letter: &str| json!({"template": created(letter, count)["template"]});
        done(
            "strategic",
            "PATCH",
            &one,
            "application/strategic-merge-patch+json",
            &patch("c"),
        );
        done(
            "merge",
            "PATCH",
            &one,
            "application/merge-patch+json",
            &patch("d"),
        );
        let apply = format!("{one}?fieldManager=me&force=true");
        done(
            "apply",
            "PATCH",
            &apply,
            "application/apply-patch+yaml",
            &created("e", count),
        );
        done(
            "apply again",
            "PATCH",
            &apply,
            "application/apply-patch+yaml",
            &created("f", count),
        );
        let front: Vec<Value> = (0..9999)
        .map(|number| json!({"op": "add", "path": "/template/spec/containers/0/env/0", "value": {"name": format!("g{number}")}}))
        .collect();
        done(
            "json",
            "PATCH",
            &one,
            "application/json-patch+json",
            &json!(front),
        );
        fixture.finish("long lists");
    }
}
