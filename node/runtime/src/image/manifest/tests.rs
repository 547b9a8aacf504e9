use serde_json::json;

use super::{Document, ImageConfig, Platform, suitable};
use crate::image::digest::Digest;

fn platform(architecture: &str, variant: &str) -> Platform {
    serde_json::from_value(json!({"os": "linux", "architecture": architecture, "variant": variant}))
        .unwrap()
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
    let Document::Index(manifests) = Document::parse(index.as_bytes()).unwrap() else {
        panic!("it has manifests");
    };
    suitable(&manifests, machine)
        .into_iter()
        .map(|manifest| {
            let platform = manifest.platform.clone().unwrap();
            platform.architecture().to_string() + platform.variant().as_deref().unwrap()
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
fn missing_and_null_fields_are_empty() {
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
fn schema_1_manifests_get_a_specific_error() {
    let error = Document::parse(br#"{"schemaVersion": 1, "fsLayers": []}"#).unwrap_err();
    assert!(error.to_string().contains("no longer supported"), "{error}");
}

#[test]
fn a_config_may_break_the_specification_where_it_is_not_used() {
    let layer = Digest::of(b"layer");
    let config = json!({
        "created": 0,
        "history": [null],
        "config": {"Cmd": ["sh"], "ExposedPorts": [], "Volumes": {"/c": null, "/a": {}, "/b": true}, "Labels": {"k": "v"}},
        "rootfs": {"diff_ids": [layer]},
    });
    let config = ImageConfig::parse(config.to_string().as_bytes()).unwrap();
    assert_eq!(config.layers(1).unwrap(), [layer]);
    let config = config.into_config();
    assert_eq!(config.cmd, ["sh"]);
    assert_eq!(config.volumes, ["/a", "/b", "/c"]);
    assert_eq!(config.labels["k"], "v");
}

#[test]
fn docker_manifests_are_read() {
    let manifest = json!({
        "mediaType": "application/vnd.docker.distribution.manifest.v2+json",
        "config": {"mediaType": "application/vnd.docker.container.image.v1+json", "digest": Digest::of(b"config"), "size": 6},
        "layers": [{"digest": Digest::of(b"layer"), "urls": null}],
    });
    let Document::Manifest(manifest) = Document::parse(manifest.to_string().as_bytes()).unwrap()
    else {
        panic!("expected a manifest");
    };
    assert_eq!((manifest.config.size, manifest.layers[0].size), (6, 0));
    assert_eq!(manifest.layers[0].digest, Digest::of(b"layer"));
}

#[test]
fn malformed_documents_are_rejected() {
    for manifest in [
        json!([]),
        json!({"manifests": 1}),
        json!({"manifests": [1]}),
        json!({"manifests": [{}]}),
        json!({"config": "x"}),
        json!({"config": {"digest": "md5:00"}}),
    ] {
        assert!(
            Document::parse(manifest.to_string().as_bytes()).is_err(),
            "{manifest}"
        );
    }
    for config in [
        json!(1),
        json!({"config": 1}),
        json!({"rootfs": {"diff_ids": ["../a"]}}),
    ] {
        assert!(
            ImageConfig::parse(config.to_string().as_bytes()).is_err(),
            "{config}"
        );
    }
}

#[test]
fn architectures_have_several_names() {
    let all = [("i386", ""), ("X86_64", ""), ("armel", ""), ("aarch64", "")];
    assert_eq!(chosen(&all, &platform("amd64", "")), ["amd64", "386"]);
    assert_eq!(chosen(&all, &platform("arm64", "v8")), ["arm64", "armv6"]);
}

#[test]
fn the_user_is_read_in_any_case_or_else_refused() {
    let config = br#"{"Config": {"user": "7", "User": null, "labels": {"a": null}}}"#;
    let config = ImageConfig::parse(config).unwrap().into_config();
    assert_eq!(config.user, "7");
    assert_eq!(config.labels["a"], "");
    let error = ImageConfig::parse(br#"{"config": {"user": 7}}"#).unwrap_err();
    assert_eq!(
        error.to_string(),
        "failed to read image config: config.User must be a string"
    );
}

#[test]
fn mutated_documents_have_only_digests_that_are_safe_as_file_names() {
    let (digest, host) = (Digest::of(b"content"), platform("arm64", "v8"));
    let blob = json!({"digest": digest, "size": 7, "annotations": {"a": "b"}});
    let entry = json!({"digest": digest, "platform": platform("arm", "v7")});
    let manifest = json!({"schemaVersion": 2, "config": blob, "layers": [blob]});
    let seeds = [manifest, json!({"manifests": [entry]})].map(|it| it.to_string().into_bytes());
    assert!(seeds.iter().all(|it| Document::parse(it).is_ok()));
    harness::fuzz_decoder(&seeds, |bytes| {
        let descriptors = match Document::parse(bytes) {
            Ok(Document::Index(entries)) => entries,
            Ok(Document::Manifest(it)) => [vec![it.config], it.layers].concat(),
            Err(_) => return,
        };
        for hex in descriptors.iter().map(|it| it.digest.hex()) {
            assert!(hex.len() == 64 && hex.bytes().all(|it| it.is_ascii_hexdigit()));
        }
        for chosen in suitable(&descriptors, &host) {
            assert!(chosen.platform.iter().all(|it| it.os() == host.os()));
        }
    });
}
