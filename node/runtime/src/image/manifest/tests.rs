use serde_json::json;

use super::{Described, ImageConfig, Platform, suitable};
use crate::image::digest::Digest;

fn platform(architecture: &str, variant: &str) -> Platform {
    Platform {
        architecture: architecture.to_owned(),
        os: "linux".to_owned(),
        variant: variant.to_owned(),
    }
}

/// The variants of the manifests that are chosen, best first.
fn chosen(offered: &[(&str, &str)], machine: &Platform) -> Vec<String> {
    let manifests: Vec<_> = offered
        .iter()
        .map(|(architecture, variant)| {
            json!({
                "digest": Digest::of(architecture.as_bytes()),
                "platform": {"os": "linux", "architecture": architecture, "variant": variant},
            })
        })
        .collect();
    let index = json!({"schemaVersion": 2, "manifests": manifests}).to_string();
    let Described::Index(manifests) = Described::parse(index.as_bytes()).unwrap() else {
        panic!("it has manifests");
    };
    suitable(&manifests, machine)
        .into_iter()
        .map(|manifest| {
            let platform = manifest.platform.clone().unwrap();
            platform.architecture + &platform.variant
        })
        .collect()
}

#[test]
fn the_nearest_platform_is_chosen() {
    let all = [
        ("386", ""),
        ("unknown", ""),
        ("arm", "v6"),
        ("arm", "v7"),
        ("arm64", "v8"),
        ("amd64", "v3"),
        ("amd64", ""),
    ];
    assert_eq!(chosen(&all, &platform("amd64", "")), ["amd64", "386"]);
    assert_eq!(
        chosen(&all, &platform("arm64", "v8")),
        ["arm64v8", "armv7", "armv6"]
    );
    assert_eq!(chosen(&all, &platform("arm", "v7")), ["armv7", "armv6"]);
    assert!(chosen(&all, &platform("s390x", "")).is_empty());
}

#[test]
fn what_is_left_out_or_null_is_empty() {
    for config in [
        json!({}),
        json!({"config": null, "rootfs": null}),
        json!({"config": {"Env": null, "Cmd": null, "Volumes": null}, "rootfs": {"type": "layers"}}),
    ] {
        let config = ImageConfig::parse(config.to_string().as_bytes()).unwrap();
        assert!(config.layers(1).is_err());
        let config = config.into_config();
        assert!(config.env.is_empty() && config.cmd.is_empty() && config.volumes.is_empty());
    }
}

#[test]
fn old_manifests_are_told_apart() {
    let error = Described::parse(br#"{"schemaVersion": 1, "fsLayers": []}"#).unwrap_err();
    assert!(error.to_string().contains("no longer supported"), "{error}");
}
