use super::*;

#[test]
fn a_termination_message_comes_from_the_topmost_mount_if_that_is_a_regular_file() {
    let scratch = tempfile::tempdir().unwrap();
    let [fifo, file] = ["fifo", "file"].map(|name| scratch.path().join(name));
    rustix::fs::mkfifoat(rustix::fs::CWD, &fifo, rustix::fs::Mode::RWXU).unwrap();
    std::fs::write(&file, "done").unwrap();
    let status = |sources: &[&Path]| {
        let mount = |source: &&Path| cri::Mount {
            host_path: source.display().to_string(),
            container_path: "/message".to_owned(),
            ..cri::Mount::default()
        };
        cri::ContainerStatus {
            annotations: [(MESSAGE_PATH.to_owned(), "/message".to_owned())].into(),
            mounts: sources.iter().map(mount).collect(),
            ..cri::ContainerStatus::default()
        }
    };
    assert_eq!(message(&status(&[&fifo, &file])), "done");
    assert_eq!(message(&status(&[&fifo])), "");
}

#[test]
fn a_long_termination_message_keeps_its_end() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "x".repeat(5000) + "cause").unwrap();
    let status = cri::ContainerStatus {
        annotations: [(MESSAGE_PATH.to_owned(), "/message".to_owned())].into(),
        mounts: vec![cri::Mount {
            host_path: file.path().display().to_string(),
            container_path: "/message".to_owned(),
            ..cri::Mount::default()
        }],
        ..cri::ContainerStatus::default()
    };
    assert_eq!(message(&status), "x".repeat(4091) + "cause");
}
