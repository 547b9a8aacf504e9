//! The seccomp filter that keeps files in their XFS project, and so in its quota.
//!
//! The kernel lets a file's owner change its project, and stop a directory from passing its project on.

use super::{Architecture, Condition, Error, Profile, Program, Rule, compile};

const FS_IOC_FSSETXATTR: u64 = 0x401c_5820;
const FS_IOC_SETFLAGS: u64 = 0x4008_6602;
const FS_IOC32_SETFLAGS: u64 = 0x4004_6602;

/// A filter that denies changes of file attributes, and leaves all other calls to the container's profile.
pub(crate) fn filter() -> Result<Program, Error> {
    // The kernel ignores the upper half of the request, so the filter must too.
    let requests =
        [FS_IOC_FSSETXATTR, FS_IOC_SETFLAGS, FS_IOC32_SETFLAGS].map(|request| Condition {
            index: 1,
            value: u32::MAX.into(),
            value_two: request,
            op: "SCMP_CMP_MASKED_EQ".to_owned(),
        });
    let deny = |name: &str, args| Rule {
        names: vec![name.to_owned()],
        action: "SCMP_ACT_ERRNO".to_owned(),
        errno_ret: None,
        args,
    };
    let abis = Architecture::of_host()?;
    let profile = Profile {
        default_action: "SCMP_ACT_ALLOW".to_owned(),
        default_errno_ret: None,
        architectures: Some(abis.map(|abi| abi.name().to_owned()).into()),
        syscalls: vec![
            deny("ioctl", Some(requests.to_vec())),
            deny("file_setattr", None),
        ],
    };
    compile(&profile, abis)
}
