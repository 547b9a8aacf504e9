use clap::{Args as _, FromArgMatches as _};

use super::*;

/// The summary of a server and a node after these edits.
fn after(edits: &[&str]) -> anyhow::Result<String> {
    let mut spec = Spec::new("10.213.1.0/24".parse()?, 6451);
    spec.add_node(true)?;
    spec.add_node(false)?;
    for edit in edits {
        let command = Changes::augment_args(clap::Command::new("edit").no_binary_name(true));
        let matches = command.try_get_matches_from(edit.split(' '))?;
        Changes::from_arg_matches(&matches)?.apply(&mut spec)?;
    }
    let mut text = Vec::new();
    summary::write(&spec, &mut text)?;
    Ok(String::from_utf8(text)?)
}

#[test]
fn an_edit_changes_only_what_it_names() {
    let edits = [
        "--cpus 1.5 --memory 2g --mount /a:/src --mount /b:/data",
        "--node node-1 --memory 256Mi --mount /c:/cache",
        "--mount /d:/src:ro --unmount /data/",
        "--node server-1 --unlimited",
    ];
    let expected = "Every node mounts /d:/src:ro.\nnode-1 mounts /c:/cache.\nnode-1 has cpu=1500m,memory=256Mi.\n";
    assert_eq!(after(&edits).unwrap(), expected);
    let ports = after(&[
        "-p 53:53 -p 53:53/udp -p 80:80",
        "--unpublish 53 -p 80:81 --node node-1",
    ]);
    assert_eq!(
        ports.unwrap(),
        after(&["-p 53:53/udp -p 80:81@node-1"]).unwrap()
    );
}

#[test]
fn an_impossible_edit_is_refused() {
    for (edit, expected) in [
        ("--unpublish 80", "is not published"),
        ("--unmount /data", "nothing is mounted at /data"),
        ("--unmount /src --node node-1", "omit --node"),
        ("--mount /a:/b --mount /c:/b", "twice"),
        ("--mount /a:b", "must begin with /"),
        ("--memory 256Mi", "a server needs"),
        ("--memory 2048", "with a unit"),
        ("--cpus 0", "from 0.1"),
    ] {
        let error = after(&["--mount /a:/src", edit]).unwrap_err();
        assert!(error.to_string().contains(expected), "{edit}: {error}");
    }
}
