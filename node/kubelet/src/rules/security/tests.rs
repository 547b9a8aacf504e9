use serde_json::json;

use super::*;

#[test]
fn run_as_non_root_admits_only_valid_ids_other_than_root() {
    let is_admitted = |run_as_user: Option<i64>, uid: Option<i64>| {
        let context = json!({"runAsNonRoot": true, "runAsUser": run_as_user});
        let pod = json!({"spec": {"containers": [{"name": "c", "securityContext": context}]}});
        let pod: Pod = serde_json::from_value(pod).unwrap();
        let image = ImageUser {
            uid,
            name: String::new(),
        };
        let member = pod.members().next().unwrap();
        check_user(&pod, &member, &image).is_ok()
    };
    for uid in [0, -1, 1 << 31, (1 << 32) - 1, 1 << 32] {
        assert!(!is_admitted(None, Some(uid)), "{uid}");
        assert!(!is_admitted(Some(uid), Some(1000)), "{uid}");
        assert!(is_admitted(Some(1000), Some(uid)), "{uid}");
    }
    assert!(!is_admitted(None, None));
    assert!(is_admitted(None, Some(i32::MAX.into())));
}

#[test]
fn thermal_counters_are_found_for_the_cpus_that_have_them() {
    let cpus = tempfile::tempdir().unwrap();
    let counters = cpus.path().join("cpu0/thermal_throttle");
    std::fs::create_dir_all(&counters).unwrap();
    std::fs::create_dir(cpus.path().join("cpu1")).unwrap();
    let found = super::thermal_counters(cpus.path());
    assert_eq!(found, [counters.display().to_string()]);
}
