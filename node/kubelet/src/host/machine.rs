//! Machine info: the node's capacity, allocatable resources, addresses and system info.
//!
//! Source of the rules: Kubernetes, `pkg/kubelet/nodestatus` and `pkg/kubelet/cm`.

use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, UdpSocket};
use std::path::Path;

use api::quantity::{Format, Quantity as Amount};
use k8s_openapi::api::core::v1::NodeSystemInfo;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use procfs::{Current as _, Meminfo};

use crate::base::config::Config;
use crate::base::resources::{self, List};
use crate::base::thresholds::Signal;

/// The node's resources and system info.
#[derive(Clone, Debug)]
pub(crate) struct Machine {
    /// The node's total resources.
    pub capacity: List,
    /// The resources available to pods.
    pub allocatable: List,
    /// Memory in bytes.
    pub memory: i64,
    /// Its addresses, the preferred one first.
    pub ips: Vec<String>,
    /// The Node's `status.nodeInfo`.
    pub info: NodeSystemInfo,
}

impl Machine {
    /// Detects this machine's resources, or the node's part of them. `runtime` is the container runtime's name and version.
    pub(crate) fn detect(config: &Config, runtime: &str) -> Self {
        let limits = config.tuning.capacity;
        let memory = limits.memory.unwrap_or_else(memory);
        let cpus = match limits.millicores {
            Some(millicores) => Amount::milli(millicores, Format::DecimalSi).to_string(),
            None => std::thread::available_parallelism()
                .map_or(1, usize::from)
                .to_string(),
        };
        let mut capacity = BTreeMap::from([
            ("cpu".to_owned(), Quantity(cpus)),
            ("memory".to_owned(), kibibytes(memory)),
            ("pods".to_owned(), Quantity(config.max_pods.to_string())),
        ]);
        if let Some(disk) = disk(&config.root_dir) {
            capacity.insert("ephemeral-storage".to_owned(), kibibytes(disk));
        }
        capacity.extend(huge_pages());
        let allocatable = allocatable(&capacity, config);
        let resolve = |ip: &IpAddr| {
            if ip.is_unspecified() {
                address(ip.is_ipv6())
            } else {
                *ip
            }
        };
        let mut ips: Vec<String> = config
            .node_ips
            .iter()
            .map(|ip| resolve(ip).to_string())
            .collect();
        ips.dedup();
        if ips.is_empty() {
            ips.push(address(false).to_string());
        }
        Self {
            capacity,
            allocatable,
            memory,
            ips,
            info: info(runtime),
        }
    }
}

/// The capacity minus the reservations and the hard eviction thresholds.
fn allocatable(capacity: &List, config: &Config) -> List {
    let reserved = &config.reserved;
    let threshold = |signal: Signal, total: i64| {
        let hard = config.tuning.eviction.hard.get(&signal);
        hard.map_or(0, |it| it.of(total).value().min(total))
    };
    let subtract_reserved = |(name, all): (&String, &Quantity)| {
        let Ok(mut amount) = Amount::parse(&all.0) else {
            return (name.clone(), all.clone());
        };
        let total = amount.value();
        let own = reserved.get(name).and_then(|text| Amount::parse(text).ok());
        if let Some(own) = &own {
            amount.sub(own);
        }
        match name.as_str() {
            "memory" => {
                // Huge pages are part of the memory, and resources of their own.
                let huge = capacity
                    .keys()
                    .filter(|name| name.starts_with("hugepages-"));
                let huge = huge.filter_map(|name| resources::whole(Some(capacity), name));
                let withheld = threshold(Signal::Memory, total) + huge.sum::<i64>();
                amount.sub(&Amount::new(withheld, Format::BinarySi));
            }
            "ephemeral-storage" => {
                let withheld = threshold(Signal::NodeBytes, total);
                amount.sub(&Amount::new(withheld, Format::BinarySi));
            }
            _ => {}
        }
        if amount.sign().is_lt() {
            amount = Amount::new(0, Format::DecimalSi);
        }
        (name.clone(), Quantity(amount.to_string()))
    };
    capacity.iter().map(subtract_reserved).collect()
}

fn kibibytes(bytes: i64) -> Quantity {
    Quantity(format!("{}Ki", bytes / 1024))
}

pub(crate) fn memory() -> i64 {
    Meminfo::current().map_or(0, |sizes| sizes.mem_total.cast_signed())
}

fn disk(path: &Path) -> Option<i64> {
    let stat = rustix::fs::statvfs(path).ok()?;
    i64::try_from(stat.f_blocks.saturating_mul(stat.f_frsize)).ok()
}

fn huge_pages() -> List {
    let directory = fs::read_dir("/sys/kernel/mm/hugepages")
        .into_iter()
        .flatten();
    let sizes = directory.flatten().filter_map(|entry| {
        let name = entry.file_name().into_string().ok()?;
        let size: i64 = name
            .strip_prefix("hugepages-")?
            .strip_suffix("kB")?
            .parse()
            .ok()?;
        let count: i64 = read(entry.path().join("nr_hugepages"))
            .trim()
            .parse()
            .ok()?;
        let page_size = Amount::new(size * 1024, Format::BinarySi).to_string();
        let all = Amount::new(size * 1024 * count, Format::BinarySi).to_string();
        Some((format!("hugepages-{page_size}"), Quantity(all)))
    });
    sizes.collect()
}

/// The source address of the default route of the preferred family, or else of the other. No packet is sent.
fn address(prefers_ipv6: bool) -> IpAddr {
    let mut routes = [("0.0.0.0:0", "192.0.2.1:9"), ("[::]:0", "[2001:db8::1]:9")];
    if prefers_ipv6 {
        routes.reverse();
    }
    let found = routes.into_iter().find_map(|(local, remote)| {
        let socket = UdpSocket::bind(local).ok()?;
        socket.connect(remote).ok()?;
        match socket.local_addr().ok()?.ip() {
            IpAddr::V6(ip) if ip.is_unicast_link_local() || ip.is_loopback() => None,
            ip => Some(ip),
        }
    });
    found.unwrap_or(IpAddr::from([127, 0, 0, 1]))
}

fn info(runtime: &str) -> NodeSystemInfo {
    let line = |path: &str| read(path).trim().to_owned();
    let system = read("/etc/os-release");
    let name = system
        .lines()
        .find_map(|line| line.strip_prefix("PRETTY_NAME="));
    let first = |paths: &[&str]| {
        let mut texts = paths.iter().map(|path| line(path));
        texts.find(|text| !text.is_empty()).unwrap_or_default()
    };
    let boot = line("/proc/sys/kernel/random/boot_id");
    let machine = first(&["/etc/machine-id", "/var/lib/dbus/machine-id"]);
    NodeSystemInfo {
        architecture: gocompat::runtime::arch().to_owned(),
        system_uuid: first(&[
            "/sys/class/dmi/id/product_uuid",
            "/proc/device-tree/vm,uuid",
            "/etc/machine-id",
        ]),
        machine_id: machine,
        boot_id: boot,
        container_runtime_version: runtime.to_owned(),
        kernel_version: rustix::system::uname()
            .release()
            .to_string_lossy()
            .into_owned(),
        kubelet_version: api::version::GIT_VERSION.to_owned(),
        // Deprecated: Kubernetes leaves it empty too.
        kube_proxy_version: String::new(),
        operating_system: "linux".to_owned(),
        os_image: name.unwrap_or("Linux").trim_matches('"').to_owned(),
        ..NodeSystemInfo::default()
    }
}

fn read(path: impl AsRef<Path>) -> String {
    fs::read_to_string(path).unwrap_or_default()
}
