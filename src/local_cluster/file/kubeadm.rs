//! Turns the patches for kubeadm's own documents into flags.

use std::path::Path;

use super::flags::{Flags, Role};
use super::patch::Patch;
use super::warnings::Warnings;
use super::{components, registration};
use crate::state::document::item::{Content, Item, is_among};
use crate::state::document::problem::Result;

const NO_KUBEADM: &str = "Pintle runs no kubeadm, and has no such setting";
/// Flags whose values add to those of the file's own fields.
const ADDITIVE: &str = "feature-gates runtime-config node-labels register-with-taints";

/// Applies patches to the flags of one node.
pub(super) struct Translator<'a> {
    pub(super) flags: &'a mut Flags,
    pub(super) warnings: &'a mut Warnings,
    /// The node's taints, once a patch has replaced the default ones.
    pub(super) taints: Option<Flags>,
}

impl Translator<'_> {
    pub(super) fn apply(&mut self, patch: &Patch) -> Result<()> {
        for field in patch.root.entries()? {
            match (patch.kind, field.key.as_str()) {
                (_, "apiVersion" | "kind" | "metadata") => {}
                ("KubeletConfiguration", _) => {
                    components::kubelet(field, self.flags, self.warnings)?
                }
                ("KubeProxyConfiguration", _) => {
                    components::proxy(field, self.flags, self.warnings)?
                }
                ("ClusterConfiguration", _) => self.cluster(field)?,
                ("InitConfiguration", "skipPhases") => self.skip_phases(field)?,
                (_, "patches") if field.get("directory").is_some() => {
                    return Err(field.mistake(
                        "these files are not read, and may hold protections: put their settings into \
                         kubeadmConfigPatches",
                    ));
                }
                (_, "nodeRegistration") => self.registration(field, patch.appends)?,
                _ => self.warnings.ignore(field, NO_KUBEADM)?,
            }
        }
        Ok(())
    }

    fn cluster(&mut self, section: &Item) -> Result<()> {
        match section.key.as_str() {
            "apiServer" => self.component(Role::ApiServer, section),
            "controllerManager" => self.component(Role::Controllers, section),
            "scheduler" => self.component(Role::Scheduler, section),
            "etcd" | "networking" | "dns" | "proxy" => {
                let mut fields = section.entries()?.iter();
                fields.try_for_each(|field| self.cluster_field(&section.key, field))
            }
            _ => self.warnings.ignore(section, NO_KUBEADM),
        }
    }

    fn cluster_field(&mut self, section: &str, field: &Item) -> Result<()> {
        match (section, field.key.as_str()) {
            ("etcd", "local") => self.component(Role::Store, field)?,
            ("etcd", "external") => {
                return Err(
                    field.mistake("a local cluster keeps its data in its own store: remove this")
                );
            }
            ("networking", "podSubnet") => {
                self.flags
                    .set(Role::Pintle, "cluster-cidr", field.text()?, field)
            }
            ("networking", "serviceSubnet") => {
                self.flags
                    .set(Role::Pintle, "service-cidr", field.text()?, field)
            }
            ("networking", "dnsDomain") => components::domain(field, self.warnings)?,
            ("dns" | "proxy", "disabled") if !field.boolean()? => {}
            ("dns", "disabled") => self.disable("dns", field),
            ("proxy", "disabled") => self.disable("kube-proxy", field),
            _ => self.warnings.ignore(field, NO_KUBEADM)?,
        }
        Ok(())
    }

    fn component(&mut self, role: Role, section: &Item) -> Result<()> {
        for field in section.entries()? {
            match field.key.as_str() {
                "extraArgs" => self.extra_args(role, field)?,
                "certSANs" if role == Role::ApiServer => {
                    for name in field.list()? {
                        self.flags.add(Role::Pintle, "tls-san", name.text()?, name);
                    }
                }
                "extraVolumes" => {}
                _ => self.warnings.ignore(field, NO_KUBEADM)?,
            }
        }
        // A role runs in no container, so it reads a volume's files where the node has them.
        for volume in section.list_at("extraVolumes")? {
            let inside = Path::new(volume.require("mountPath")?.text()?);
            let outside = Path::new(volume.require("hostPath")?.text()?);
            for flag in self.flags.0.iter_mut().filter(|it| it.role == role) {
                flag.move_path(inside, outside);
            }
        }
        Ok(())
    }

    /// Reads a mapping, as in kubeadm's v1beta3, or a list of names and values, as in v1beta4.
    fn extra_args(&mut self, role: Role, field: &Item) -> Result<()> {
        let arguments: Vec<Item> = match &field.content {
            Content::List(items) => items.iter().map(named_value).collect::<Result<_>>()?,
            _ => field.entries()?.to_vec(),
        };
        for argument in arguments.iter().filter(|it| !is_among(&it.key, ADDITIVE)) {
            self.flags.remove(role, &argument.key);
        }
        for argument in arguments.iter().filter(|it| !it.is_null()) {
            let value = argument.text()?;
            match (role, argument.key.as_str()) {
                (Role::Controllers, "node-cidr-mask-size" | "node-cidr-mask-size-ipv4") => {
                    self.flags
                        .set(Role::Pintle, "node-cidr-mask-size", value, argument);
                }
                (Role::Controllers, name @ "node-cidr-mask-size-ipv6") => {
                    self.flags.set(Role::Pintle, name, value, argument)
                }
                (Role::Kubelet, "cluster-domain") => components::domain(argument, self.warnings)?,
                (_, name) if is_among(name, ADDITIVE) => {
                    for part in value.split(',').map(str::trim).filter(|it| !it.is_empty()) {
                        self.flags.add(role, name, part, argument);
                    }
                }
                (_, name) => self.flags.add(role, name, value, argument),
            }
        }
        Ok(())
    }

    fn registration(&mut self, section: &Item, appends: bool) -> Result<()> {
        for field in section.entries()? {
            match field.key.as_str() {
                "kubeletExtraArgs" => self.extra_args(Role::Kubelet, field)?,
                "taints" if field.is_null() => self.taints = None,
                "taints" => {
                    let earlier = self.taints.take().filter(|_| appends);
                    registration::add_taints(
                        field,
                        self.taints.insert(earlier.unwrap_or_default()),
                    )?;
                }
                "name" => self
                    .warnings
                    .ignore(field, "the nodes are named server-1, node-1 and so on")?,
                _ => self.warnings.ignore(field, NO_KUBEADM)?,
            }
        }
        Ok(())
    }

    fn skip_phases(&mut self, field: &Item) -> Result<()> {
        for phase in field.list()? {
            match phase.text()? {
                "addon/kube-proxy" => self.disable("kube-proxy", phase),
                "addon/coredns" => self.disable("dns", phase),
                "addon" => self.disable("dns,kube-proxy", phase),
                _ => self.warnings.ignore(phase, NO_KUBEADM)?,
            }
        }
        Ok(())
    }

    fn disable(&mut self, addon: &str, source: &Item) {
        self.flags.add(Role::Pintle, "disable", addon, source);
    }
}

fn named_value(item: &Item) -> Result<Item> {
    item.check_fields("name value")?;
    let value = item.get("value").map_or(Ok(""), Item::text)?;
    Ok(Item::new(
        item.require("name")?.text()?,
        item.line,
        Content::Text(value.to_owned()),
    ))
}
