use super::*;

/// Commits a version of the server, with a table added or replaced.
fn record(repository: &Path, server: &str, table: &str) -> String {
    std::fs::create_dir_all(repository.join("results")).unwrap();
    std::fs::write(repository.join("results").join(table), server).unwrap();
    commit_server(repository, server)
}

/// Commits a version of the server, and whatever has changed in the results.
fn commit_server(repository: &Path, server: &str) -> String {
    std::fs::write(repository.join("server"), server).unwrap();
    let settings = "-c user.name=a -c user.email=a@example.org -c commit.gpgsign=false";
    for line in ["init", "add server results", "commit --message=next"] {
        let arguments: Vec<&str> = settings.split(' ').chain(line.split(' ')).collect();
        git(repository, &arguments).unwrap();
    }
    git(repository, &["rev-parse", "HEAD"]).unwrap()
}

#[test]
fn the_commit_of_the_newest_store_results_is_chosen() {
    let directory = tempfile::tempdir().unwrap();
    let workspace = directory.path();
    let server = || {
        let tree = check_out(workspace, &commit(workspace, "results/").unwrap()).unwrap();
        std::fs::read_to_string(tree.join("server")).unwrap()
    };
    let table = |name: &str| workspace.join("results").join(name);
    record(workspace, "first", "store-3-members.json");
    record(workspace, "second", "old-name.json");
    record(workspace, "third", "apiserver.json");
    std::fs::remove_file(table("store-3-members.json")).unwrap();
    commit_server(workspace, "removed");
    std::fs::rename(table("old-name.json"), table("store.json")).unwrap();
    commit_server(workspace, "renamed");
    assert_eq!(server(), "second");
    record(workspace, "fifth", "store.json");
    std::fs::write(workspace.join("server"), "in work").unwrap();
    assert_eq!(server(), "fifth");
    let own = std::fs::read_to_string(workspace.join("server")).unwrap();
    assert_eq!(own, "in work");
}

#[test]
fn no_commit_is_chosen_without_git_history() {
    let directory = tempfile::tempdir().unwrap();
    let (whole, shallow) = (
        directory.path().join("whole"),
        directory.path().join("shallow"),
    );
    let recorded = record(&whole, "first", "store.json");
    record(&whole, "second", "notes.md");
    let source = format!("file://{}", whole.display());
    git(
        directory.path(),
        &["clone", "--depth=1", &source, "shallow"],
    )
    .unwrap();

    assert_eq!(commit(&whole, "results"), Some(recorded));
    assert_eq!(commit(&whole, "elsewhere"), None);
    assert_eq!(commit(&shallow, "results"), None);
    assert_eq!(commit(directory.path(), "whole/results"), None);
}
