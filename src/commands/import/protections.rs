//! Carries the old cluster's protections over, in the record of the new one.

use std::path::Path;

use anyhow::{Context as _, anyhow, ensure};
use bytes::Bytes;

use super::contents::Contents;
use crate::operations::backup::install::Edit;
use crate::state::cluster_record::KEY;
use crate::state::settings::protections::{Protections, is_path, is_protective};
use crate::state::settings::role_args::{RoleArg, ServerArgs};

/// Omits keys of the snapshot, and adds the record.
pub(super) struct Recording<'a> {
    omitted: &'a [&'a str],
    record: Bytes,
}

/// The protections of the `old` API server's flags, as the user's `overrides` change them, and the arguments of `pintle up`
/// for those that have to be given at each start.
///
/// # Errors
/// A server could not start with them on this machine.
pub(super) fn carry_over(
    old: &[RoleArg],
    overrides: &[RoleArg],
    contents: &Contents,
) -> anyhow::Result<(Protections, Vec<String>)> {
    for RoleArg { name, .. } in overrides {
        ensure!(
            is_protective(name),
            "--kube-apiserver-arg: --{name} is no protective flag: pass it to `pintle up`"
        );
    }
    let recorded = contents.record().map(|it| it.protections());
    // The import copies this file to where every server has it.
    let encryption = RoleArg {
        name: "encryption-provider-config".to_owned(),
        value: Some(String::new()),
    };
    let mut protections = recorded
        .unwrap_or_default()
        .with(old)
        .with(overrides)
        .with(&[encryption]);
    protections.has_plugin_policies = contents.has_plugin_policies();
    let repeated = repeated(&protections, old, overrides);
    check(&protections, &repeated).context(
        "the old API server has a protective flag that cannot be carried over: replace it with --kube-apiserver-arg",
    )?;
    let flags = repeated
        .iter()
        .map(|it| format!("--kube-apiserver-arg={it}"));
    let network = protections
        .has_plugin_policies
        .then(|| "--disable=pod-network".to_owned());
    Ok((protections, flags.chain(network).collect()))
}

/// The flags that have to be given at each start.
fn repeated(protections: &Protections, old: &[RoleArg], overrides: &[RoleArg]) -> Vec<RoleArg> {
    let required = Vec::from_iter(protections.required());
    let is_needed = |flag: &&RoleArg| {
        let of_webhook =
            flag.name.starts_with("authorization-") && required.contains(&"authorization-mode");
        of_webhook || required.contains(&flag.name.as_str())
    };
    let remaining = old
        .iter()
        .filter(|it| overrides.iter().all(|new| new.name != it.name));
    remaining
        .chain(overrides)
        .filter(is_needed)
        .cloned()
        .collect()
}

/// Reads the flags and their files as a start would.
fn check(protections: &Protections, repeated: &[RoleArg]) -> anyhow::Result<()> {
    for RoleArg { name, value } in repeated.iter().filter(|it| is_path(&it.name)) {
        let path = value.as_deref().unwrap_or_default();
        ensure!(Path::new(path).exists(), "--{name}: {path} does not exist");
    }
    let required = protections.required().map(|name| RoleArg {
        name: name.to_owned(),
        value: None,
    });
    let roles = ServerArgs::default();
    roles.put_into_effect(protections.kept(&Vec::from_iter(required))?);
    let (options, _) = roles.api_server(Vec::new())?;
    apiserver::run::check_admission(&options).map_err(|error| anyhow!(error))
}

impl<'a> Recording<'a> {
    pub(super) fn new(
        contents: &Contents,
        protections: Protections,
        omitted: &'a [&'a str],
    ) -> serde_json::Result<Self> {
        let mut record = contents.record().unwrap_or_default();
        record.servers.clear();
        record.inherited_protections = Some(protections);
        let record = serde_json::to_vec(&record)?.into();
        Ok(Self { omitted, record })
    }
}

impl Edit for Recording<'_> {
    fn value(&self, key: &[u8], value: Bytes) -> Option<Bytes> {
        let mut omitted = self.omitted.iter().chain([&KEY]);
        omitted.all(|it| it.as_bytes() != key).then_some(value)
    }

    fn additions(&self) -> Vec<(Bytes, Bytes)> {
        vec![(KEY.into(), self.record.clone())]
    }
}
