use super::*;

/// Commits a version of the server, with a table added or removed.
fn record(repository: &Path, server: &str, table: &str) -> String {
    let table = repository.join("results").join(table);
    std::fs::create_dir_all(repository.join("results")).unwrap();
    if std::fs::remove_file(&table).is_err() {
        std::fs::write(table, server).unwrap();
    }
    std::fs::write(repository.join("server"), server).unwrap();
    let settings = "-c user.name=a -c user.email=a@example.org -c commit.gpgsign=false";
    for line in ["init", "add server results", "commit --message=next"] {
        let arguments: Vec<&str> = settings.split(' ').chain(line.split(' ')).collect();
        git(repository, &arguments).unwrap();
    }
    git(repository, &["rev-parse", "HEAD"]).unwrap()
}

#[test]
fn it_is_the_server_of_the_newest_table_of_the_store() {
    let folder = tempfile::tempdir().unwrap();
    let workspace = folder.path();
    let server = || {
        let tree = check_out(workspace, &commit(workspace, "results/").unwrap()).unwrap();
        std::fs::read_to_string(tree.join("server")).unwrap()
    };
    record(workspace, "first", "2026-01-01.json");
    record(workspace, "second", "2026-01-02.json");
    record(workspace, "third", "apiserver-2026-01-03.json");
    record(workspace, "fourth", "2026-01-01.json");
    assert_eq!(server(), "second");
    record(workspace, "fifth", "2026-01-05.json");
    std::fs::write(workspace.join("server"), "in work").unwrap();
    assert_eq!(server(), "fifth");
    let own = std::fs::read_to_string(workspace.join("server")).unwrap();
    assert_eq!(own, "in work");
}

#[test]
fn without_a_history_nothing_is_guessed() {
    let folder = tempfile::tempdir().unwrap();
    let (whole, shallow) = (folder.path().join("whole"), folder.path().join("shallow"));
    let recorded = record(&whole, "first", "2026-01-01.json");
    record(&whole, "second", "notes.md");
    let source = format!("file://{}", whole.display());
    git(folder.path(), &["clone", "--depth=1", &source, "shallow"]).unwrap();

    assert_eq!(commit(&whole, "results"), Some(recorded));
    assert_eq!(commit(&whole, "elsewhere"), None);
    assert_eq!(commit(&shallow, "results"), None);
    assert_eq!(commit(folder.path(), "whole/results"), None);
}
