use std::os::unix::fs::symlink;

use super::*;

#[tokio::test]
async fn only_regular_files_beneath_the_directory_are_served() {
    let [logs, outside] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (logs, outside) = (logs.path(), outside.path());
    for directory in [logs, outside] {
        std::fs::write(directory.join("file"), "text").unwrap();
    }
    symlink(logs.join("file"), logs.join("link")).unwrap();
    symlink(outside, logs.join("out")).unwrap();
    rustix::fs::mkfifoat(rustix::fs::CWD, logs.join("fifo"), rustix::fs::Mode::RWXU).unwrap();
    for path in ["/", "/file", "/link"] {
        assert!(handle(logs, path).await.is_ok(), "{path}");
    }
    for path in ["/out/", "/out/file", "/fifo"] {
        assert!(handle(logs, path).await.is_err(), "{path}");
    }
}
