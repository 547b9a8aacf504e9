//! Runs the commands of README.md and of the pages in docs/start, as an ordinary user with sudo. [`page`] says how a page
//! is read. The exercises have a drill of their own, and tests/node/readme.rs runs README's `./try`.

use std::fs;
use std::path::Path;

use harness::{Registry, image, netns, page, script};

use crate::laptop::Laptop;

const WORKSPACE: &str = env!("CARGO_MANIFEST_DIR");
const EXAMPLE: &str = "docs/examples/etcd.yaml";
/// Runs its argument in the directory and with the variables that the last command has left.
const SESSION: &str = r#"exec 2>&1
[ ! -e ~/.session ] || . ~/.session
cd "$PWD"
set -o pipefail
eval "$1" || exit
export -p > ~/.session"#;

/// Declares a test for each page, and the list of them.
macro_rules! pages {
    ($($test:ident: $path:literal,)*) => {
        const PAGES: &[&str] = &[$($path),*];
        $(#[test]
        fn $test() {
            follow($path);
        })*
    };
}

pages! {
    readme: "README.md",
    getting_started: "docs/start/getting-started.md",
    install: "docs/start/install.md",
    local_clusters: "docs/start/local-clusters.md",
    own_images: "docs/start/own-images.md",
    cluster_file: "docs/start/cluster-file.md",
    tour: "docs/start/tour.md",
}

#[test]
fn every_page_has_a_test() {
    for entry in fs::read_dir(Path::new(WORKSPACE).join("docs/start")).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        let path = format!("docs/start/{name}");
        let has_exercises = name.starts_with("cka");
        assert!(
            has_exercises || PAGES.contains(&path.as_str()),
            "add {path} to `pages!`"
        );
    }
}

fn follow(path: &str) {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let user = laptop.user();
    let _registry = serve_stand_ins(laptop.home());
    let read = |path| fs::read_to_string(Path::new(WORKSPACE).join(path)).unwrap();
    // The tour is read in a checkout.
    let example = laptop.home().join(EXAMPLE);
    fs::create_dir_all(example.parent().unwrap()).unwrap();
    fs::write(example, read(EXAMPLE)).unwrap();
    let transcript = page::transcript(&read(path), &read("tests/qualify/suites.yaml"));
    let transcript = transcript.unwrap_or_else(|error| panic!("{path}: {error}"));
    let shell = |command: &str| {
        let mut shell = user.command("bash");
        shell.args(["-c", SESSION, "bash", command]);
        shell
    };
    if let Err(mismatch) = script::run_in(&transcript, laptop.home(), &shell, "") {
        panic!("{path}: {mismatch}");
    }
    assert!(laptop.list().is_empty(), "{path} leaves a cluster behind");
}

/// Puts a registry on loopback in the place of Docker Hub, and writes the archive `my-app.tar`.
fn serve_stand_ins(home: &Path) -> Registry {
    let directory = home.join(".stand-ins");
    fs::create_dir(&directory).unwrap();
    image::write(&directory, "busybox").unwrap();
    let registry = Registry::start(&directory).unwrap();
    registry.publish("library/busybox", "1.37").unwrap();
    image::write_web_server(&directory, "nginx", "'<h1>Welcome to nginx!</h1>'").unwrap();
    registry.publish("library/nginx", "1.29").unwrap();
    let archive = image::write_web_server(&directory, "my-app:1", "Hello").unwrap();
    fs::rename(archive, home.join("my-app.tar")).unwrap();
    let address = registry.address();
    netns::script(&format!(
        "mkdir -p /etc/containerd/certs.d/docker.io
         echo 'server = \"http://{address}\"' > /etc/containerd/certs.d/docker.io/hosts.toml"
    ))
    .unwrap();
    registry
}
