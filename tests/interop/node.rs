//! Node: `etcd3`, the most used client.

use std::process::Command;

use crate::program::{build, build_dir, prepare, run, sources};

#[test]
fn etcd3() {
    let [node, npm] = ["node", "npm"].map(|tool| {
        harness::tool(tool, "install Node 18 or newer with npm").unwrap_or_else(|e| panic!("{e}"))
    });
    let dir = build_dir("node");
    prepare(
        &sources("node"),
        &["package.json", "package-lock.json", "main.js"],
        &dir,
        // Do not run the packages' install scripts.
        || {
            build(
                Command::new(npm)
                    .current_dir(&dir)
                    .args(["ci", "--ignore-scripts"]),
            )
        },
    );
    run(Command::new(node).arg(dir.join("main.js")), 14);
}
