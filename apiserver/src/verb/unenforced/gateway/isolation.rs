//! Finds the backends that NetworkPolicies close to the built-in gateway.
//!
//! A pod's own node can always connect to it. So such a site works until its address moves to another server, and only a
//! warning reveals that in time.

use api::ingress::GATEWAY_LABEL;
use api::selector::LabelSelector;
use api::unstructured::items;
use serde_json::{Value, json};

use crate::admission::Lookup;
use crate::object;

const SYSTEM: &str = "kube-system";

/// The policies of one namespace that isolate pods for ingress.
pub(super) struct Isolation<'a> {
    lookup: &'a dyn Lookup,
    namespace: &'a str,
    policies: Vec<Value>,
}

impl<'a> Isolation<'a> {
    /// `written` is a policy that is about to be stored.
    pub(super) fn new(lookup: &'a dyn Lookup, namespace: &'a str, written: Option<&Value>) -> Self {
        let mut policies = lookup.list("networking.k8s.io", "networkpolicies", namespace);
        policies.retain(|it| written.map(object::name) != Some(object::name(it)));
        policies.extend(written.cloned());
        policies.retain(|it| {
            items(&it["spec"]["policyTypes"])
                .iter()
                .any(|it| it == "Ingress")
        });
        Self {
            lookup,
            namespace,
            policies,
        }
    }

    /// The warning for a Service whose pods are certain to be isolated, and to admit no gateway.
    pub(super) fn warning(&self, service: &str) -> Option<String> {
        self.policies.first()?;
        let found = self.lookup.get("", "services", self.namespace, service)?;
        let labels = Some(&found["spec"]["selector"]).filter(|it| it.is_object())?;
        let selector =
            |policy: &Value| LabelSelector::from_object(&policy["spec"]["podSelector"]).ok();
        let is_isolated = self
            .policies
            .iter()
            .filter_map(selector)
            .any(|it| it.matches_labels(labels));
        // The pods may have further labels.
        let may_select = |selector: LabelSelector| {
            let mut known = selector
                .requirements()
                .iter()
                .filter(|it| labels.get(&*it.key).is_some());
            known.all(|it| it.matches(labels[&*it.key].as_str()))
        };
        let mut admitting = self.policies.iter().filter(|it| self.may_admit(it));
        let is_closed = is_isolated && !admitting.any(|it| selector(it).is_some_and(may_select));
        let (key, value) = GATEWAY_LABEL;
        is_closed.then(|| {
            format!(
                "No NetworkPolicy admits the gateway to the pods of Service {service}, so only the gateway on a pod's own node reaches it. Admit the pod label {key}={value} from the namespace {SYSTEM}"
            )
        })
    }

    /// An address block may have the servers' addresses.
    fn may_admit(&self, policy: &Value) -> bool {
        let matches = |selector: &Value, labels: &Value| {
            selector.is_null()
                || LabelSelector::from_object(selector).is_ok_and(|it| it.matches_labels(labels))
        };
        let system = self
            .lookup
            .get("", "namespaces", "", SYSTEM)
            .unwrap_or_default();
        let is_gateway = |peer: &Value| {
            let namespaces = &peer["namespaceSelector"];
            (self.namespace == SYSTEM || !namespaces.is_null())
                && matches(namespaces, &system["metadata"]["labels"])
                && matches(
                    &peer["podSelector"],
                    &json!({GATEWAY_LABEL.0: GATEWAY_LABEL.1}),
                )
        };
        items(&policy["spec"]["ingress"]).iter().any(|rule| {
            let mut peers = items(&rule["from"]).iter().peekable();
            peers.peek().is_none() || peers.any(|it| !it["ipBlock"].is_null() || is_gateway(it))
        })
    }
}
