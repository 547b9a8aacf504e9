//! The Node authorizer's rules per resource (Kubernetes' `node_authorizer`, with the default feature gates of 1.37).

use crate::authn::User;
use crate::authz::quote::quoted;
use crate::authz::rbac::{Rule, bootstrap};
use crate::authz::{Attributes, Authorizer, Decision, UserRules};

use super::graph::{Graph, Kind};
use super::node_of;

/// The namespace of nodes' leases.
pub(super) const LEASES: &str = "kube-node-lease";
const RESOURCES: &str = "resource.k8s.io";

/// Authorizes a node for the objects that its pods use, and for the requests that every kubelet makes.
#[derive(Debug)]
pub(crate) struct NodeAuthorizer {
    /// The graph of objects and the nodes that use them.
    pub(crate) graph: Graph,
    rules: Vec<Rule>,
}

impl Default for NodeAuthorizer {
    /// Starts with the rules of the role `system:node` and an empty graph.
    fn default() -> Self {
        Self {
            graph: Graph::new(),
            rules: bootstrap::node_rules(),
        }
    }
}

impl Authorizer for NodeAuthorizer {
    fn authorize(&self, attributes: &Attributes<'_>) -> Decision {
        let reason = match node_of(attributes.user) {
            None => Err(String::new()),
            Some("") => {
                let user = quoted(&attributes.user.name);
                Err(format!("unknown node for user {user}"))
            }
            Some(node) => NodeRequest { attributes, node }.decide(&self.graph, &self.rules),
        };
        match reason {
            Ok(()) => Decision::Allow(String::new()),
            Err(reason) => Decision::NoOpinion(reason),
        }
    }

    fn rules(&self, user: &User, _: &str) -> UserRules {
        match node_of(user) {
            None => UserRules::default(),
            Some(_) => UserRules {
                rules: Vec::new(),
                is_incomplete: true,
                error: "node authorizer does not support user rule resolution".into(),
            },
        }
    }
}

/// `Ok` allows the request; `Err` has the reason for `NoOpinion`.
type NodeDecision = Result<(), String>;

struct NodeRequest<'a> {
    attributes: &'a Attributes<'a>,
    node: &'a str,
}

