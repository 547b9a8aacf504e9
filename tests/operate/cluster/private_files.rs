//! `--mount`, which implies private files. Pods, restarts and clones are in the drills.

use std::fs;

use super::laptop::Laptop;

#[test]
fn a_node_writes_to_the_host_only_through_its_mounts() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let home = laptop.home();
    fs::create_dir(home.join("shared")).unwrap();
    laptop.refused("create dev --mount ./shared:/var/lib", "needs its own");
    laptop.refused("create dev --mount ./clusters/dev/x:/x", "state directory");

    laptop.cluster("create dev --mount ./shared:/var/lib/out --mount ./shared:/var/lib/in:ro");
    laptop.cluster("shell dev -- mv image.tar /var/lib/out/moved");
    laptop.refused("shell dev -- rm /var/lib/in/moved", "Read-only");
    laptop.refused("shell dev -- ls image.tar", "No such file");
    laptop.cluster("delete dev");
    assert!(home.join("image.tar").exists());
    assert!(home.join("shared/moved").exists());
}
