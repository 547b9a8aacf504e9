//! The container resource settings that depend on the host: swap, OOM groups and huge pages.

#[cfg(test)]
mod tests;

use std::fs;
use std::path::Path;

use api::quantity::Quantity;
use k8s_openapi::api::core::v1::{Container, Pod};
use proto::cri::{HugepageLimit, LinuxContainerResources};

use super::{MOUNT, UNIFIED};
use crate::base::pod::PodExt;
use crate::base::resources::{self, List};

/// The limits that the host's cgroups support. A runtime fails on a setting whose file does not exist.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Host {
    /// Whether it has the memory controller of cgroup v2.
    has_unified_memory: bool,
    accounts_swap: bool,
}

impl Host {
    pub(crate) fn detect() -> Self {
        let (root, is_unified) = (Path::new(MOUNT), Path::new(UNIFIED).exists());
        let accounts_swap = if is_unified {
            // The root cgroup has no limits, unless it is that of a cgroup namespace.
            let children = fs::read_dir(root).into_iter().flatten().flatten();
            let mut cgroups = children.map(|it| it.path()).chain([root.to_owned()]);
            cgroups.any(|cgroup| cgroup.join("memory.swap.max").exists())
        } else {
            root.join("memory/memory.memsw.limit_in_bytes").exists()
        };
        Self {
            has_unified_memory: is_unified && super::has_controller("memory"),
            accounts_swap,
        }
    }

    /// Denies a container swap, has the kernel kill all its processes at once when it is out of memory, and limits
    /// the huge pages that the node has in its `capacity`.
    pub(crate) fn confine(
        self,
        resources: &mut LinuxContainerResources,
        pod: &Pod,
        container: &Container,
        capacity: &List,
    ) {
        if self.accounts_swap {
            // This is the limit on memory and swap together.
            resources.memory_swap_limit_in_bytes = resources.memory_limit_in_bytes;
        }
        if self.has_unified_memory {
            let files = &mut resources.unified;
            files.insert("memory.oom.group".to_owned(), "1".to_owned());
            if self.accounts_swap {
                files.insert("memory.swap.max".to_owned(), "0".to_owned());
            }
        }
        let limits = [&container.resources, &pod.spec().resources];
        let limits = limits.map(|it| it.as_ref().and_then(|it| it.limits.as_ref()));
        let present = capacity.keys();
        let present = present.filter(|name| resources::whole(Some(capacity), name).is_some());
        let limit = |name: &String| {
            let bytes = limits.iter().find_map(|it| resources::whole(*it, name));
            Some(HugepageLimit {
                page_size: page_size(name)?,
                limit: bytes.unwrap_or(0).unsigned_abs(),
            })
        };
        resources.hugepage_limits = present.filter_map(limit).collect();
    }
}

/// The page size of a resource such as `hugepages-2Mi` as the hugetlb controller names it: `2MB`.
fn page_size(resource: &str) -> Option<String> {
    let size = Quantity::parse(resource.strip_prefix("hugepages-")?);
    let bytes = size.ok()?.value();
    let mut units = [(30, "GB"), (20, "MB"), (10, "KB")].into_iter();
    let (shift, unit) = units.find(|(shift, _)| bytes >> shift > 0)?;
    Some(format!("{}{unit}", bytes >> shift))
}
