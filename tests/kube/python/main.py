"""The official Python client against a server: each scenario prints `ok <name>`.

The kubeconfig is found by KUBECONFIG.
"""

import json
import threading

from kubernetes import client, config, dynamic, watch
from kubernetes.client.exceptions import ApiException

SPACE = "snakes"


def refused(status, reason, call):
    """Makes a call that the server refuses, and gives the body of the refusal."""
    try:
        call()
    except ApiException as error:
        body = json.loads(error.body)
        assert (error.status, body["code"], body["reason"]) == (status, status, reason), body
        assert body["kind"] == "Status", body
        return body
    raise AssertionError(f"not refused with {status}")


def config_map(name, data, labels=None):
    return client.V1ConfigMap(
        metadata=client.V1ObjectMeta(name=name, labels=labels), data=data
    )


def objects(core):
    made = core.create_namespaced_config_map(SPACE, config_map("a", {"x": "1"}))
    assert made.metadata.uid and made.metadata.creation_timestamp
    body = refused(
        409,
        "AlreadyExists",
        lambda: core.create_namespaced_config_map(SPACE, config_map("a", {})),
    )
    assert body["message"] == 'configmaps "a" already exists', body
    patched = core.patch_namespaced_config_map("a", SPACE, {"data": {"y": "2"}})
    assert patched.data == {"x": "1", "y": "2"}
    stale = core.read_namespaced_config_map("a", SPACE)
    stale.data["x"] = "3"
    core.replace_namespaced_config_map("a", SPACE, stale)
    body = refused(
        409, "Conflict", lambda: core.replace_namespaced_config_map("a", SPACE, stale)
    )
    assert "the object has been modified" in body["message"], body
    body = refused(
        422,
        "Invalid",
        lambda: core.create_namespaced_config_map(SPACE, config_map("A_", {})),
    )
    assert body["details"]["causes"][0]["field"] == "metadata.name", body
    gone = core.delete_namespaced_config_map("a", SPACE)
    # An object or a Status, so that the client leaves it as it is.
    assert gone["status"] == "Success", gone
    body = refused(
        404, "NotFound", lambda: core.read_namespaced_config_map("a", SPACE)
    )
    assert body["message"] == 'configmaps "a" not found', body


def pages(core):
    for number in range(7):
        labels = {"half": str(number % 2)}
        core.create_namespaced_config_map(
            SPACE, config_map(f"page-{number}", {}, labels)
        )
    names, token = [], None
    while True:
        page = core.list_namespaced_config_map(SPACE, limit=3, _continue=token)
        names += [item.metadata.name for item in page.items]
        token = page.metadata._continue
        if not token:
            break
    assert [name for name in names if name.startswith("page-")] == [
        f"page-{number}" for number in range(7)
    ], names
    half = core.list_namespaced_config_map(SPACE, label_selector="half=1")
    assert len(half.items) == 3
    core.delete_collection_namespaced_config_map(SPACE, label_selector="half")
    assert not core.list_namespaced_config_map(SPACE, label_selector="half").items


def watches(core):
    before = core.list_namespaced_secret(SPACE)
    seen = []
    watcher = watch.Watch()

    def change():
        secret = client.V1Secret(
            metadata=client.V1ObjectMeta(name="w"), string_data={"a": "b"}
        )
        core.create_namespaced_secret(SPACE, secret)
        core.patch_namespaced_secret("w", SPACE, {"metadata": {"labels": {"l": "1"}}})
        core.delete_namespaced_secret("w", SPACE)

    changing = threading.Thread(target=change)
    changing.start()
    for event in watcher.stream(
        core.list_namespaced_secret,
        SPACE,
        resource_version=before.metadata.resource_version,
        timeout_seconds=90,
    ):
        seen.append((event["type"], event["object"].metadata.name))
        if event["type"] == "DELETED":
            watcher.stop()
    changing.join()
    assert seen == [("ADDED", "w"), ("MODIFIED", "w"), ("DELETED", "w")], seen


def workloads(_core):
    apps = client.AppsV1Api()
    labels = {"app": "py"}
    template = client.V1PodTemplateSpec(
        metadata=client.V1ObjectMeta(labels=labels),
        spec=client.V1PodSpec(containers=[client.V1Container(name="c", image="i")]),
    )
    spec = client.V1DeploymentSpec(
        selector=client.V1LabelSelector(match_labels=labels), template=template
    )
    deployment = client.V1Deployment(
        metadata=client.V1ObjectMeta(name="py"), spec=spec
    )
    made = apps.create_namespaced_deployment(SPACE, deployment)
    assert made.spec.replicas == 1 and made.spec.strategy.type == "RollingUpdate"
    apps.patch_namespaced_deployment_scale("py", SPACE, {"spec": {"replicas": 4}})
    assert apps.read_namespaced_deployment_scale("py", SPACE).spec.replicas == 4
    status = {"status": {"replicas": 2}}
    apps.patch_namespaced_deployment_status("py", SPACE, status)
    read = apps.read_namespaced_deployment("py", SPACE)
    assert (read.status.replicas, read.metadata.generation) == (2, 2)


def kinds_unknown(_core):
    """The dynamic client: what it knows comes from discovery."""
    api = dynamic.DynamicClient(client.ApiClient())
    definitions = api.resources.get(
        api_version="apiextensions.k8s.io/v1", kind="CustomResourceDefinition"
    )
    schema = {
        "type": "object",
        "properties": {
            "spec": {
                "type": "object",
                "properties": {"size": {"type": "integer", "default": 3}},
            }
        },
    }
    definitions.create(
        body={
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": "pythons.snakes.example.com"},
            "spec": {
                "group": "snakes.example.com",
                "scope": "Namespaced",
                "names": {"plural": "pythons", "kind": "Python"},
                "versions": [
                    {
                        "name": "v1",
                        "served": True,
                        "storage": True,
                        "schema": {"openAPIV3Schema": schema},
                    }
                ],
            },
        }
    )
    for event in definitions.watch(
        field_selector="metadata.name=pythons.snakes.example.com", timeout=90
    ):
        conditions = (event["raw_object"].get("status") or {}).get("conditions") or []
        if any(
            it["type"] == "Established" and it["status"] == "True" for it in conditions
        ):
            break
    api = dynamic.DynamicClient(client.ApiClient())
    pythons = api.resources.get(api_version="snakes.example.com/v1", kind="Python")
    body = {
        "apiVersion": "snakes.example.com/v1",
        "kind": "Python",
        "metadata": {"name": "kaa"},
        "spec": {},
    }
    made = pythons.create(body=body, namespace=SPACE)
    assert made.spec.size == 3, made
    body["spec"]["size"] = 9
    applied = pythons.server_side_apply(
        body=body, namespace=SPACE, field_manager="python", force_conflicts=True
    )
    assert applied.spec.size == 9, applied
    listed = pythons.get(namespace=SPACE)
    assert [item.metadata.name for item in listed.items] == ["kaa"]
    pythons.delete(name="kaa", namespace=SPACE)


def main():
    config.load_kube_config()
    core = client.CoreV1Api()
    core.create_namespace(
        client.V1Namespace(metadata=client.V1ObjectMeta(name=SPACE))
    )
    for scenario in (objects, pages, watches, workloads, kinds_unknown):
        scenario(core)
        print("ok", scenario.__name__)


main()
