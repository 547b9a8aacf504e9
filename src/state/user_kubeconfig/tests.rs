use serde_json::Value;

use super::*;

const OTHERS: &str = r#"apiVersion: v1
kind: Config
current-context: work
x-editor: {theme: dark}
clusters:
- name: office
  cluster: {server: "https://office.example", insecure-skip-tls-verify: yes}
contexts:
- name: work
  context: {cluster: office, user: me, namespace: billing}
users:
- name: me
  user:
    exec: {command: login, args: ["--cache", "off"], later-field: 7}
"#;

fn source(key: &str) -> String {
    pki::kubeconfig("https://127.0.0.1:6443", "ca", "cert", key, "admin")
}

fn file_with(text: &str) -> (tempfile::TempDir, UserKubeconfig) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("config");
    fs::write(&path, text).unwrap();
    (directory, UserKubeconfig::at(path, None))
}

fn content(file: &UserKubeconfig) -> Value {
    gocompat::yaml::read(&fs::read(file.path()).unwrap())
        .unwrap()
        .value
}

#[test]
fn merging_and_removing_keeps_everything_else() {
    let (_directory, file) = file_with(OTHERS);
    let mut before = content(&file);
    let server = "https://127.0.0.1:7001";
    file.merge("dev", &source("key"), Some(server)).unwrap();
    let merged = content(&file);
    assert_eq!(merged["current-context"], "dev");
    assert_eq!(merged["contexts"][1]["context"]["user"], "pintle-dev");
    assert_eq!(merged["clusters"][1]["cluster"]["server"], server);

    file.remove("dev").unwrap();
    file.remove("work").unwrap();
    before["current-context"] = "".into();
    assert_eq!(content(&file), before);
    let text = fs::read_to_string(file.path()).unwrap();
    assert!(text.contains("- \"off\"\n"), "{text}");
    assert!(text.contains("verify: true\n"), "{text}");
}

#[test]
fn merging_again_renews_the_credentials_and_keeps_the_namespace() {
    let own =
        "contexts: [{name: dev, context: {cluster: pintle-dev, user: pintle-dev, namespace: shop}}]
users: [{name: pintle-dev, user: {token: old}}]";
    let (_directory, file) = file_with(own);
    file.merge("dev", &source("new"), None).unwrap();
    let merged = content(&file);
    assert_eq!(merged["contexts"][0]["context"]["namespace"], "shop");
    assert_eq!(merged["users"][0]["user"]["client-key-data"], "bmV3");
    assert!(merged["users"][0]["user"]["token"].is_null());
}

#[test]
fn a_damaged_file_or_a_foreign_context_is_refused_and_left_alone() {
    for text in [
        "clusters: [",
        "just words",
        "users: 3",
        "kind: Pod",
        "users: []\nusers: []",
        "users: []\n---\nusers: []",
        "  users: []\nclusters: []",
        "{\"users\": []}\n{\"clusters\": []}",
        OTHERS,
    ] {
        let (directory, file) = file_with(text);
        for result in [file.check("work"), file.merge("work", &source("k"), None)] {
            match result {
                Err(Error::Taken { .. }) => assert_eq!(text, OTHERS),
                Err(Error::Damaged { .. }) => assert_ne!(text, OTHERS),
                other => panic!("{text}: {other:?}"),
            }
        }
        assert_eq!(fs::read_to_string(file.path()).unwrap(), text);
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }
}

#[test]
fn concurrent_merges_through_a_symlink_all_arrive() {
    let (directory, real) = file_with("");
    let path = directory.path().join("link");
    std::os::unix::fs::symlink("config", &path).unwrap();
    let link = &UserKubeconfig::at(path, None);
    std::thread::scope(|scope| {
        for name in ["a", "b", "c", "d"] {
            scope.spawn(move || link.merge(name, &source(name), None).unwrap());
        }
    });
    assert!(link.path().is_symlink());
    assert_eq!(content(&real)["contexts"].as_array().unwrap().len(), 4);
}

#[test]
fn the_backup_has_the_file_as_the_user_last_left_it() {
    let original = format!("# Ask Kim before you change this.\n{OTHERS}");
    let (_directory, file) = file_with(&original);
    let backup = file.beside(BACKUP_SUFFIX);
    file.merge("dev", &source("key"), None).unwrap();
    file.merge("lab", &source("key"), None).unwrap();
    file.remove("dev").unwrap();
    assert_eq!(fs::read_to_string(&backup).unwrap(), original);
    assert_eq!(backup.metadata().unwrap().mode() & 0o777, 0o600);

    let edited = fs::read_to_string(file.path())
        .unwrap()
        .replace("billing", "sales");
    fs::write(file.path(), &edited).unwrap();
    file.remove("lab").unwrap();
    assert_eq!(fs::read_to_string(&backup).unwrap(), edited);
}

#[test]
fn a_file_that_cannot_be_backed_up_stays_as_it_is() {
    let (_directory, file) = file_with(OTHERS);
    fs::create_dir(file.beside(BACKUP_SUFFIX)).unwrap();
    file.merge("dev", &source("key"), None).unwrap_err();
    assert_eq!(fs::read_to_string(file.path()).unwrap(), OTHERS);
}

