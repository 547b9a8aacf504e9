//! The cluster's record: what joins, restores and recoveries learn from it, and that a minority never rules.

use std::fs;

use harness::machines::{Machine, Network, result};
use harness::{DEADLINE, output, wait_until};
use serde_json::Value;

use crate::snapshots::refused;

const FLAGS: [&str; 2] = ["--no-node", "--bind-address=0.0.0.0"];

/// Both outputs of a command that succeeds.
fn printed(machine: &Machine, arguments: &[&str]) -> String {
    let done = output(machine.command(&machine.program).args(arguments), DEADLINE).unwrap();
    String::from_utf8_lossy(&done.stderr).into_owned() + &result(done).unwrap()
}

fn snapshots(machine: &Machine) -> Vec<Value> {
    let mut listing: Value =
        serde_json::from_str(&machine.pintle(&["snapshot", "list", "-o", "json"])).unwrap();
    serde_json::from_value(listing["snapshots"].take()).unwrap()
}

/// Replaces the keys of some resources with the named ones.
pub(super) fn set_keys(machine: &Machine, resources: &str, names: &[&str]) {
    let key = |name: &&str| format!("{{name: {name}, secret: {name:A<43}=}}");
    let keys = Vec::from_iter(names.iter().map(key)).join(", ");
    let config = format!(
        "{{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration,
          resources: [{{resources: [{resources}], providers: [{{secretbox: {{keys: [{keys}]}}}}, {{identity: {{}}}}]}}]}}"
    );
    fs::create_dir_all(machine.data_dir().join("pki")).unwrap();
    fs::write(machine.data_dir().join("pki/encryption.yaml"), config).unwrap();
}

mod long {
    use super::*;

    #[test]
    fn a_cut_off_server_neither_dates_stale_snapshots_nor_takes_over_when_recovered() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let [mut one, mut two, mut three] =
            ["one", "two", "three"].map(|it| network.machine(it, 0));
        one.start(&[&["up"][..], &FLAGS].concat());
        let join = ["join", "--token", &one.token("server"), FLAGS[0], FLAGS[1]];
        two.start(&join);
        three.start(&[&join[..], &["--snapshot-interval=2s"]].concat());
        wait_until(|| one.try_pintle(&["status"]).is_ok() && !snapshots(&three).is_empty());
        assert_eq!(snapshots(&three)[0]["confirmed"], true);

        three.cut_off();
        wait_until(|| {
            one.try_kubectl("create configmap latest").is_ok()
                || one.try_kubectl("get configmap latest").is_ok()
        });
        wait_until(|| three.log().contains("no majority of the servers confirms"));
        let saved = printed(&three, &["snapshot", "save"]);
        assert!(saved.contains("may lack writes"), "{saved}");
        let last = snapshots(&three).pop().unwrap();
        assert_eq!(
            (&last["kind"], &last["confirmed"]),
            (&"manual".into(), &false.into())
        );
        assert!(last["revision"].as_i64() > Some(1));

