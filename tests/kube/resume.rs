//! Watches that cannot be resumed: from an expired version, and across a restore of the store.

use std::process::Command;
use std::time::Duration;

use harness::{Signal, eventually};
use serde_json::{Value, json};

use crate::cluster::{Api, Options};

const LIMIT: Duration = Duration::from_secs(60);
const MAPS: &str = "/api/v1/namespaces/default/configmaps";

fn run(command: &mut Command) {
    let output = harness::output(command, LIMIT).unwrap();
    assert!(output.status.success(), "{output:?}");
}

fn create(api: &Api, name: &str) -> Value {
    api.admin().make(MAPS, &json!({"metadata": {"name": name}}))
}

/// Waits until the watch cache has these ConfigMaps. A consistent list may come from the store instead.
fn await_cached(api: &Api, expected: &[&str]) {
    let path = format!("{MAPS}?resourceVersion=0");
    let is_cached = eventually(LIMIT, || names_at(api, &path) == expected);
    assert!(is_cached, "{}", api.log());
}

fn names(api: &Api) -> Vec<String> {
    names_at(api, MAPS)
}

fn names_at(api: &Api, path: &str) -> Vec<String> {
    let list = api.admin().get(path).value();
    let items = list["items"].as_array().into_iter().flatten();
    let name = |item: &Value| item["metadata"]["name"].as_str().unwrap().to_owned();
    items.map(name).collect()
}

mod long {
    use super::*;

    #[test]
    fn an_expired_version_is_an_error_event() {
        let store = harness::Server::start(harness::binary("etcd").unwrap(), &[]).unwrap();
        Api::start(&store.client_url(), &Options::default()).await_ready();
        // The cache of the second server starts after the writes of the first.
        let api = Api::start(&store.client_url(), &Options::default());
        api.await_ready();
        let watch = format!(
            "{MAPS}?watch=1&resourceVersion=1&timeoutSeconds={}",
            i64::MAX
        );
        let reply = api.admin().get(&watch);
        assert_eq!(reply.code, 200, "{}", reply.text());
        let event = reply.value();
        assert_eq!(event["type"], "ERROR");
        assert_eq!(event["object"]["code"], 410);
        assert_eq!(event["object"]["reason"], "Expired");
    }

    #[test]
    fn the_cache_follows_a_restored_store() {
        let mut store = harness::Server::start(harness::binary("etcd").unwrap(), &[]).unwrap();
        let mut api = Api::start(&store.client_url(), &Options::default());
        api.await_ready();
        create(&api, "kept");
        let dir = tempfile::tempdir().unwrap();
        let backup = dir.path().join("backup");
        let copy = |from: &std::path::Path, to: &std::path::Path| {
            run(Command::new("cp").arg("-a").arg(from).arg(to));
        };
        store.stop().unwrap();
        copy(&store.data_dir(), &backup);
        store.restart().unwrap();
        assert!(
            eventually(LIMIT, || names(&api) == ["kept"]),
            "{}",
            api.log()
        );
        assert!(!api.log().contains("restored"), "{}", api.log());

        // The restored store is first behind the cache, then ahead of it by writes of others.
        for (round, foreign_writes) in [0, 10].into_iter().enumerate() {
            create(&api, "lost");
            assert_eq!(names(&api), ["kept", "lost"]);
            await_cached(&api, &["kept", "lost"]);
            api.signal(Signal::STOP);
            store.kill();
            std::fs::remove_dir_all(store.data_dir()).unwrap();
            copy(&backup, &store.data_dir());
            store.restart().unwrap();
            for _ in 0..foreign_writes {
                let mut put = Command::new(harness::binary("etcdctl").unwrap());
                run(put.args(["--endpoints", &store.client_url(), "put", "other", "x"]));
            }
            api.signal(Signal::CONT);
            assert!(
                eventually(LIMIT, || names(&api) == ["kept"]),
                "{}",
                api.log()
            );
            await_cached(&api, &["kept"]);
            assert_eq!(api.log().matches("restored").count(), round + 1);
        }
    }
}
