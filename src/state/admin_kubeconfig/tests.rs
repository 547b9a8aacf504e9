use std::time::SystemTime;

use super::*;

const URL: &str = "https://127.0.0.1:6443";

fn cluster() -> (tempfile::TempDir, pki::Pki) {
    let dir = tempfile::tempdir().unwrap();
    let names = pki::Names::default();
    let pki = pki::ensure(&dir.path().join("pki"), &names, SystemTime::now()).unwrap();
    (dir, pki)
}

fn load(dir: &Path) -> Value {
    parse(&fs::read(path(dir)).unwrap()).unwrap()
}

fn released(pki: &pki::Pki) -> String {
    let (ca, admin) = (&pki.ca.cert_pem, &pki.admin);
    pki::kubeconfig(URL, ca, &admin.cert_pem, &admin.key_pem, USER)
}

#[test]
fn released_files_keep_their_current_context_and_become_readable_for_java_and_ruby() {
    let (dir, pki) = cluster();
    let access = Access::new(URL.to_owned(), &pki);
    let start_with = |text: String| {
        fs::write(path(dir.path()), text).unwrap();
        access.write(dir.path()).unwrap();
        let text = fs::read_to_string(path(dir.path())).unwrap();
        assert!(!text.contains(['&', '*']), "{text}");
        let file = load(dir.path());
        for user in file["users"].as_array().unwrap() {
            let key = STANDARD.decode(user["user"]["client-key-data"].as_str().unwrap());
            assert!(key.unwrap().starts_with(b"-----BEGIN EC PRIVATE KEY-----"));
        }
        file
    };
    let file = start_with(released(&pki));
    assert_eq!(file["current-context"], CONTEXT);
    assert!(find(&file, "contexts", &access.name).is_some());

    let user = access.user().to_string();
    let aliased = file
        .to_string()
        .replacen(&user, "FIRST", 1)
        .replace(&user, " *user");
    let aliased = aliased.replace("FIRST", &format!(" &user {user}"));
    assert_eq!(start_with(format!("# YAML\n{aliased}")), file);
}

#[test]
fn edits_survive_a_new_address_and_do_not_affect_pintles_own_commands() {
    let (dir, pki) = cluster();
    let mut file = parse(released(&pki).as_bytes()).unwrap();
    let context = json!({"cluster": CLUSTER, "user": "reader", "namespace": "no"});
    *entry(&mut file, "contexts", CONTEXT, "context") = context.clone();
    *entry(&mut file, "users", "reader", "user") = json!({"token": "t"});
    fs::write(path(dir.path()), file.to_string()).unwrap();

    let moved = "https://127.0.0.1:7443";
    let access = Access::new(moved.to_owned(), &pki);
    access.write(dir.path()).unwrap();
    let file = load(dir.path());
    assert_eq!(file["current-context"], CONTEXT);
    assert_eq!(
        find(&file, "contexts", CONTEXT).unwrap()["context"],
        context
    );
    assert_eq!(
        find(&file, "users", "reader").unwrap()["user"]["token"],
        "t"
    );
    assert_eq!(server(dir.path()).unwrap(), moved);
    let text = fs::read_to_string(path(dir.path())).unwrap();
    assert!(text.contains("namespace: \"no\""), "{text}");
    let selected = read(&path(dir.path())).unwrap().contexts.remove(0);
    assert_eq!(selected.context.unwrap().user.unwrap(), USER);
}

#[test]
fn another_clusters_entries_are_replaced_and_a_damaged_file_is_kept() {
    let ((dir, former), (_other, pki)) = (cluster(), cluster());
    let [former, access] = [&former, &pki].map(|pki| Access::new(URL.to_owned(), pki));
    former.write(dir.path()).unwrap();
    access.write(dir.path()).unwrap();
    let text = || fs::read_to_string(path(dir.path())).unwrap();
    let replaced = text();
    assert!(!replaced.contains(&former.name), "{replaced}");

    fs::write(path(dir.path()), "users: [").unwrap();
    access.write(dir.path()).unwrap();
    assert_eq!(text(), replaced);
    assert_eq!(fs::read(dir.path().join(DAMAGED)).unwrap(), b"users: [");
}