        three.stop();
        let recovered = printed(&three, &["server", "recover"]);
        assert!(
            recovered.contains("goes on as a second cluster"),
            "{recovered}"
        );
        three.start(&[&["up"][..], &FLAGS].concat());
        three.reconnect();
        for server in [&one, &two] {
            wait_until(|| server.log().contains("but a majority has not"));
        }
        assert!(one.is_running() && two.is_running());
        two.kubectl("create configmap afterwards");
        one.try_pintle(&["status"]).unwrap_err();
        three.pintle(&["snapshot", "save"]);
        assert!(snapshots(&three).pop().unwrap()["epoch"].as_u64() > Some(0));
    }

    #[test]
    fn a_withdrawn_key_returns_neither_with_an_old_token_nor_silently_with_a_restore() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let [mut one, two] = ["one", "two"].map(|it| network.machine(it, 0));
        let up = ["up", FLAGS[0], FLAGS[1], "--disable=ingress"];
        set_keys(&one, "secrets", &["old"]);
        one.start(&up);
        one.kubectl("create secret generic word --from-literal=word=old");
        let join = [
            "join",
            "--token",
            &one.token("server"),
            FLAGS[0],
            FLAGS[1],
            up[3],
        ];
        one.pintle(&["snapshot", "save", "before"]);
        for keys in [&["new", "old"][..], &["new"]] {
            one.stop();
            set_keys(&one, "secrets", keys);
            one.start(&up);
            let secrets = one.kubectl("get secrets -A -o json");
            fs::write(one.directory().join("secrets.json"), secrets).unwrap();
            one.kubectl("replace --validate=false -f secrets.json");
        }
        let refusal = two.try_pintle(&join).unwrap_err();
        assert!(
            refusal.contains("(encryption.yaml) have changed since the token was made"),
            "{refusal}"
        );
        one.kubectl("create configmap later");
        wait_until(|| one.data_dir().join("pintle.cluster").exists());
        one.stop();

        let restore = [
            "snapshot",
            "restore",
            "before",
            "--dry-run",
            "--keep-keys=false",
        ];
        let planned = printed(&one, &restore);
        assert!(
            planned.contains("withdrawn key for Secrets")
                && planned.contains("nothing was changed"),
            "{planned}"
        );
        let restored = printed(&one, &restore[..3]);
        assert!(!restored.contains("withdrawn"), "{restored}");
        assert!(
            restored.contains(&format!(
                "`pintle up --data-dir {} {}`",
                one.data_dir().display(),
                up[1..].join(" ")
            )),
            "{restored}"
        );
        one.start(&up);
        assert_eq!(
            one.kubectl("get secret word -o jsonpath={.data.word}"),
            "b2xk"
        );
        one.try_kubectl("get configmap later").unwrap_err();
        one.stop();

        one.pintle(&["snapshot", "restore", "--undo"]);
        one.start(&up);
        one.kubectl("get configmap later");
        assert_eq!(
            one.kubectl("get secret word -o jsonpath={.data.word}"),
            "b2xk"
        );
    }

    #[test]
    fn a_restore_gives_back_neither_tokens_of_deleted_accounts_nor_withdrawn_permissions() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut one = network.machine("one", 0);
        let up = ["up", FLAGS[0], FLAGS[1]];
        one.start(&up);
        one.pintle(&["snapshot", "save", "empty"]);
        one.kubectl("create serviceaccount ci");
        one.kubectl("create role reader --verb=get,list --resource=pods");
        one.kubectl("create rolebinding ci --role=reader --serviceaccount=default:ci");
        for user in ["left", "stays"] {
            one.kubectl(&format!(
                "create rolebinding {user} --role=reader --user={user}"
            ));
        }
        let token = one.kubectl("create token ci");
        one.apply(
            "---\n{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token,
  metadata: {name: ci, annotations: {kubernetes.io/service-account.name: ci}}}",
        );
        let lasting_token = |one: &Machine| {
            let read = || one.kubectl("get secret ci -o jsonpath={.data.token}");
            harness::wait_for("a token", read, |it| !it.is_empty())
        };
        let withdrawn = lasting_token(&one);
        one.pintle(&["snapshot", "save", "before"]);
        one.kubectl("delete serviceaccount/ci rolebinding/ci rolebinding/left");
        wait_until(|| one.try_kubectl("get secret ci").is_err());
        one.kubectl(
            r#"patch role reader --type=json -p [{"op":"remove","path":"/rules/0/verbs/1"}]"#,
        );
        let access = |one: &Machine| {
            let may = |verb: &str, user: &str| {
                one.try_kubectl(&format!("auth can-i {verb} pods --as={user}"))
                    .is_ok()
            };
            let review = format!(
                r#"{{"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": {{"token": "{}"}}}}"#,
                token.trim()
            );
            fs::write(one.directory().join("review.json"), review).unwrap();
            let reviewed = one.kubectl("create -f review.json -o jsonpath={.status.authenticated}");
            assert!(may("get", "stays") && may("get", "system:serviceaccount:default:ci"));
            [reviewed == "true", may("get", "left"), may("list", "stays")]
        };
        one.stop();

        let restore = ["snapshot", "restore", "before", "--keep-removals=false"];
        let planned = printed(&one, &[&restore[..3], &["--dry-run"]].concat());
        for name in [
            ": default/ci",
            "role default/reader, rolebinding default/left",
        ] {
            assert!(planned.contains(name), "{planned}");
        }
        // What an earlier snapshot merely lacks has not been withdrawn.
        one.pintle(&["snapshot", "restore", "empty"]);
        one.pintle(&restore[..3]);
        one.start(&up);
        assert_eq!(access(&one), [false; 3]);
        assert_ne!(lasting_token(&one), withdrawn);
        one.stop();

        one.pintle(&restore);
        one.start(&up);
        assert_eq!(access(&one), [true; 3]);
        one.kubectl("delete rolebinding stays");
        one.stop();
        refused(&one, &["snapshot", "restore", "--undo"], r#"user "stays""#);
    }

    #[test]
    fn withdrawn_access_outlasts_the_store() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut one = network.machine("one", 0);
        let up = ["up", FLAGS[0], FLAGS[1]];
        one.start(&up);
        one.pintle(&["snapshot", "save", "empty"]);
        one.kubectl("create serviceaccount ci");
        for user in ["left", "stays"] {
            one.kubectl(&format!(
                "create clusterrolebinding {user} --clusterrole=view --user={user}"
            ));
        }
        let uid = |one: &Machine| one.kubectl("get serviceaccount ci -o jsonpath={.metadata.uid}");
        let withdrawn = uid(&one);
        one.pintle(&["snapshot", "save", "before"]);
        let path = one.data_dir().join("pintle.permissions");
        let copy_has = |text: &str| fs::read_to_string(&path).is_ok_and(|it| it.contains(text));
        let await_copy = |has_them: bool| {
            wait_until(|| [r#""left""#, &withdrawn].map(copy_has) == [has_them; 2]);
        };
        await_copy(true);
        one.stop();
        one.shell("cp -a pintle-data/store behind");
        one.start(&up);
        one.kubectl("delete serviceaccount/ci clusterrolebinding/left");
        await_copy(false);
        one.stop();
        let restore = ["snapshot", "restore", "before"];
        let check = |one: &Machine| {
            let planned = printed(one, &[&restore[..], &["--dry-run"]].concat());
            let withdrawn = "--keep-removals=false: clusterrolebinding left\n";
            assert!(planned.contains(withdrawn), "{planned}");
        };
        one.shell("mv pintle-data/store newest; mv behind pintle-data/store");
        check(&one);

        // The undone restore has given everything back.
        one.shell("rm -r pintle-data/store; mv newest pintle-data/store");
        one.pintle(&[&restore[..], &["--keep-removals=false"]].concat());
        one.start(&up);
        await_copy(true);
        one.stop();
        one.pintle(&["snapshot", "restore", "--undo"]);
        one.shell("rm -r pintle-data/store");
        check(&one);

        // What an earlier snapshot merely lacks has not been withdrawn.
        one.pintle(&["snapshot", "restore", "empty"]);
        one.start(&up);
        one.kubectl("create namespace later");
        wait_until(|| copy_has("namespaces/later"));
        one.stop();
        one.shell("rm -r pintle-data/store");
        one.pintle(&restore);
        one.start(&up);
        one.kubectl("auth can-i list pods --as=stays");
        one.try_kubectl("auth can-i list pods --as=left")
            .unwrap_err();
        assert_ne!(uid(&one), withdrawn);
    }

    #[test]
    fn a_purge_deletes_the_keys_of_a_server_that_was_off_when_it_was_removed() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let [mut one, mut member, mut removed] =
            ["one", "member", "removed"].map(|it| network.machine(it, 0));
        one.start(&[&["up"][..], &FLAGS].concat());
        let token = one.token("server");
        for server in [&mut member, &mut removed] {
            server.start(
                &[
                    &["join", "--token", &token, "--snapshot-interval=2s"][..],
                    &FLAGS,
                ]
                .concat(),
            );
            wait_until(|| !snapshots(server).is_empty());
        }
        removed.stop();
        wait_until(|| one.try_pintle(&["server", "remove", "removed"]).is_ok());
        removed.pintle(&["down", "--purge"]);
        assert!(!removed.data_dir().exists());

        // The cluster ends with this one, so its snapshots may be needed.
        member.stop();
        let purged = member.pintle(&["down", "--purge"]);
        assert!(purged.contains("kept unencrypted snapshots"), "{purged}");
    }

    #[test]
    fn neither_a_restore_nor_its_undo_revives_rotated_keys_or_revoked_tokens() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let [mut one, new] = ["one", "new"].map(|it| network.machine(it, 0));
        let key = |machine: &Machine| fs::read(machine.data_dir().join("pki/ca.key")).unwrap();
        let save = |machine: &Machine| {
            let saved =
                machine.pintle(&["snapshot", "save", network.directory().to_str().unwrap()]);
            saved.trim().strip_prefix("saved ").unwrap().to_owned()
        };
        let has_seen = |machine: &Machine, id: &str| {
            let copy = fs::read_to_string(machine.data_dir().join("pintle.cluster"));
            copy.unwrap_or_default().contains(id)
        };
        let up = ["up", FLAGS[0], FLAGS[1]];
        one.start(&up);
        let token = one.pintle(&["token", "create"]);
        let id = token.split('-').nth(1).unwrap();
        wait_until(|| has_seen(&one, id));
        let (before, withdrawn) = (save(&one), key(&one));
        let restore = ["snapshot", "restore", &before];
        let undo = ["snapshot", "restore", "--undo", "--keep-removals=false"];
        one.stop();
        one.pintle(&restore);

        one.spawn(&[&up[..], &["--safe-mode"]].concat());
        wait_until(|| one.try_pintle(&["token", "revoke", id]).is_ok() || !has_seen(&one, id));
        wait_until(|| !has_seen(&one, id));
        one.stop();
        refused(&one, &undo[..3], &format!("token {id}"));

        one.start(&up);
        one.pintle(&["keys", "rotate", "--grace=0s"]);
        let (after, rotated) = (save(&one), key(&one));
        one.stop();
        refused(&one, &undo, "--keep-keys=false");
        one.pintle(&restore);
        assert!(key(&one) == rotated);

        // One has the digests of the new keys, and the other finds the later snapshot.
        one.pintle(&["server", "reset"]);
        refused(&one, &restore, "pintle.cluster shows");
        refused(&new, &restore, &format!("{after} shows"));
        assert!(!new.data_dir().exists());
        new.pintle(&[&restore[..], &["--keep-keys=false"]].concat());
        assert!(key(&new) == withdrawn);
        for snapshot in [&after, &before] {
            new.pintle(&["snapshot", "restore", snapshot]);
            assert!(key(&new) == rotated);
        }
    }
}
