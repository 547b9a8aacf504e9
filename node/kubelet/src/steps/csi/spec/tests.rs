use serde_json::{Value, json};

use super::*;

fn persistent(mode: &str, fs_type: &str, read_only: bool) -> Spec {
    let volume = json!({"accessModes": [mode], "csi": {"driver": "d", "volumeHandle": "h", "fsType": fs_type}});
    let volume = serde_json::from_value(volume).unwrap();
    Spec::persistent("pv", &volume, "claim", read_only).unwrap()
}

fn driver(spec: Value) -> CSIDriverSpec {
    serde_json::from_value(spec).unwrap()
}

#[test]
fn fs_group_follows_the_policy() {
    let default = "ReadWriteOnceWithFSType";
    for (policy, mode, fs_type, read_only, expected) in [
        (default, "ReadWriteOnce", "ext4", false, true),
        (default, "ReadWriteOncePod", "ext4", false, true),
        (default, "ReadWriteOnce", "", false, false),
        (default, "ReadWriteMany", "nfs", false, false),
        ("File", "ReadWriteMany", "", false, true),
        ("File", "ReadWriteOnce", "ext4", true, false),
        ("None", "ReadWriteOnce", "ext4", false, false),
    ] {
        let driver = driver(json!({"fsGroupPolicy": policy}));
        let takes = persistent(mode, fs_type, read_only).takes_fs_group(&driver);
        assert_eq!(takes, expected, "{policy} {mode} {fs_type:?} {read_only}");
    }
}

#[test]
fn inline_volumes_need_a_driver_that_allows_them() {
    let source = serde_json::from_value(json!({"driver": "d"})).unwrap();
    let inline = Spec::inline(&Pod::default(), "v", &source);
    let persistent = persistent("ReadWriteOnce", "", false);
    persistent.check_lifecycle(None).unwrap();
    assert_eq!(
        inline.check_lifecycle(None).unwrap_err().to_string(),
        r#"volume mode "Ephemeral" not supported by driver d (no CSIDriver object)"#
    );
    let ephemeral = driver(json!({"volumeLifecycleModes": ["Ephemeral"]}));
    inline.check_lifecycle(Some(&ephemeral)).unwrap();
    assert_eq!(
        persistent
            .check_lifecycle(Some(&ephemeral))
            .unwrap_err()
            .to_string(),
        r#"volume mode "Persistent" not supported by driver d (only supports ["Ephemeral"])"#
    );
}
