//! `NodeRestriction` for CSRs and PodCertificateRequests: a node may request certificates only for itself and for the
//! pods it runs.

use api::status::Reason;
use api::status::text::quote;
use serde_json::Value;

use super::token::permission_check;
use super::{NodeRequest, PREFIX};
use crate::admission::certificates::subject;
use crate::admission::request::Operation;
use crate::admission::unstructured;
use crate::fault::{Result, Status};
use crate::object;

const SIGNERS: [&str; 2] = [
    "kubernetes.io/kubelet-serving",
    "kubernetes.io/kube-apiserver-client-kubelet",
];

/// Checks that a CSR for a kubelet signer has the node's own name as its subject.
pub(super) fn signing(ctx: &NodeRequest<'_>) -> Result<()> {
    let spec = &ctx.object["spec"];
    let signer = unstructured::text(&spec["signerName"]);
    if ctx.request.operation != Operation::Create || !SIGNERS.contains(&signer) {
        return Ok(());
    }
    let node = ctx.node;
    match subject(&spec["request"]) {
        Err(error) => ctx.forbid(format!("unable to parse csr: {error}")),
        Ok(of) if of.common_name.strip_prefix(PREFIX) == Some(node) => Ok(()),
        Ok(_) => ctx.forbid(format!("can only create a node CSR with CN={PREFIX}{node}")),
    }
}

/// Fails with 500 instead of 403, as Kubernetes does, so that the kubelet retries.
fn fail<T>(why: String) -> Result<T> {
    Err(Status::failure(Reason::Unknown, why))
}

pub(super) fn pod_certificate(ctx: &NodeRequest<'_>) -> Result<()> {
    let request = ctx.request;
    if request.operation != Operation::Create {
        return ctx.forbid(format!("unexpected operation {}", request.operation));
    }
    if !request.subresource.is_empty() {
        let subresource = request.subresource;
        return ctx.forbid(format!("unexpected subresource {subresource}"));
    }
    let spec = &ctx.object["spec"];
    let spec_field = |field: &str| unstructured::text(&spec[field]);
    let qualified = |name: &str| quote(&format!("{}/{name}", request.namespace));
    let named = quote(spec_field("nodeName"));
    if spec_field("nodeName") != ctx.node {
        return ctx.forbid(format!(
            "PodCertificateRequest.Spec.NodeName={named}, which is not the requesting node {}",
            ctx.quoted()
        ));
    }
    let found = |group: &str, resource: &str, kind, namespace: &str, field, description: String| {
        let name = spec_field(field);
        ctx.lookup
            .get(group, resource, namespace, name)
            .map_or_else(
                || {
                    let missing = Status::not_found(group, kind, name);
                    fail(format!(
                        "while retrieving {description} named in the PodCertificateRequest: {missing}"
                    ))
                },
                Ok,
            )
    };
    let description = format!("node {named}");
    let node = found("", "nodes", "node", "", "nodeName", description)?;
    let pod_name = qualified(spec_field("podName"));
    if object::metadata_str(&node, "uid") != spec_field("nodeUID") {
        return fail(format!(
            "PodCertificateRequest for pod {pod_name} names node UID {}, inconsistent with the running \
             node ({})",
            quote(spec_field("nodeUID")),
            quote(object::metadata_str(&node, "uid"))
        ));
    }
    let description = format!("pod {pod_name}");
    let pod = found("", "pods", "pod", request.namespace, "podName", description)?;
    if object::metadata_str(&pod, "uid") != spec_field("podUID") {
        return fail(format!(
            "PodCertificateRequest for pod {pod_name} contains pod UID ({}) which differs from running \
             pod {}",
            quote(spec_field("podUID")),
            quote(object::metadata_str(&pod, "uid"))
        ));
    }
    if pod["spec"]["nodeName"] != spec_field("nodeName") {
        return ctx.forbid(format!(
            "pod {pod_name} is not running on node {named} named in the PodCertificateRequest"
        ));
    }
    if unstructured::annotation(&pod, "kubernetes.io/config.mirror").is_some() {
        return ctx.forbid(format!("pod {pod_name} is a mirror pod"));
    }
    let account = spec_field("serviceAccountName");
    let running = unstructured::text(&pod["spec"]["serviceAccountName"]);
    if account != running {
        return ctx.forbid(format!(
            "PodCertificateRequest for pod {pod_name} contains serviceAccountName ({}) that differs \
             from running pod ({})",
            quote(account),
            quote(running)
        ));
    }
    let description = format!("service account {}", qualified(account));
    let namespace = request.namespace;
    let kind = "serviceaccount";
    let field = "serviceAccountName";
    let found = found("", "serviceaccounts", kind, namespace, field, description)?;
    let (requested, actual) = (
        spec_field("serviceAccountUID"),
        object::metadata_str(&found, "uid"),
    );
    if requested != actual {
        return fail(format!(
            "PodCertificateRequest for pod {pod_name} names service account UID {}, which differs from \
             the running service account ({})",
            quote(requested),
            quote(actual)
        ));
    }
    by_signer(ctx, &pod, &pod_name)
}

fn by_signer(ctx: &NodeRequest<'_>, pod: &Value, pod_name: &str) -> Result<()> {
    let signer = unstructured::text(&ctx.object["spec"]["signerName"]);
    let volumes = unstructured::items(&pod["spec"]["volumes"]).iter();
    let mut sources =
        volumes.flat_map(|volume| unstructured::items(&volume["projected"]["sources"]));
    if sources.any(|source| source["podCertificate"]["signerName"] == signer) {
        return Ok(());
    }
    let resource = signer.replace('/', ":");
    let verb = "request-serviceaccounts-podcertificate-signer";
    let account = unstructured::text(&ctx.object["spec"]["serviceAccountName"]);
    if (ctx.request.may)(&permission_check(ctx, verb, &resource, account)) {
        return Ok(());
    }
    ctx.forbid(format!(
        "pod {pod_name} does not mount a podCertificate projected volume for signer {}",
        quote(signer)
    ))
}
