//! Validation of a pod's volumes: each has a unique name and exactly one source.

use std::collections::{HashMap, HashSet};

use serde_json::Value;

use super::spec::one_of;
use super::{Pod, before, containers, files};
use crate::status::field::{Error, Path};
use crate::status::text::quote;
use crate::unstructured::{int, is_set, items, map, text};
use crate::validate::meta::invalid_each;
use crate::validate::volume::{ONE, Source, block, disk, driver, path as paths, share};
use crate::validate::{amounts, name, pvc};

/// The volume sources that are validated without context, in Kubernetes' order.
const SOURCES: &[Source] = &[
    Source::new("hostPath", paths::host),
    Source::new("gitRepo", git),
    Source::new("gcePersistentDisk", disk::gce),
    Source::new("awsElasticBlockStore", disk::aws),
    Source::new("secret", files::secret),
    Source::new("nfs", share::nfs),
    Source::new("iscsi", block::iscsi),
    Source::new("glusterfs", share::gluster),
    Source::new("flocker", driver::flocker),
    Source::new("persistentVolumeClaim", claimed),
    Source::new("rbd", block::rbd),
    Source::new("cinder", disk::cinder),
    Source::new("cephfs", share::ceph),
    Source::new("quobyte", share::quobyte),
    Source::new("downwardAPI", files::downward),
    Source::new("fc", block::fibre),
    Source::new("flexVolume", driver::flex),
    Source::new("configMap", files::config_map),
    Source::new("azureFile", share::azure),
    Source::new("vsphereVolume", disk::vsphere),
    Source::new("photonPersistentDisk", disk::photon),
    Source::new("portworxVolume", disk::portworx),
    Source::new("azureDisk", disk::azure),
    Source::new("storageos", driver::storage_os),
    Source::new("projected", files::projected),
    Source::new("scaleIO", driver::scale_io),
    Source::new("csi", driver::csi),
    Source::new("ephemeral", ephemeral),
];

/// Validates the volumes, and returns the valid ones by name.
pub(super) fn all<'a>(
    pod: &Pod<'a>,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) -> HashMap<&'a str, &'a Value> {
    let list = items(&pod.spec["volumes"]);
    let owner = pod.meta.map_or("", |meta| text(&meta["name"]));
    let generated: HashSet<String> = list
        .iter()
        .filter(|volume| !owner.is_empty() && is_set(&volume["ephemeral"]))
        .map(|volume| format!("{owner}-{}", text(&volume["name"])))
        .collect();
    let mut found = HashMap::new();
    for (at, volume) in list.iter().enumerate() {
        let path = path.index(at);
        let (name, at) = (text(&volume["name"]), path.child("name"));
        let mut problems = Vec::new();
        source(pod, volume, owner, &path, &mut problems);
        if name.is_empty() {
            problems.push(Error::required(&at, ""));
        } else {
            problems.extend(invalid_each(name::label(name), &at, name));
        }
        if found.contains_key(name) {
            problems.push(Error::duplicate(&at, name));
        }
        if problems.is_empty() {
            found.insert(name, volume);
        }
        errors.extend(problems);
        let claim = text(&volume["persistentVolumeClaim"]["claimName"]);
        if generated.contains(claim) {
            let detail = "must not reference a PVC that gets created for an ephemeral volume";
            errors.push(Error::invalid(
                &path.child("persistentVolumeClaim.claimName"),
                claim,
                detail,
            ));
        }
    }
    found
}

fn source(pod: &Pod<'_>, volume: &Value, owner: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    let mut has_one = is_set(&volume["emptyDir"]);
    if has_one
        && amounts::amount(&volume["emptyDir"]["sizeLimit"])
            .sign()
            .is_lt()
    {
        let detail = "SizeLimit field must be a valid resource quantity";
        errors.push(Error::forbidden(&path.child("emptyDir.sizeLimit"), detail));
    }
    let name = text(&volume["name"]);
    let members: Vec<_> = map(volume).filter(|it| is_set(it.1)).collect();
    for kind in SOURCES {
        let field = kind.field;
        let Some((_, source)) = members.iter().find(|it| it.0 == field) else {
            continue;
        };
        if has_one {
            errors.push(kind.as_second(path));
        } else if field == "projected" {
            files::projected_over(source, pod.old, &path.child(kind.shown()), errors);
        } else {
            (kind.check)(source, &path.child(kind.shown()), errors);
        }
        match field {
            "iscsi" => errors.extend(block::too_long(source, name, &path.child("name"), name)),
            "ephemeral" if !has_one && !owner.is_empty() && !name.is_empty() => {
                let claim = format!("{owner}-{name}");
                let problems = name::subdomain(&claim).into_iter();
                let problems =
                    problems.map(|detail| format!("PVC name {}: {detail}", quote(&claim)));
                errors.extend(invalid_each(problems.collect(), &path.child("name"), name));
            }
            _ => {}
        }
        has_one = true;
    }
    let image = &volume["image"];
    if is_set(image) {
        let path = path.child("image");
        if has_one {
            errors.push(Error::forbidden(&path, ONE));
        } else {
            let is_empty = |image: &Value| is_set(image) && text(&image["reference"]).is_empty();
            if is_empty(image) && !before::any(&pod.old["volumes"], |old| is_empty(&old["image"])) {
                errors.push(Error::required(&path.child("reference"), ""));
            }
            let at = path.child("pullPolicy");
            one_of(
                &image["pullPolicy"],
                &["Always", "IfNotPresent", "Never"],
                &at,
                errors,
            );
        }
        has_one = true;
    }
    if !has_one {
        errors.push(Error::required(path, "must specify a volume type"));
    }
}

fn git(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if text(&source["repository"]).is_empty() {
        errors.push(Error::required(&path.child("repository"), ""));
    }
    paths::descending(text(&source["directory"]), &path.child("directory"), errors);
}

fn claimed(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if text(&source["claimName"]).is_empty() {
        errors.push(Error::required(&path.child("claimName"), ""));
    }
}

fn ephemeral(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (template, path) = (
        &source["volumeClaimTemplate"],
        path.child("volumeClaimTemplate"),
    );
    if is_set(template) {
        pvc::template(template, &path, errors);
    } else {
        errors.push(Error::required(&path, ""));
    }
}

/// Checks that each `fileKeyRef` refers to an `emptyDir` volume.
pub(super) fn of_variables(spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    // The last one of a name counts.
    let volumes = items(&spec["volumes"]).iter();
    let volumes: HashMap<_, _> = volumes.map(|it| (text(&it["name"]), it)).collect();
    containers(spec, path, |container, path| {
        let path = path.child("env");
        for (at, variable) in items(&container["env"]).iter().enumerate() {
            let source = &variable["valueFrom"]["fileKeyRef"];
            if !is_set(source) {
                continue;
            }
            let path = path.index(at);
            let (name, at) = (
                text(&source["volumeName"]),
                path.child("valueFrom.fileKeyRef.volumeName"),
            );
            match volumes.get(name) {
                None => errors.push(Error::not_found(&at, name)),
                Some(volume) if !is_set(&volume["emptyDir"]) => {
                    let detail = "referenced volume must be of type emptyDir";
                    errors.push(Error::invalid(&at, name, detail));
                }
                Some(_) => {}
            }
        }
    });
}

/// Validates a file mode.
pub(super) fn mode(source: &Value, field: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    let mode = int(&source[field]);
    if !(0..=0o777).contains(&mode) {
        let detail = "must be a number between 0 and 0777 (octal), both inclusive";
        errors.push(Error::invalid(&path.child(field), mode, detail));
    }
}
