//! Translates a [`Spec`] into the `config.json` of the OCI runtime specification. It is pure.

use std::io;
use std::path::PathBuf;

use rustix::fs::FileType;
use serde_json::{Value, json};

use super::{Bundle, gvisor};
use crate::plan::capabilities;
use crate::spec::{Device, Identity, Mount, Process, Propagation, Source, Spec, Variable};

pub(crate) const VERSION: &str = "1.0.2";

/// The root's directory in a bundle.
pub(crate) const ROOT: &str = "rootfs";

/// A mount that is prepared in the bundle, for the runtime to bind.
#[derive(Debug)]
pub(crate) struct Bind {
    pub(crate) source: PathBuf,
    /// Those of `ro`, `nosuid`, `nodev` and `noexec` that it has. A runtime that remounts it would clear the others.
    pub(crate) flags: Vec<&'static str>,
}

/// The configuration of a container. `first` are mounted before the spec's mounts, and `binds` has the source of each
/// of those that is not a new file system.
pub(crate) fn container(
    bundle: &Bundle,
    user: &Identity,
    first: &[(String, Bind)],
    binds: &[Option<Bind>],
) -> io::Result<Value> {
    let Bundle { spec, options, .. } = bundle;
    let first = first
        .iter()
        .map(|(target, source)| bind(target, source, Propagation::Private));
    let mounts = spec
        .mounts
        .iter()
        .zip(binds)
        .map(|(one, source)| mount(one, source.as_ref()));
    let mut namespaces = vec![json!({"type": "mount"})];
    namespaces.extend(bundle.pid_namespace.clone());
    let mut config = json!({
        "ociVersion": VERSION,
        "root": {"path": bundle.directory.join(ROOT), "readonly": spec.read_only},
        "process": process(&spec.process, user, bundle.sandbox.is_some()),
        "mounts": first.chain(mounts).collect::<Vec<_>>(),
        "linux": {
            "cgroupsPath": options.cgroup,
            "maskedPaths": spec.masked_paths,
            "readonlyPaths": spec.read_only_paths,
            "rootfsPropagation": root_propagation(spec),
        },
    });
    for hook in &spec.hooks {
        let args = if hook.args.is_empty() {
            std::slice::from_ref(&hook.path)
        } else {
            hook.args.as_slice()
        };
        let entry = json!({"path": hook.path, "args": args, "env": hook.env, "timeout": hook.timeout_seconds()});
        match &mut config["hooks"][&hook.hook_name] {
            Value::Array(entries) => entries.push(entry),
            missing => *missing = json!([entry]),
        }
    }
    if let Some(profile) = &options.seccomp {
        config["linux"]["seccomp"] = profile.clone();
    }
    if let Some(sandbox) = &bundle.sandbox {
        config["annotations"] = gvisor::annotations("container", sandbox);
    } else {
        // The network, IPC and UTS namespaces are inherited from the shim.
        namespaces.extend(spec.group_namespace.then(|| json!({"type": "cgroup"})));
        config["linux"]["devices"] = spec.devices.iter().map(device).collect();
        config["linux"]["resources"] = json!({"devices": device_rules(spec, options.privileged)?});
    }
    config["linux"]["namespaces"] = namespaces.into();
    Ok(config)
}

/// The first process of a container, or an exec process.
pub(crate) fn process(process: &Process, user: &Identity, is_gvisor: bool) -> Value {
    let mut environment = process.environment.clone();
    if !environment.iter().any(|entry| entry.name() == "HOME") {
        environment.push(Variable::Text(format!("HOME={}", user.home)));
    }
    let known = if is_gvisor {
        gvisor::CAPABILITIES
    } else {
        u64::MAX
    };
    let bounding = capabilities::names(process.capabilities.granted & known);
    let ambient = capabilities::names(process.capabilities.ambient & known);
    // Linux clears the capabilities of other users than root at `exec`. gVisor starts the program with them.
    let held = if is_gvisor && user.uid != 0 {
        &ambient
    } else {
        &bounding
    };
    let mut value = json!({
        "terminal": process.terminal,
        "user": {"uid": user.uid, "gid": user.gid, "additionalGids": user.groups},
        "args": process.arguments,
        "env": environment,
        "cwd": std::path::Path::new("/").join(&process.directory),
        "capabilities": {
            "bounding": bounding,
            "effective": held,
            "permitted": held,
            "inheritable": ambient,
            "ambient": ambient,
        },
        "noNewPrivileges": process.no_new_privileges,
        "oomScoreAdj": process.oom_score_adj,
    });
    if let Some(profile) = &process.apparmor {
        value["apparmorProfile"] = profile.as_str().into();
    }
    value
}

fn mount(mount: &Mount, source: Option<&Bind>) -> Value {
    let (kind, data, exec, devices) = match (&mount.source, source) {
        (Source::Host { propagation, .. }, Some(source)) => {
            return bind(&mount.target, source, *propagation);
        }
        (_, Some(source)) => return bind(&mount.target, source, Propagation::Private),
        (
            Source::New {
                kind,
                options,
                exec,
                devices,
            },
            None,
        ) => (kind.as_str(), options.as_str(), *exec, *devices),
        (_, None) => ("cgroup", "", false, false),
    };
    let flags = [
        ("nosuid", true),
        ("noexec", !exec),
        ("nodev", !devices),
        ("ro", mount.read_only),
    ];
    let flags = flags
        .into_iter()
        .filter_map(|(flag, is_set)| is_set.then_some(flag));
    let options: Vec<_> = flags.chain(data.split_terminator(',')).collect();
    json!({"destination": mount.target, "type": kind, "source": kind, "options": options})
}

fn bind(target: &str, bind: &Bind, propagation: Propagation) -> Value {
    let propagation = match propagation {
        Propagation::Private => "rprivate",
        Propagation::HostToContainer => "rslave",
        Propagation::Bidirectional => "rshared",
    };
    let options = [&["rbind", propagation], &bind.flags[..]].concat();
    json!({"destination": target, "type": "bind", "source": bind.source, "options": options})
}

fn root_propagation(spec: &Spec) -> &'static str {
    let is_shared = |mount: &Mount| {
        matches!(
            mount.source,
            Source::Host {
                propagation: Propagation::Bidirectional,
                ..
            }
        )
    };
    match spec.mounts.iter().any(is_shared) {
        true => "rshared",
        false => "rslave",
    }
}

fn device(device: &Device) -> Value {
    let is_block = FileType::from_raw_mode(device.mode) == FileType::BlockDevice;
    json!({
        "path": device.path,
        "type": if is_block { "b" } else { "c" },
        "major": device.major,
        "minor": device.minor,
        "fileMode": device.mode & 0o777,
        "uid": device.uid,
        "gid": device.gid,
    })
}

/// The runtime replaces the cgroup's device filter, so it needs the same rules.
fn device_rules(spec: &Spec, privileged: bool) -> io::Result<Vec<Value>> {
    let mut rules = vec![json!({"allow": privileged, "access": "rwm"})];
    if privileged {
        return Ok(rules);
    }
    for rule in crate::cgroup::devices::rules(&spec.devices)? {
        let (kind, access) = crate::cgroup::devices::letters(&rule);
        let mut entry = json!({"allow": true, "type": kind, "access": access});
        for (key, number) in [("major", rule.major), ("minor", rule.minor)] {
            if let Some(number) = number {
                entry[key] = number.into();
            }
        }
        rules.push(entry);
    }
    Ok(rules)
}
