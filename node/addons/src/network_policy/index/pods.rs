//! The pods of one namespace, by name, node and label. Replicas share a template, so a selector is matched once for all.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;
use std::net::IpAddr;
use std::sync::Arc;

use super::anchors::{self, Anchor};
use crate::network_policy::model::{Labels, NamedPort, PodInfo, Selector, selects};

#[derive(Default)]
pub(super) struct Pods {
    pub(super) by_name: HashMap<Arc<str>, Pod>,
    by_node: HashMap<Arc<str>, HashSet<Arc<str>>>,
    by_template: HashMap<Arc<Template>, HashSet<Arc<str>>>,
    templates: HashMap<Anchor, HashSet<Arc<Template>>>,
}

/// A pod that is bound to a node.
#[derive(Clone, PartialEq)]
pub(super) struct Pod {
    pub(super) uid: Box<str>,
    pub(super) node: Arc<str>,
    pub(super) template: Arc<Template>,
    pub(super) ips: Box<[IpAddr]>,
}

#[derive(PartialEq, Eq, Hash)]
pub(super) struct Template {
    pub(super) labels: Labels,
    pub(super) ports: Vec<NamedPort>,
}

impl Pod {
    /// Whether a node needs the same policies and groups for both.
    pub(super) fn is_placed_like(&self, other: &Self) -> bool {
        self.uid == other.uid && self.node == other.node && self.template == other.template
    }
}

impl Pods {
    /// Adds a pod whose name is not in use.
    pub(super) fn insert(&mut self, name: &str, info: PodInfo) -> Pod {
        let name = Arc::<str>::from(name);
        let entry = self.by_template.entry(Arc::new(Template {
            labels: info.labels,
            ports: info.ports,
        }));
        let template = entry.key().clone();
        let replicas = entry.or_default();
        if replicas.is_empty() {
            for anchor in anchors::of_labels(&template.labels) {
                self.templates
                    .entry(anchor)
                    .or_default()
                    .insert(template.clone());
            }
        }
        replicas.insert(name.clone());
        let on_node = self.by_node.entry(info.node.into());
        let node = on_node.key().clone();
        on_node.or_default().insert(name.clone());
        let pod = Pod {
            uid: info.uid.into(),
            node,
            template,
            ips: info.ips.into(),
        };
        self.by_name.insert(name, pod.clone());
        pod
    }

    pub(super) fn remove(&mut self, name: &str) -> Option<Pod> {
        let (name, pod) = self.by_name.remove_entry(name)?;
        unlink(&mut self.by_node, &pod.node, &name);
        unlink(&mut self.by_template, &pod.template, &name);
        if !self.by_template.contains_key(&pod.template) {
            for anchor in anchors::of_labels(&pod.template.labels) {
                unlink(&mut self.templates, &anchor, &pod.template);
            }
        }
        Some(pod)
    }

    /// The pods of a node, with their names.
    pub(super) fn on_node(&self, node: &str) -> impl Iterator<Item = (&Arc<str>, &Pod)> {
        let names = self.by_node.get(node).into_iter().flatten();
        names.map(|name| (name, &self.by_name[name]))
    }

    pub(super) fn selected(&self, selector: &Selector) -> impl Iterator<Item = &Pod> {
        self.candidates(selector)
            .flatten()
            .filter(|it| selects(selector, &it.labels))
            .flat_map(|it| &self.by_template[it])
            .map(|name| &self.by_name[name])
    }

    /// The number of label sets that [`Self::selected`] tries.
    pub(super) fn candidate_count(&self, selector: &Selector) -> usize {
        self.candidates(selector).map(HashSet::len).sum()
    }

    /// The sets are disjoint, since their anchors are values of one label.
    fn candidates(&self, selector: &Selector) -> impl Iterator<Item = &HashSet<Arc<Template>>> {
        let count = |anchor| self.templates.get(&anchor).map_or(0, HashSet::len);
        let anchors = anchors::rarest(&[selector], count);
        anchors.into_iter().filter_map(|it| self.templates.get(&it))
    }
}

/// Removes a value from the set of a key, and the key with its last value.
fn unlink<K: Eq + Hash, V: Eq + Hash>(index: &mut HashMap<K, HashSet<V>>, key: &K, value: &V) {
    if let Some(values) = index.get_mut(key)
        && values.remove(value)
        && values.is_empty()
    {
        index.remove(key);
    }
}
