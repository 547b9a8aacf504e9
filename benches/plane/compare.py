"""Pintle's control plane beside Kubernetes', both driven by client-go."""

import json
import sys
import time
from collections.abc import Callable, Iterable
from functools import partial

from charts import Chart
from nodes import isolate
from planes import JSON, PROTOBUF, Plane, Request
from simulators import start_kubemark, start_kwok
from workloads import PODS, Results, delete_namespace, deploy, print_ratios

NODES, REPLICAS, DEPLOYMENTS = 100, 100, 30
# With more pods, the kubelets saturate two cores by themselves.
KUBEMARK_DEPLOYMENTS = 10
ADMISSION = "/apis/admissionregistration.k8s.io/v1"


def requests(plane: Plane, count: int = 4000) -> Results:
    def cost(all_requests: Iterable[Request], media: str, workers: int = 16) -> float:
        before = plane.cpu()
        plane.send(all_requests, media, workers)
        time.sleep(0.5)
        return (plane.cpu() - before) * 1e6

    charts = [Chart("load", f"d{number}") for number in range(100)]
    creates = [
        Request("POST", PODS, charts[it % 100].pod(f"p{it}", schedulerName="none"))
        for it in range(count)
    ]
    # Kubernetes' first creates cost more than later ones, so the encodings take turns.
    turns = [JSON, PROTOBUF, PROTOBUF, JSON, PROTOBUF, JSON, JSON, PROTOBUF]
    created, size = {JSON: 0.0, PROTOBUF: 0.0}, count // len(turns)
    for turn, media in enumerate(turns):
        created[media] += cost(creates[turn * size :][:size], media)
    half = count // 2
    patch = {"metadata": {"annotations": {"a": "b"}}}
    patches = [Request("PATCH", f"{PODS}/p{it}", patch) for it in range(half)]
    lists = [Request("GET", PODS)] * 5
    listed = count * len(lists)
    return {
        "create as protobuf: CPU, µs": created[PROTOBUF] / half,
        "create as JSON: CPU, µs": created[JSON] / half,
        "patch: CPU, µs": cost(patches, PROTOBUF) / half,
        "JSON list: CPU per pod, µs": cost(lists, JSON, 1) / listed,
        "protobuf list: CPU per pod, µs": cost(lists, PROTOBUF, 1) / listed,
    }


def guard_pods(plane: Plane) -> None:
    """Adds a webhook that changes new pods, and a policy that checks new and changed ones."""

    def rules(*operations: str) -> list[object]:
        pods = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}
        return [pods | {"operations": operations}]

    plane.spawn("webhook", "client", "webhook")
    log = plane.directory / "webhook.log"
    plane.wait("the webhook", lambda: "\n" in log.read_text())
    webhook = {
        "name": "injector.example.com",
        "clientConfig": json.loads(log.read_text()),
        "rules": rules("CREATE"),
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    checks = [
        "object.metadata.labels.injected == 'true'",
        "object.spec.containers.all(c, 'memory' in c.resources.limits)",
        "object.spec.containers.all(c, c.image.startsWith('registry.example/'))",
    ]
    policy = {
        "matchConstraints": {"resourceRules": rules("CREATE", "UPDATE")},
        "validations": [{"expression": it} for it in checks],
    }
    binding = {"policyName": "pods", "validationActions": ["Deny"]}
    objects: dict[str, dict[str, object]] = {
        "mutatingwebhookconfigurations": {"webhooks": [webhook]},
        "validatingadmissionpolicies": {"spec": policy},
        "validatingadmissionpolicybindings": {"spec": binding},
    }
    for plural, fields in objects.items():
        body = {"metadata": {"name": "pods"}, **fields}
        plane.request("POST", f"{ADMISSION}/{plural}", body)


def lifecycle(
    start_nodes: Callable[[Plane, int], None],
    deployments: int,
    is_guarded: bool,
    plane: Plane,
) -> Results:
    if is_guarded:
        guard_pods(plane)
    start_nodes(plane, NODES)
    pods, before = deployments * REPLICAS, plane.cpu()
    deploy(plane, "load", deployments, REPLICAS, False)
    running, memory = plane.cpu(), plane.memory_mib()
    if is_guarded and plane.items(f"{PODS}?labelSelector=!injected"):
        sys.exit("a pod has not passed the webhook")
    before_deletion = plane.cpu()
    delete_namespace(plane, "load")
    return {
        "run: CPU per pod, ms": (running - before) / pods * 1e3,
        "run: peak RSS, MiB": memory,
        "delete: CPU per pod, ms": (plane.cpu() - before_deletion) / pods * 1e3,
        "delete: peak RSS, MiB": plane.memory_mib(),
    }


WORKLOADS: dict[str, Callable[[Plane], Results]] = {
    "requests": requests,
    "hollow": partial(lifecycle, Plane.start_nodes, DEPLOYMENTS, False),
    "kwok": partial(lifecycle, start_kwok, DEPLOYMENTS, False),
    "kwok-webhook": partial(lifecycle, start_kwok, DEPLOYMENTS, True),
    "kubemark": partial(lifecycle, start_kubemark, KUBEMARK_DEPLOYMENTS, False),
    "kubemark-webhook": partial(lifecycle, start_kubemark, KUBEMARK_DEPLOYMENTS, True),
}


def compare(pintle: str, only: list[str] | None, rounds: int) -> None:
    """Requests, and pods on 100 nodes of each simulator, beside Kubernetes"""

    def measure(name: str, is_real: bool) -> Results:
        with Plane(pintle, is_real) as plane:
            return WORKLOADS[name](plane)

    is_isolated = isolate()
    for name in only or WORKLOADS:
        if name.startswith("kubemark") and not is_isolated:
            print(f"{name}: not measured, since it needs root")
            continue
        print(name, flush=True)
        print_ratios(
            [(measure(name, False), measure(name, True)) for _ in range(rounds)]
        )
