//! The pods of one namespace, in little memory: replicas share their labels and ports, and pods their node's name.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;

use crate::network_policy::model::{Labels, NamedPort, PodInfo, Selector, selects};

#[derive(Default)]
pub(super) struct Pods {
    pub(super) by_name: HashMap<Box<str>, Pod>,
    /// One entry for each pod.
    by_node: HashMap<Arc<str>, Vec<Arc<Template>>>,
    templates: HashSet<Arc<Template>>,
}

/// A pod that is bound to a node.
#[derive(Clone, PartialEq)]
pub(super) struct Pod {
    pub(super) node: Arc<str>,
    pub(super) template: Arc<Template>,
    pub(super) ips: Box<[IpAddr]>,
}

#[derive(PartialEq, Eq, Hash)]
pub(super) struct Template {
    pub(super) labels: Labels,
    pub(super) ports: Vec<NamedPort>,
}

impl Pods {
    /// Adds a pod whose name is not in use.
    pub(super) fn insert(&mut self, name: &str, info: PodInfo) -> Pod {
        let template = Template {
            labels: info.labels,
            ports: info.ports,
        };
        let template = self.templates.get(&template).cloned().unwrap_or_else(|| {
            let template = Arc::new(template);
            self.templates.insert(template.clone());
            template
        });
        let on_node = self.by_node.entry(info.node.into());
        let node = on_node.key().clone();
        on_node.or_default().push(template.clone());
        let pod = Pod {
            node,
            template,
            ips: info.ips.into(),
        };
        self.by_name.insert(name.into(), pod.clone());
        pod
    }

    pub(super) fn remove(&mut self, name: &str) -> Option<Pod> {
        let pod = self.by_name.remove(name)?;
        if let Some(on_node) = self.by_node.get_mut(&pod.node)
            && let Some(position) = on_node.iter().position(|it| Arc::ptr_eq(it, &pod.template))
        {
            on_node.swap_remove(position);
            if on_node.is_empty() {
                self.by_node.remove(&pod.node);
            }
        }
        // Only this pod and the set refer to it.
        if Arc::strong_count(&pod.template) == 2 {
            self.templates.remove(&pod.template);
        }
        Some(pod)
    }

    pub(super) fn on_node(&self, node: &str) -> &[Arc<Template>] {
        self.by_node.get(node).map_or(&[], Vec::as_slice)
    }

    pub(super) fn selected(&self, selector: &Selector) -> impl Iterator<Item = &Pod> {
        self.by_name
            .values()
            .filter(|it| selects(selector, &it.template.labels))
    }
}
