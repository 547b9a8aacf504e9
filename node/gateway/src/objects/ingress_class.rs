//! IngressClasses. The annotations of the class `pintle` record which namespaces have which hosts.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::networking::v1 as networking;
use kube::{Resource as _, ResourceExt as _};
use nginxcompat::permissions::{DEFAULT_IF_ALONE, HOST_OWNERS, SHARED_HOSTS};
use nginxcompat::value::items;

use super::entry_service::WANTED_ADDRESSES;
use crate::CONTROLLER;
use crate::install::DEFAULT_CLASS;

#[derive(PartialEq)]
pub(crate) struct IngressClass {
    pub(crate) reference: ObjectReference,
    pub(crate) created: Option<Timestamp>,
    pub(crate) wanted_addresses: Vec<String>,
    pub(crate) is_pintle: bool,
    pub(crate) is_default: bool,
    pub(crate) is_default_if_alone: bool,
    pub(crate) resource_version: Option<String>,
    pub(crate) shared_hosts: BTreeSet<String>,
    pub(crate) host_owners: BTreeMap<String, String>,
}

impl IngressClass {
    pub(crate) fn of(class: networking::IngressClass) -> Self {
        let annotation = |key: &str| class.annotations().get(key).map(String::as_str);
        let owners =
            items(annotation(HOST_OWNERS).unwrap_or_default()).filter_map(|it| it.split_once('='));
        Self {
            reference: class.object_ref(&()),
            created: class.creation_timestamp().map(|it| it.0),
            wanted_addresses: items(annotation(WANTED_ADDRESSES).unwrap_or_default())
                .map(str::to_owned)
                .collect(),
            is_default: annotation(DEFAULT_CLASS) == Some("true"),
            is_default_if_alone: annotation(DEFAULT_IF_ALONE) == Some("true"),
            shared_hosts: items(annotation(SHARED_HOSTS).unwrap_or_default())
                .map(str::to_owned)
                .collect(),
            host_owners: owners
                .map(|it| (it.0.to_owned(), it.1.to_owned()))
                .collect(),
            resource_version: class.metadata.resource_version,
            is_pintle: class.spec.and_then(|it| it.controller).as_deref() == Some(CONTROLLER),
        }
    }
}
