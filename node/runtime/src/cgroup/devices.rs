//! Device access control: one allow list per container, enforced by the `devices` controller on cgroup v1 and by an
//! eBPF program on cgroup v2.

use std::fs;
use std::io;
use std::path::Path;

use sys::device_filter::{self, Kind, MKNOD, READ, Rule, WRITE};

use crate::spec::{CgroupDir, Device};

const ACCESS: [(char, u8); 3] = [('r', READ), ('w', WRITE), ('m', MKNOD)];

/// Denies all devices except these and the ones every container may use.
///
/// # Errors
///
/// [`io::ErrorKind::Unsupported`] if this host cannot filter devices.
pub(crate) fn allow_only(groups: &[CgroupDir], devices: &[Device]) -> io::Result<()> {
    let rules = rules(devices)?;
    let unsupported = |text: String| io::Error::new(io::ErrorKind::Unsupported, text);
    for group in groups {
        match &group.hierarchy {
            Some(name) if name.split(',').any(|controller| controller == "devices") => {
                return write_v1(&group.directory, &rules);
            }
            Some(_) => {}
            None => {
                use io::ErrorKind::{InvalidInput, PermissionDenied};
                let attached = device_filter::attach(&group.directory, &rules);
                return attached.map_err(|error| match error.kind() {
                    // A user namespace, a seccomp profile, or a kernel without CONFIG_CGROUP_BPF.
                    PermissionDenied | InvalidInput => unsupported(error.to_string()),
                    _ => error,
                });
            }
        }
    }
    let text = "the devices cgroup controller is not mounted";
    Err(unsupported(text.to_owned()))
}

/// The allow list of a container with these devices.
pub(crate) fn rules(devices: &[Device]) -> io::Result<Vec<Rule>> {
    let rule = |kind, major, minor, access| Rule {
        kind,
        major,
        minor,
        access,
    };
    let all = READ | WRITE | MKNOD;
    let mut rules = vec![
        // Any node may be created, as long as it is not opened.
        rule(Kind::Character, None, None, MKNOD),
        rule(Kind::Block, None, None, MKNOD),
        // Pseudo-terminals, /dev/ptmx and /dev/net/tun.
        rule(Kind::Character, Some(136), None, all),
        rule(Kind::Character, Some(5), Some(2), all),
        rule(Kind::Character, Some(10), Some(200), all),
    ];
    for device in devices {
        let kind = match rustix::fs::FileType::from_raw_mode(device.mode) {
            rustix::fs::FileType::BlockDevice => Kind::Block,
            _ => Kind::Character,
        };
        let (major, minor) = (Some(device.major), Some(device.minor));
        rules.push(rule(kind, major, minor, access(device)?));
    }
    Ok(rules)
}

/// A rule's type and access, as cgroup v1 and the OCI runtime specification write them.
pub(crate) fn letters(rule: &Rule) -> (char, String) {
    let kind = match rule.kind {
        Kind::Block => 'b',
        Kind::Character => 'c',
    };
    let granted = ACCESS.iter().filter(|(_, bit)| rule.access & bit != 0);
    (kind, granted.map(|(letter, _)| letter).collect())
}

fn access(device: &Device) -> io::Result<u8> {
    device.access.chars().try_fold(0, |bits, letter| {
        let known = ACCESS.iter().find(|(known, _)| *known == letter);
        known.map(|(_, bit)| bits | bit).ok_or_else(|| {
            let Device { access, path, .. } = device;
            let text = format!("invalid permissions {access:?} for device {path}: use r, w and m");
            io::Error::new(io::ErrorKind::InvalidInput, text)
        })
    })
}

fn write_v1(cgroup: &Path, rules: &[Rule]) -> io::Result<()> {
    fs::write(cgroup.join("devices.deny"), "a")?;
    for rule in rules {
        let (kind, access) = letters(rule);
        let number = |number: Option<u32>| number.map_or("*".to_owned(), |it| it.to_string());
        let (major, minor) = (number(rule.major), number(rule.minor));
        let entry = format!("{kind} {major}:{minor} {access}");
        match fs::write(cgroup.join("devices.allow"), entry) {
            // The parent cgroup denies /dev/net/tun, as inside some containers.
            Err(_) if (rule.major, rule.minor) == (Some(10), Some(200)) => {}
            result => result?,
        }
    }
    Ok(())
}
