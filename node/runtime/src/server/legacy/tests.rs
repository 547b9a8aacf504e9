use std::io::Read as _;
use std::process::{Command, Stdio};

use super::*;

#[test]
fn mounts_made_after_the_shim_started_are_copied_to_it() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    for name in ["first", "second", "sub path"] {
        fs::write(path(name), name).unwrap();
    }
    let test = || {
        sys::process::unshare(UnshareFlags::NEWNS).unwrap();
        let private = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
        rustix::mount::mount_change("/", private).unwrap();
        // It ends when its input is closed.
        let mut shim = Command::new("unshare")
            .args(["--mount", "sh", "-c", "echo; exec cat"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        shim.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
        let target = path("sub path");
        let in_shim = format!("/proc/{}/root{}", shim.id(), target.display());
        for name in ["first", "second"] {
            sys::mount::detach(&target).unwrap();
            rustix::mount::mount_bind(path(name), &target).unwrap();
            assert_ne!(fs::read_to_string(&in_shim).unwrap(), name);
            let sources = [target.as_path(), directory.path(), Path::new("/")];
            copy_mounts(shim.id().cast_signed(), sources.into_iter()).unwrap();
            assert_eq!(fs::read_to_string(&in_shim).unwrap(), name);
        }
        shim.wait().unwrap();
    };
    std::thread::scope(|scope| scope.spawn(test).join().unwrap());
}
