//! A full disk loses no state change and does not keep pods or images from being removed.

use std::fs;
use std::path::Path;

use harness::wait_until;
use proto::cri::*;
use rustix::mount::{MountFlags, MountPropagationFlags};

use crate::node::{IMAGE, Node, shell};

/// A node whose root directory is a small tmpfs, in a mount namespace of the test's thread.
async fn small_node() -> Node {
    sys::process::unshare(rustix::thread::UnshareFlags::NEWNS).unwrap();
    let private = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
    rustix::mount::mount_change("/", private).unwrap();
    let mount = |directory: &Path| {
        let root = directory.join("root");
        fs::create_dir(&root).unwrap();
        rustix::mount::mount("tmpfs", root, "tmpfs", MountFlags::empty(), c"size=8m").unwrap();
    };
    Node::start_with("", mount).await
}

fn fill(node: &Node) {
    let options = fs::File::options().create(true).append(true).clone();
    let mut file = options.open(node.path("root/fill")).unwrap();
    let error = std::io::copy(&mut std::io::repeat(1), &mut file).unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::StorageFull);
}

#[tokio::test]
async fn starts_and_exits_on_a_full_disk_are_reported_and_recorded_later() {
    let mut node = small_node().await;
    let mut config = node.pod_config("full");
    config.log_directory = node.path("root/logs").display().to_string();
    let pod = node.pod(config).await;
    let script = "echo first; until [ -e /dev/go ]; do sleep 0.01; done; seq 5000; exit 5";
    let exits = node.run(&pod, shell(script)).await;
    let log = node.status(&exits).await.log_path;
    wait_until(|| fs::metadata(&log).unwrap().len() > 0);
    let late = node.create(&pod, shell("exec sleep 1000")).await;
    let mut broken = shell("");
    broken.command = vec!["missing".to_owned()];
    let broken = node.create(&pod, broken).await;
    fill(&node);

    node.start_container(&late).await.unwrap();
    node.exec(&exits, "touch /dev/go").await;
    assert_eq!(node.ended(&exits).await.exit_code, 5);
    assert!(fs::read_to_string(&log).unwrap().ends_with('\n'));
    node.restart().await;
    assert_eq!(node.status(&exits).await.exit_code, 5);
    assert_eq!(
        node.status(&late).await.state(),
        ContainerState::ContainerRunning
    );
    node.start_container(&broken).await.unwrap_err();
    assert_eq!(node.status(&broken).await.exit_code, 128);
    let pod_sandbox_id = pod.clone();
    let stop = StopPodSandboxRequest { pod_sandbox_id };
    node.cri.stop_pod_sandbox(stop).await.unwrap();

    fs::remove_file(node.path("root/fill")).unwrap();
    let expected = [(&exits, 5), (&late, 137), (&broken, 128)];
    let is_recorded = |id: &str| node.path(&format!("root/containers/{id}/ended")).exists();
    wait_until(|| expected.iter().all(|(id, _)| is_recorded(id)));
    let addresses = || fs::read_to_string(node.path("root/network/addresses.json")).unwrap();
    wait_until(|| !addresses().contains(&pod));
    node.restart().await;
    for (id, code) in expected {
        assert_eq!(node.status(id).await.exit_code, code);
    }
    node.end().await;
}

#[tokio::test]
async fn an_image_can_be_removed_from_a_full_disk() {
    let mut node = small_node().await;
    fill(&node);
    let image = Some(ImageSpec {
        image: IMAGE.to_owned(),
        ..ImageSpec::default()
    });
    node.images
        .remove_image(RemoveImageRequest { image })
        .await
        .unwrap();
    let layers = || {
        fs::read_dir(node.path("root/images/layers"))
            .unwrap()
            .count()
    };
    wait_until(|| layers() == 0);
    node.end().await;
}
