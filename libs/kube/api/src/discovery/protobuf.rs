//! The protobuf form of the discovery documents, whose types no stored kind refers to.

use std::sync::LazyLock;

use serde_json::Value;

use crate::schema::{Gvk, Schema, builtin_with};
use crate::wire::{envelope, normalize};

const TYPES: &str = "\
type meta.v1.APIVersions /v1/APIVersions
 versions 1 []s ?
 serverAddressByClientCIDRs 2 []@meta.v1.ServerAddressByClientCIDR ?
type meta.v1.ServerAddressByClientCIDR
 clientCIDR 1 s
 serverAddress 2 s
type meta.v1.APIGroupList /v1/APIGroupList
 groups 1 []@meta.v1.APIGroup ?
type meta.v1.APIGroup /v1/APIGroup
 name 1 s
 versions 2 []@meta.v1.GroupVersionForDiscovery ?
 preferredVersion 3 @meta.v1.GroupVersionForDiscovery
type meta.v1.GroupVersionForDiscovery
 groupVersion 1 s
 version 2 s
type meta.v1.APIResourceList /v1/APIResourceList
 groupVersion 1 s
 resources 2 []@meta.v1.APIResource ?
type meta.v1.APIResource
 name 1 s
 namespaced 2 b
 kind 3 s
 verbs 4 strings ?
 shortNames 5 []s ? ~
 singularName 6 s
 categories 7 []s ? ~
 group 8 s ~
 version 9 s ~
 storageVersionHash 10 s ~
";

/// Encodes an `APIVersions`, `APIGroupList`, `APIGroup` or `APIResourceList`. Returns `None` for anything else.
#[must_use]
pub fn to_protobuf(document: &Value) -> Option<Vec<u8>> {
    static SCHEMA: LazyLock<Schema> =
        LazyLock::new(|| builtin_with(TYPES).expect("the embedded table is valid"));
    let kind = document["kind"].as_str()?;
    let id = SCHEMA.kind(&Gvk::new("", "v1", kind))?;
    let mut fields = document.clone();
    normalize(&SCHEMA, id, &mut fields).ok()?;
    let message = crate::wire::protobuf::write(&SCHEMA, id, &fields).ok()?;
    Some(envelope::join(
        document["apiVersion"].as_str().unwrap_or_default(),
        kind,
        &message,
    ))
}
