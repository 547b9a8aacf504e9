use serde_json::{Value, json};

use crate::run::configure;

/// The effective fields, or the error or the warnings.
fn resolve(flags: &str, mut fields: Value) -> Result<Value, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    fields["kind"] = "KubeletConfiguration".into();
    std::fs::write(&file, fields.to_string()).unwrap();
    let mut arguments = vec![
        "kubelet".to_owned(),
        format!("--config={}", file.path().display()),
    ];
    arguments.extend(flags.split_whitespace().map(str::to_owned));
    let (config, warnings) = configure(arguments).map_err(|error| error.to_string())?;
    match warnings.lines() {
        [] => Ok(config.tuning.fields()),
        lines => Err(lines.join("\n")),
    }
}

#[test]
fn fields_and_flags_set_the_same_and_flags_win() {
    let fields = json!({
        "evictionHard": {"memory.available": "2.5%", "imagefs.inodesFree": "1k"},
        "evictionSoft": {"nodefs.available": "3Gi"},
        "evictionSoftGracePeriod": {"nodefs.available": "1m10s"},
        "evictionMinimumReclaim": {"nodefs.available": "1%"},
        "evictionMaxPodGracePeriod": -1,
        "evictionPressureTransitionPeriod": "7s",
        "imageGCHighThresholdPercent": 60,
        "imageGCLowThresholdPercent": 0,
        "imageMinimumGCAge": "9s",
        "imageMaximumGCAge": "11s",
        "containerLogMaxSize": "3Mi",
        "containerLogMaxFiles": 2,
        "containerLogMonitorInterval": "4s",
        "allowedUnsafeSysctls": ["net.*", "kernel.sem"],
        "providerID": "test://a",
        "serverTLSBootstrap": true,
    });
    assert_eq!(resolve("", fields.clone()).unwrap(), fields);
    let flags = "--eviction-hard=memory.available<2.5%,imagefs.inodesFree<1k --eviction-soft=nodefs.available<3Gi
        --eviction-soft-grace-period=nodefs.available=70s --eviction-minimum-reclaim=nodefs.available=1%
        --eviction-max-pod-grace-period -1 --eviction-pressure-transition-period=7s --image-gc-high-threshold=60
        --image-gc-low-threshold=0 --minimum-image-ttl-duration=9s --container-log-max-size=3Mi
        --container-log-max-files=2 --allowed-unsafe-sysctls=net.*,kernel.sem --provider-id=test://a
        --rotate-server-certificates";
    let mut other = resolve("", json!({})).unwrap();
    for without_flag in ["imageMaximumGCAge", "containerLogMonitorInterval"] {
        other[without_flag] = fields[without_flag].clone();
    }
    assert_eq!(resolve(flags, other).unwrap(), fields);
}

#[test]
fn defaults_are_merged_only_on_request() {
    let hard = |flags, fields| resolve(flags, fields).unwrap()["evictionHard"].take();
    let mut expected = hard("", json!({}));
    assert_eq!(expected["imagefs.available"], "15%");
    expected["nodefs.available"] = "0%".into();
    let fields =
        json!({"evictionHard": {"nodefs.available": "100%"}, "mergeDefaultEvictionSettings": true});
    assert_eq!(hard("", fields), expected);
    assert_eq!(hard("--eviction-hard=", json!({})), json!({}));
}

#[test]
fn an_invalid_setting_is_named() {
    for (flag, expected) in [
        ("--eviction-soft=pid.available<5", "pid.available has none"),
        ("--eviction-soft=pid.available=5", "expected SIGNAL<VALUE"),
        ("--eviction-soft=imagefs.free<5", "unknown eviction signal"),
        ("--eviction-hard=pid.available<NaN%", "neither a quantity"),
        ("--eviction-hard=containerfs.available<1", "no effect"),
        (
            "--eviction-minimum-reclaim=pid.available=-1",
            "neither a quantity",
        ),
        (
            "--eviction-soft-grace-period=pid.available=5",
            "GracePeriod",
        ),
        ("--image-gc-high-threshold=101", "at most 100"),
        ("--image-gc-low-threshold=85", "low threshold of 85"),
        ("--container-log-max-size=10MB", "not a quantity"),
        ("--container-log-max-files=1", "at least 2"),
        ("--allowed-unsafe-sysctls=kernel.*", "not namespaced"),
        ("--cloud-provider=other", "no effect"),
        ("--image-credential-provider-config=a", "bin-dir"),
    ] {
        let error = resolve(flag, json!({})).unwrap_err();
        assert!(error.contains(expected), "{flag}: {error}");
    }
    for field in ["imageMaximumGCAge", "containerLogMonitorInterval"] {
        let error = resolve("", json!({field: "2s"})).unwrap_err();
        assert!(error.starts_with(field), "{error}");
    }
}