#[test]
fn all_files_of_a_list_count() {
    let (directory, first) = file_with("");
    let (_other, second) = file_with(OTHERS);
    let paths = [
        directory.path().join("absent"),
        first.path.clone(),
        second.path.clone(),
    ];
    let list = UserKubeconfig::of_list(paths).unwrap();
    assert_eq!(list.path(), first.path());
    assert!(matches!(list.check("work"), Err(Error::Taken { .. })));
    assert_eq!(list.current_target(), None);

    second.merge("dev", &source("key"), None).unwrap();
    assert_eq!(list.current_target().unwrap().merged_as.unwrap(), "dev");
    list.merge("lab", &source("key"), None).unwrap();
    assert_eq!(list.current_target().unwrap().merged_as.unwrap(), "lab");
    list.remove("dev").unwrap();
    assert_eq!(list.merged_names(), ["lab"]);
}

#[test]
fn a_namesake_in_a_later_file_is_not_removed() {
    let (_directory, first) = file_with("");
    let (_other, second) = file_with("");
    let remote = "https://office.example";
    second.merge("dev", &source("key"), Some(remote)).unwrap();
    let list = UserKubeconfig::of_list([first.path, second.path]).unwrap();
    list.merge("dev", &source("key"), None).unwrap();
    assert!(list.merged_names_of("Y2E=", remote).is_empty());
    assert!(!list.leads_elsewhere("dev", None));
    list.remove("dev").unwrap();
    assert_eq!(list.merged_names_of("Y2E=", remote), ["dev"]);
    assert!(list.leads_elsewhere("dev", Some("https://127.0.0.1:6443")));
    assert!(!list.leads_elsewhere("dev", Some(remote)));
    assert!(list.leads_elsewhere("dev", None));
}

#[test]
fn renewing_keeps_a_renamed_context() {
    let (_directory, file) = file_with("");
    file.merge("dev", &source("old"), None).unwrap();
    let mut expected = content(&file);
    expected["contexts"][0]["name"] = "mine".into();
    expected["current-context"] = "mine".into();
    fs::write(file.path(), gocompat::yaml::write(&expected)).unwrap();
    assert!(file.renew("dev", &source("new")).unwrap());
    assert!(!file.renew("lab", &source("other")).unwrap());
    expected["users"][0]["user"]["client-key-data"] = "bmV3".into();
    assert_eq!(content(&file), expected);
}

#[test]
fn selecting_keeps_a_renamed_context_unless_an_earlier_file_hides_it() {
    for (renamed, expected) in [("mine", "mine"), ("work", "dev")] {
        let (_directory, first) = file_with(OTHERS);
        let (_other, second) = file_with("");
        second.merge("dev", &source("old"), None).unwrap();
        let mut edited = content(&second);
        edited["contexts"][0]["name"] = renamed.into();
        fs::write(second.path(), gocompat::yaml::write(&edited)).unwrap();

        let list = UserKubeconfig::of_list([first.path, second.path]).unwrap();
        let moved = "https://127.0.0.1:7001";
        let latest = pki::kubeconfig(moved, "ca", "cert", "new", "admin");
        list.select("dev", &latest).unwrap();
        assert_eq!(content(&list)["current-context"], expected);
        assert_eq!(list.current_target().unwrap().server, moved);
        assert_eq!(list.merged_names().is_empty(), renamed == expected);
    }
}

#[test]
fn another_cluster_of_the_same_name_keeps_its_credentials_and_contexts() {
    let (_directory, file) = file_with(
        "clusters: [{name: pintle-dev, cluster: {server: 'https://127.0.0.1:16443'}}]
users: [{name: pintle-dev, user: {token: tunnel}}]
contexts:
- {name: dev, context: {cluster: pintle-dev, user: pintle-dev}}
- {name: dev.old-1, context: {cluster: pintle-dev, user: me}}",
    );
    assert!(!file.renew("dev", &source("key")).unwrap());
    file.merge("dev", &source("key"), None).unwrap();
    assert_eq!(file.merged_names(), ["dev.old-2", "dev"]);
    file.remove("dev").unwrap();
    let kept = content(&file);
    let entry = "pintle-dev.old-2";
    assert_eq!(kept["clusters"][0]["name"], entry);
    assert_eq!(kept["users"][0]["name"], entry);
    assert_eq!(kept["users"][0]["user"]["token"], "tunnel");
    assert_eq!(kept["contexts"][0]["context"]["user"], entry);
    assert_eq!(kept["contexts"][1]["context"]["cluster"], entry);
}

#[test]
fn a_cluster_with_a_new_url_or_a_new_ca_is_the_same() {
    let (_directory, file) = file_with("");
    let edited = Some("https://localhost:6443");
    file.merge("dev", &source("key"), edited).unwrap();
    file.merge("dev", &source("key"), None).unwrap();
    let rotated = pki::kubeconfig("https://127.0.0.1:6443", "next", "cert", "key", "admin");
    file.merge("dev", &rotated, None).unwrap();
    assert_eq!(file.merged_names(), ["dev"]);
}

#[test]
fn a_file_with_a_byte_order_mark_is_merged_into() {
    let text = format!("\u{feff}{OTHERS}");
    let wide = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    let merged = |bytes: &[u8]| {
        let (_directory, file) = file_with("");
        fs::write(file.path(), bytes).unwrap();
        file.merge("dev", &source("key"), None).unwrap();
        content(&file)
    };
    assert_eq!(merged(text.as_bytes()), merged(OTHERS.as_bytes()));
    assert_eq!(merged(&wide), merged(OTHERS.as_bytes()));
}
