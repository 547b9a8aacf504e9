use serde_json::{Value, json};

use crate::authn::User;
use crate::authz::{Attributes, Authorizer, Decision, FieldRequirement};

use super::graph::Graph;
use super::{NodeAuthorizer, node_of, pod_fields};

fn node(name: &str) -> User {
    User {
        name: format!("system:node:{name}"),
        groups: vec!["system:nodes".into()],
        ..User::default()
    }
}

mod reads;
mod refusals;
