//! The nodes of a cluster file, and which patches apply to each.
//!
//! As under kubeadm, the first server is initialized and the others join it. So its `InitConfiguration` is its own,
//! while its other patches configure the whole cluster.

use super::check::Check;
use super::flags::{Flags, Role};
use super::kubeadm::Translator;
use super::patch::{self, Patch};
use super::warnings::Warnings;
use super::{registration, resources};
use crate::local_cluster::plan::{MAX_WORKERS, Plan, PlannedNode};
use crate::local_cluster::state::{MAX_SERVERS, Mount};
use crate::state::document::item::{Content, Item};
use crate::state::document::problem::Result;

const FIELDS: &str = "role image labels taints cpus memory extraMounts extraPortMappings kubeadmConfigPatches \
     kubeadmConfigPatchesJSON6902";
const INIT: &str = "InitConfiguration";
const JOIN: &str = "JoinConfiguration";
const CLUSTER: &str = "ClusterConfiguration";
const SERVER_TAINT: &str = "node-role.kubernetes.io/control-plane:NoSchedule";

/// Adds the nodes to the plan, servers first. `base` has the flags from the rest of the file.
pub(super) fn read(
    root: &Item,
    base: &Flags,
    plan: &mut Plan,
    warnings: &mut Warnings,
) -> Result<()> {
    let plain = Item::new("nodes", root.line, Content::Null);
    let mut servers = with_role(root, "control-plane", MAX_SERVERS)?;
    let workers = with_role(root, "worker", MAX_WORKERS)?;
    if servers.is_empty() {
        if !workers.is_empty() {
            return Err(root
                .require("nodes")?
                .mistake("one node must have the role control-plane"));
        }
        servers.push(&plain);
    }
    let mut shared = patch::for_kubeadm(root)?;
    shared.extend(own_patches(servers[0], &[JOIN], &[], warnings)?);
    let mut reader = Reader {
        root,
        base,
        shared,
        node_count: servers.len() + workers.len(),
        has_workers: !workers.is_empty(),
        plan,
        warnings,
    };
    for (number, server) in (1..).zip(servers) {
        reader.add(server, &format!("server-{number}"), true)?;
    }
    for (number, worker) in (1..).zip(workers) {
        reader.add(worker, &format!("node-{number}"), false)?;
    }
    let mounts = reader.plan.nodes[0].mounts.clone();
    let of_later_nodes = reader.flags(&plain, false, &mounts)?;
    plan.node_arguments = of_later_nodes.arguments(Role::is_of_node);
    Ok(())
}

fn with_role<'a>(root: &'a Item, wanted: &str, count_max: u8) -> Result<Vec<&'a Item>> {
    let mut nodes = Vec::new();
    for node in root.list_at("nodes")? {
        node.check_fields(FIELDS)?;
        let role = node.read("role", |it| it.one_of("control-plane worker"))?;
        if role.unwrap_or("control-plane") == wanted {
            nodes.push(node);
        }
        if nodes.len() > usize::from(count_max) {
            return Err(node.mistake(format_args!(
                "at most {count_max} can have the role {wanted}"
            )));
        }
    }
    Ok(nodes)
}

/// A node's patches, without the kinds that kubeadm would not read on it.
fn own_patches(
    node: &Item,
    unread: &[&str],
    shared: &[Patch],
    warnings: &mut Warnings,
) -> Result<Vec<Patch>> {
    let mut patches = patch::for_kubeadm(node)?;
    for patch in patches.extract_if(.., |it| unread.contains(&it.kind)) {
        let readers = if patch.kind == JOIN {
            "the other nodes"
        } else {
            "the first control-plane node"
        };
        let message = format!(
            "{} has no effect here: as in kind, it is for {readers}",
            patch.kind
        );
        // Projects repeat the first server's patch on the others, which loses no guard.
        if shared.iter().any(|it| it.root.has_same_value(&patch.root)) {
            warnings.remark(&patch.root, message);
        } else {
            warnings.add(&patch.root, message)?;
        }
    }
    Ok(patches)
}

struct Reader<'a> {
    root: &'a Item,
    base: &'a Flags,
    /// The patches of the cluster, and then those of the first server.
    shared: Vec<Patch>,
    node_count: usize,
    has_workers: bool,
    plan: &'a mut Plan,
    warnings: &'a mut Warnings,
}

impl Reader<'_> {
    fn add(&mut self, node: &Item, name: &str, is_server: bool) -> Result<()> {
        if let Some(image) = node.get("image") {
            let reason = format!(
                "the nodes run this program, which is Kubernetes {}",
                api::version::GIT_VERSION
            );
            self.warnings.ignore(image, reason)?;
        }
        let size = resources::size(node)?.or(self.plan.size);
        if let Some(memory) = node.get("memory").or(self.root.get("memory")) {
            size.check(is_server)
                .map_err(|error| memory.mistake(error))?;
        }
        resources::add_ports(node, Some(name), &mut self.plan.published, self.warnings)?;
        let mounts = resources::mounts(node, &self.plan.mounts, self.warnings)?;
        let flags = self.flags(node, is_server, &mounts)?;
        if self.plan.nodes.is_empty() {
            self.plan.arguments = flags.arguments(|role| !role.is_of_node());
        }
        let arguments = flags.arguments(Role::is_of_node);
        self.plan.nodes.push(PlannedNode {
            is_server,
            size,
            mounts,
            arguments,
        });
        Ok(())
    }

    /// The checked flags of the next node.
    fn flags(&mut self, node: &Item, is_server: bool, mounts: &[Mount]) -> Result<Flags> {
        let mut flags = self.base.clone();
        registration::add_labels(node.entries_at("labels")?, &mut flags)?;
        let mut taints = self.apply_patches(node, &mut flags)?;
        if let Some(field) = node.get("taints") {
            registration::add_taints(field, taints.get_or_insert_default())?;
        }
        match taints {
            Some(taints) => flags.0.extend(taints.0),
            None if is_server && self.has_workers => {
                flags.add(Role::Kubelet, registration::TAINTS, SERVER_TAINT, node)
            }
            None => {}
        }
        registration::settle(&mut flags, self.warnings)?;
        let check = Check {
            ip_family: self.plan.ip_family,
            node_count: self.node_count,
            is_server,
            mounts: &[&self.plan.mounts[..], mounts].concat(),
        };
        check.run(flags, self.warnings)
    }

    /// Returns the taints, if a patch sets them.
    fn apply_patches(&mut self, node: &Item, flags: &mut Flags) -> Result<Option<Flags>> {
        let is_first = self.plan.nodes.is_empty();
        let own = if is_first {
            Vec::new()
        } else {
            own_patches(node, &[INIT, CLUSTER], &self.shared, self.warnings)?
        };
        let unread = if is_first { JOIN } else { INIT };
        let mut patches: Vec<&Patch> = self.shared.iter().chain(&own).collect();
        patches.retain(|it| it.kind != unread);
        // The kubelet's flags win over its configuration.
        patches.sort_by_key(|it| matches!(it.kind, INIT | JOIN));
        let mut translator = Translator {
            flags,
            warnings: self.warnings,
            taints: None,
        };
        for patch in patches {
            translator.apply(patch)?;
        }
        Ok(translator.taints)
    }
}
