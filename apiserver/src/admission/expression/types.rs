//! The CEL types of `request` and `namespaceObject`.

use std::sync::LazyLock;

use cel::Type;

pub(super) static REQUEST: LazyLock<Type> = LazyLock::new(|| {
    let kind = object("GroupVersionKind", &["group", "version", "kind"], []);
    let resource = object(
        "GroupVersionResource",
        &["group", "version", "resource"],
        [],
    );
    let user = [
        ("groups", strings()),
        ("extra", Type::map(Type::String, strings())),
    ];
    object(
        "AdmissionRequest",
        &[
            "subResource",
            "requestSubResource",
            "name",
            "namespace",
            "operation",
        ],
        [
            ("kind", kind.clone()),
            ("requestKind", kind),
            ("resource", resource.clone()),
            ("requestResource", resource),
            ("userInfo", object("UserInfo", &["username", "uid"], user)),
            ("dryRun", Type::Bool),
            ("options", Type::Dyn),
        ],
    )
});

pub(super) static NAMESPACE: LazyLock<Type> = LazyLock::new(|| {
    let metadata = object(
        "NamespaceMetadata",
        &[
            "name",
            "generateName",
            "namespace",
            "UID",
            "resourceVersion",
        ],
        [
            ("labels", Type::map(Type::String, Type::String)),
            ("annotations", Type::map(Type::String, Type::String)),
            ("creationTimestamp", Type::Timestamp),
            ("deletionTimestamp", Type::Timestamp),
            ("deletionGracePeriodSeconds", Type::Int),
            ("generation", Type::Int),
            ("finalizers", strings()),
        ],
    );
    let condition = object(
        "NamespaceCondition",
        &["type", "status", "reason", "message"],
        [("lastTransitionTime", Type::Timestamp)],
    );
    let spec = object("NamespaceSpec", &[], [("finalizers", strings())]);
    let status = object(
        "NamespaceStatus",
        &["phase"],
        [("conditions", Type::list(condition))],
    );
    object(
        "Namespace",
        &[],
        [("metadata", metadata), ("spec", spec), ("status", status)],
    )
});

fn strings() -> Type {
    Type::list(Type::String)
}

fn object<const N: usize>(name: &str, strings: &[&str], others: [(&str, Type); N]) -> Type {
    let strings = strings.iter().map(|field| (*field, Type::String));
    Type::object(&format!("kubernetes.{name}"), strings.chain(others))
}
