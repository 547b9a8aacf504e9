//! The patches in a cluster file. A JSON patch that adds values is read as the merge patch that does the same.

use crate::state::document::item::{Content, Item};
use crate::state::document::problem::Result;
use crate::state::document::yaml::{self, DEPTH_MAX};

const KINDS: &str = "ClusterConfiguration InitConfiguration JoinConfiguration KubeletConfiguration KubeProxyConfiguration";

/// A change to one of the documents that configure kubeadm.
pub(super) struct Patch {
    pub(super) kind: &'static str,
    pub(super) root: Item,
    /// Whether its list adds to the earlier one.
    pub(super) appends: bool,
}

/// The patches for kubeadm of the cluster or of a node, in the order in which they apply.
pub(super) fn for_kubeadm(owner: &Item) -> Result<Vec<Patch>> {
    let mut patches = Vec::new();
    for source in owner.list_at("kubeadmConfigPatches")? {
        for root in yaml::documents(as_text(source)?)? {
            let kind = root.require("kind")?.one_of(KINDS)?;
            patches.push(Patch {
                kind,
                root,
                appends: false,
            });
        }
    }
    for target in owner.list_at("kubeadmConfigPatchesJSON6902")? {
        target.check_fields("group version kind name namespace patch")?;
        let kind = target.require("kind")?.one_of(KINDS)?;
        patches.extend(operations(kind, target.require("patch")?)?);
    }
    Ok(patches)
}

/// Reads the text of a JSON patch.
pub(super) fn operations(kind: &'static str, source: &Item) -> Result<Vec<Patch>> {
    let mut patches = Vec::new();
    for document in yaml::documents(as_text(source)?)? {
        for operation in document.list()? {
            patches.push(as_merge_patch(kind, operation)?);
        }
    }
    Ok(patches)
}

pub(super) fn as_text(source: &Item) -> Result<&Item> {
    if source.text().is_err() {
        return Err(source.mistake("a patch is a text: put `|` before its lines"));
    }
    Ok(source)
}

fn as_merge_patch(kind: &'static str, operation: &Item) -> Result<Patch> {
    let verb = operation.require("op")?.one_of("add replace remove")?;
    operation.check_fields("op path value")?;
    let path = operation.require("path")?;
    let steps: Vec<&str> = path.text()?.split('/').skip(1).collect();
    if !path.text()?.starts_with('/') || steps.len() > DEPTH_MAX {
        return Err(path.mistake("expected a path such as /apiServer/certSANs/-"));
    }
    let mut content = operation
        .get("value")
        .map_or(Content::Null, |it| it.content.clone());
    let mut appends = false;
    for (position, step) in steps.iter().rev().enumerate() {
        let key = step.replace("~1", "/").replace("~0", "~");
        content = if key != "-" && key.parse::<usize>().is_err() {
            Content::Map(vec![Item::new(&key, path.line, content)])
        } else if position == 0 && verb == "add" {
            appends = true;
            Content::List(vec![Item::new("value", path.line, content)])
        } else {
            return Err(path.mistake("an item of a list can only be added: replace the whole list"));
        };
    }
    let root = Item::new("patch", path.line, content);
    Ok(Patch {
        kind,
        root,
        appends,
    })
}