impl NodeRequest<'_> {
    fn decide(&self, graph: &Graph, rules: &[Rule]) -> NodeDecision {
        let request = self.attributes;
        let resource = (request.group, request.resource);
        if request.is_resource {
            match resource {
                ("", "secrets") => return self.read(graph, Kind::Secret),
                ("", "configmaps") => return self.read(graph, Kind::ConfigMap),
                ("", "persistentvolumeclaims") if request.subresource == "status" => {
                    return self.update_claim(graph);
                }
                ("", "persistentvolumeclaims") => return self.get(graph, Kind::Claim),
                ("", "persistentvolumes") => return self.get(graph, Kind::Volume),
                (RESOURCES, "resourceclaims") => return self.get(graph, Kind::ResourceClaim),
                ("storage.k8s.io", "volumeattachments") => {
                    return self.get(graph, Kind::Attachment);
                }
                ("", "serviceaccounts") => return self.account(graph),
                ("coordination.k8s.io", "leases") => return self.lease(),
                ("storage.k8s.io", "csinodes") => return self.csi_node(),
                (RESOURCES, "resourceslices") => return self.slice(graph),
                ("", "nodes") => return self.node(),
                ("", "pods") => return self.pod(graph),
                ("certificates.k8s.io", "podcertificaterequests") => {
                    return self.certificate_request(graph);
                }
                _ => {}
            }
        }
        match rules.iter().any(|rule| rule.allows(request)) {
            true => Ok(()),
            false => no_opinion(""),
        }
    }

    /// Allows the request if the graph links the named object to the node.
    fn related(&self, graph: &Graph, kind: Kind) -> NodeDecision {
        let request = self.attributes;
        if request.name.is_empty() {
            return no_opinion("No Object name found");
        }
        match graph.is_on(self.node, kind, request.namespace, request.name) {
            true => Ok(()),
            false => Err(format!(
                "no relationship found between node '{}' and this object",
                self.node
            )),
        }
    }

    fn read(&self, graph: &Graph, kind: Kind) -> NodeDecision {
        let request = self.attributes;
        if !["get", "list", "watch"].contains(&request.verb) {
            return no_opinion("can only read resources of this type");
        }
        if !request.subresource.is_empty() {
            return no_opinion("cannot read subresource");
        }
        if request.namespace.is_empty() {
            return no_opinion("can only read namespaced object of this type");
        }
        self.related(graph, kind)
    }

    fn get(&self, graph: &Graph, kind: Kind) -> NodeDecision {
        if self.attributes.verb != "get" {
            return no_opinion("can only get individual resources of this type");
        }
        if !self.attributes.subresource.is_empty() {
            return no_opinion("cannot get subresource");
        }
        self.related(graph, kind)
    }

    fn update_claim(&self, graph: &Graph) -> NodeDecision {
        if !["update", "patch"].contains(&self.attributes.verb) {
            return no_opinion("can only get/update/patch this type");
        }
        self.related(graph, Kind::Claim)
    }

    fn account(&self, graph: &Graph) -> NodeDecision {
        let request = self.attributes;
        if request.verb == "get" && request.subresource.is_empty() {
            return self.read(graph, Kind::ServiceAccount);
        }
        if request.verb != "create" || request.name.is_empty() {
            return no_opinion("can only create tokens for individual service accounts");
        }
        if request.subresource != "token" {
            return no_opinion("can only create token subresource of serviceaccount");
        }
        self.related(graph, Kind::ServiceAccount)
    }

    fn lease(&self) -> NodeDecision {
        let request = self.attributes;
        if !["get", "create", "update", "patch", "delete"].contains(&request.verb) {
            return no_opinion("can only get, create, update, patch, or delete a node lease");
        }
        if request.namespace != LEASES {
            let namespace = quoted(LEASES);
            return Err(format!(
                "can only access leases in the {namespace} system namespace"
            ));
        }
        // A create has no name yet; NodeRestriction checks it at admission.
        match request.verb == "create" || request.name == self.node {
            true => Ok(()),
            false => {
                no_opinion("can only access node lease with the same name as the requesting node")
            }
        }
    }

    fn csi_node(&self) -> NodeDecision {
        let request = self.attributes;
        match request.subresource {
            "" => {}
            "status" => {
                return no_opinion("CSINode status access requires CSIVolumeHealth feature");
            }
            _ => return no_opinion("cannot authorize CSINode subresources"),
        }
        if !["get", "create", "update", "patch", "delete"].contains(&request.verb) {
            return no_opinion("can only get, create, update, patch, or delete a CSINode");
        }
        match request.verb == "create" || request.name == self.node {
            true => Ok(()),
            false => {
                no_opinion("can only access CSINode with the same name as the requesting node")
            }
        }
    }

    fn slice(&self, graph: &Graph) -> NodeDecision {
        if !self.attributes.subresource.is_empty() {
            return no_opinion("cannot authorize ResourceSlice subresources");
        }
        match self.attributes.verb {
            "create" => Ok(()),
            "get" | "update" | "patch" | "delete" => self.related(graph, Kind::Slice),
            "watch" | "list" | "deletecollection" if self.selects_own() => Ok(()),
            "watch" | "list" | "deletecollection" => no_opinion(
                "can only list/watch/deletecollection resourceslices with nodeName field selector",
            ),
            _ => no_opinion(
                "only the following verbs are allowed for a ResourceSlice: get, watch, list, create, update, patch, delete, deletecollection",
            ),
        }
    }

    fn certificate_request(&self, graph: &Graph) -> NodeDecision {
        if !self.attributes.subresource.is_empty() {
            return no_opinion(
                "nodes may not access the status subresource of PodCertificateRequests",
            );
        }
        match self.attributes.verb {
            "create" => Ok(()),
            "get" => self.related(graph, Kind::CertificateRequest),
            "list" | "watch" if self.selects_own() => Ok(()),
            "list" | "watch" => no_opinion(
                "can only list/watch podcertificaterequests with nodeName field selector",
            ),
            verb => Err(format!("nodes may not {verb} podcertificaterequests")),
        }
    }

    fn node(&self) -> NodeDecision {
        let (node, name) = (self.node, self.attributes.name);
        match (self.attributes.subresource, self.attributes.verb) {
            ("", "create" | "update" | "patch") | ("status", "update" | "patch") => Ok(()),
            ("", "get" | "list" | "watch") => match name {
                name if name == node => Ok(()),
                "" => Err(format!(
                    "node '{node}' cannot read all nodes, only its own Node object"
                )),
                name => Err(format!(
                    "node '{node}' cannot read '{name}', only its own Node object"
                )),
            },
            _ => no_opinion(""),
        }
    }

    fn pod(&self, graph: &Graph) -> NodeDecision {
        match (self.attributes.subresource, self.attributes.verb) {
            ("", "get") => self.get(graph, Kind::Pod),
            ("", "list" | "watch") if self.selects_own() => Ok(()),
            ("", "list" | "watch") if !self.attributes.name.is_empty() => {
                self.related(graph, Kind::Pod)
            }
            ("", "list" | "watch") => {
                no_opinion("can only list/watch pods with spec.nodeName field selector")
            }
            ("", "create" | "delete") | ("status", "update" | "patch") | ("eviction", "create") => {
                Ok(())
            }
            _ => no_opinion(""),
        }
    }

    /// Whether the field selector restricts the request to this node.
    fn selects_own(&self) -> bool {
        let mut fields = self.attributes.fields.iter();
        fields.any(|one| one.is_equal && one.field == "spec.nodeName" && one.value == self.node)
    }
}

fn no_opinion(reason: &str) -> NodeDecision {
    Err(reason.to_owned())
}
