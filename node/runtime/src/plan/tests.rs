use std::path::Path;
use std::sync::Arc;

use proto::cri::{
    Capability, ContainerConfig, Int64Value, KeyValue, LinuxContainerConfig,
    LinuxContainerSecurityContext, Mount, PodSandboxConfig,
};

use super::{SpecInputs, capabilities, spec};
use crate::image::{Config, Image};
use crate::spec::{CgroupDir, Source, Spec};

fn plan(config: &ContainerConfig, image: Config) -> Result<Spec, String> {
    let mut found = Image::default();
    found.config = image;
    let image = Arc::new(found);
    spec(SpecInputs {
        pod: &PodSandboxConfig::default(),
        config,
        image: &image,
        volumes: &[],
        hostname: "web",
        directory: Path::new("/c"),
        files: Path::new("/p"),
        shm: Path::new("/p/shm"),
        groups: vec![CgroupDir {
            directory: "/g".into(),
            hierarchy: Some("memory".to_owned()),
        }],
        devices: Vec::new(),
        filters: Vec::new(),
    })
    .map_err(|error| error.to_string())
}

fn texts(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

fn security(security: LinuxContainerSecurityContext) -> ContainerConfig {
    ContainerConfig {
        command: texts(&["x"]),
        linux: Some(LinuxContainerConfig {
            security_context: Some(security),
            ..LinuxContainerConfig::default()
        }),
        ..ContainerConfig::default()
    }
}

#[test]
fn a_command_replaces_entry_point_and_arguments_of_the_image() {
    let image = || Config {
        entrypoint: texts(&["/entry"]),
        cmd: texts(&["cmd"]),
        ..Config::default()
    };
    for (command, args, wanted) in [
        (vec![], vec![], vec!["/entry", "cmd"]),
        (vec![], vec!["a"], vec!["/entry", "a"]),
        (vec!["c"], vec![], vec!["c"]),
        (vec!["c"], vec!["a"], vec!["c", "a"]),
    ] {
        let config = ContainerConfig {
            command: texts(&command),
            args: texts(&args),
            ..ContainerConfig::default()
        };
        assert_eq!(plan(&config, image()).unwrap().process.arguments, wanted);
    }
    let nothing = plan(&ContainerConfig::default(), Config::default());
    assert_eq!(nothing.unwrap_err(), "no command specified");
}

#[test]
fn variables_of_the_pod_win_over_those_of_the_image() {
    let config = ContainerConfig {
        command: texts(&["x"]),
        envs: vec![KeyValue {
            key: "A".to_owned(),
            value: "pod=1".into(),
        }],
        ..ContainerConfig::default()
    };
    let image = Config {
        env: texts(&["A=image", "PATH=/x"]),
        ..Config::default()
    };
    let environment = plan(&config, image).unwrap().process.environment;
    // Every shim reads strings.
    let sent = serde_json::to_string(&environment).unwrap();
    assert_eq!(sent, r#"["PATH=/x","HOSTNAME=web","A=pod=1"]"#);
}

#[test]
fn requested_mounts_override_the_defaults_and_are_sorted() {
    let mount = |target: &str| Mount {
        container_path: target.to_owned(),
        host_path: "/h".to_owned(),
        ..Mount::default()
    };
    let config = ContainerConfig {
        command: texts(&["x"]),
        mounts: vec![mount("/data/below/"), mount("/data"), mount("/etc/hosts")],
        ..ContainerConfig::default()
    };
    let mounts = plan(&config, Config::default()).unwrap().mounts;
    let targets: Vec<&str> = mounts.iter().map(|mount| mount.target.as_str()).collect();
    assert_eq!(targets[0], "/proc");
    assert_eq!(
        targets[targets.len() - 5..],
        [
            "/data",
            "/data/below",
            "/etc/hosts",
            "/etc/hostname",
            "/etc/resolv.conf"
        ]
    );
    assert_eq!(
        targets.iter().filter(|one| **one == "/etc/hosts").count(),
        1
    );
    let Source::Host { path, .. } = &mounts[mounts.len() - 3].source else {
        panic!("not from the host");
    };
    assert_eq!(path, Path::new("/h"));
}

#[test]
fn capabilities_are_dropped_and_added() {
    let granted = |add: &[&str], drop: &[&str]| {
        let config = security(LinuxContainerSecurityContext {
            capabilities: Some(Capability {
                add_capabilities: texts(add),
                drop_capabilities: texts(drop),
                ..Capability::default()
            }),
            ..LinuxContainerSecurityContext::default()
        });
        let plan = plan(&config, Config::default());
        plan.map(|spec| spec.process.capabilities.granted)
    };
    let bit = |name| capabilities::bit(name).unwrap();
    // The defaults of Docker and containerd.
    assert_eq!(granted(&[], &[]), Ok(0xa804_25fb));
    assert_eq!(granted(&["NET_BIND_SERVICE"], &["ALL"]), Ok(1 << 10));
    assert_eq!(
        granted(&["ALL"], &["CAP_SYS_ADMIN"]),
        Ok(0x1ff_ffff_ffff & !bit("SYS_ADMIN"))
    );
    assert_eq!(granted(&["FLY", ""], &["NETRAW", "CHOWN"]), Ok(0xa804_25fa));
}

#[test]
fn inconsistent_mount_options_are_rejected() {
    let check = |mount: Mount| {
        let mut config = security(LinuxContainerSecurityContext::default());
        config.mounts = vec![mount];
        super::check(&config, &Config::default()).is_ok()
    };
    let recursive = Mount {
        recursive_read_only: true,
        readonly: true,
        ..Mount::default()
    };
    assert!(check(recursive.clone()));
    let shared = proto::cri::MountPropagation::PropagationHostToContainer.into();
    assert!(!check(Mount {
        propagation: shared,
        ..recursive.clone()
    }));
    assert!(!check(Mount {
        readonly: false,
        ..recursive
    }));
    let image = Some(proto::cri::ImageSpec::default());
    assert!(!check(Mount {
        image,
        ..Mount::default()
    }));
}

#[test]
fn a_group_needs_a_user() {
    let id = |value| Some(Int64Value { value });
    let mut context = LinuxContainerSecurityContext {
        run_as_group: id(5),
        ..LinuxContainerSecurityContext::default()
    };
    let plan = |context: &LinuxContainerSecurityContext| {
        plan(&security(context.clone()), Config::default()).map(|spec| spec.process.user.name)
    };
    assert_eq!(
        plan(&context).unwrap_err(),
        "user group is specified without user"
    );
    context.run_as_user = id(7);
    assert_eq!(plan(&context).unwrap(), "7:5");
}

#[test]
fn ids_out_of_range_are_refused() {
    let id = |value: Option<i64>| value.map(|value| Int64Value { value });
    let plan = |user, group, supplemental, image_user: &str| {
        let context = LinuxContainerSecurityContext {
            run_as_user: id(user),
            run_as_group: id(group),
            supplemental_groups: vec![supplemental],
            ..LinuxContainerSecurityContext::default()
        };
        let image = Config {
            user: image_user.to_owned(),
            ..Config::default()
        };
        plan(&security(context), image).map(|spec| spec.process.user.name)
    };
    for bad in [-1, 1 << 31, (1 << 32) - 1, 1 << 32] {
        for (result, kind) in [
            (plan(Some(bad), None, 1, ""), "UID"),
            (plan(None, None, 1, &bad.to_string()), "UID"),
            (plan(Some(7), Some(bad), 1, ""), "GID"),
            (plan(Some(7), None, bad, ""), "GID"),
            (plan(Some(7), None, 1, &format!("7:{bad}")), "GID"),
        ] {
            let expected = format!("invalid {kind} {bad}: must be between 0 and 2147483647");
            assert_eq!(result, Err(expected));
        }
        let overridden = plan(Some(7), Some(8), 1, &format!("{bad}:{bad}"));
        assert_eq!(overridden.unwrap(), "7:8");
    }
}
