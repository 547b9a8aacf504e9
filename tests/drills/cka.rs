//! The commands of docs/start/cka.md, from top to bottom in one shell.

use std::os::unix::fs::symlink;
use std::time::Duration;

use crate::laptop::Laptop;

const PAGE: &str = include_str!("../../docs/start/cka.md");
const LIMIT: Duration = Duration::from_secs(45 * 60);

#[test]
fn every_exercise_works() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let blocks = PAGE.split("```sh\n").skip(1);
    let blocks = Vec::from_iter(blocks.map(|rest| rest.split_once("```").unwrap().0));
    assert!(blocks.len() > 27, "each item has an exercise");
    let bin = laptop.home().join("bin");
    std::fs::create_dir(&bin).unwrap();
    symlink(harness::binary("pintle").unwrap(), bin.join("pintle")).unwrap();
    symlink(harness::peers::kubectl().unwrap(), bin.join("kubectl")).unwrap();

    let script = format!("PATH=$HOME/bin:$PATH\nexec 2>&1\n{}", blocks.concat());
    let mut shell = laptop.command("sh");
    shell.env("TMPDIR", laptop.home()).args(["-exc", &script]);
    let done = harness::output(&mut shell, LIMIT).unwrap();
    let printed = String::from_utf8_lossy(&done.stdout);
    assert!(done.status.success(), "{printed}");
    assert!(laptop.list().is_empty(), "{printed}");
}
