use std::fs;
use std::os::unix::fs::symlink;

use super::link_over;

#[test]
fn no_directory_hides_a_symlink_of_the_host_that_a_flag_needs() {
    for name in ["kubernetes", "kubernetes/pki"] {
        let host = tempfile::tempdir().unwrap();
        let upper = tempfile::tempdir().unwrap();
        let link = host.path().join(name);
        fs::create_dir_all(osutil::fs::parent(&link)).unwrap();
        symlink(host.path(), &link).unwrap();
        let of_host = host.path().join("kubernetes");

        link_over(&of_host, upper.path(), true, &[link.join("oidc.crt")]).unwrap();
        assert!(!upper.path().join(name).exists(), "{name}");
        link_over(&of_host, upper.path(), true, &[]).unwrap();
        assert!(upper.path().join("kubernetes/pki/ca.crt").is_symlink());
    }
}
