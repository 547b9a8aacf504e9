use super::*;

#[test]
fn only_a_regular_file_is_opened() {
    let scratch = tempfile::tempdir().unwrap();
    let [file, link, fifo] = ["file", "link", "fifo"].map(|name| scratch.path().join(name));
    std::fs::write(&file, "text").unwrap();
    std::os::unix::fs::symlink(&file, &link).unwrap();
    rustix::fs::mkfifoat(rustix::fs::CWD, &fifo, Mode::RWXU).unwrap();
    let text = std::io::read_to_string(open_regular(&link).unwrap());
    assert_eq!(text.unwrap(), "text");
    for other in [&fifo, scratch.path()] {
        assert!(matches!(open_regular(other), Err(Error::NotRegular)));
    }
}
