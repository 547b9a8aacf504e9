"""A large cluster under Kubernetes' SLOs, before and after its server is killed."""

import json
import statistics
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack
from datetime import datetime

from charts import Chart
from nodes import RealNode, check_feed, isolate, realistic_flags
from planes import JSON, PROTOBUF, TABLE, Plane, cpu_seconds, memory_mib
from workloads import PODS, deploy, in_parallel, report

# The Deployments in one namespace.
BATCH = 100
REFERENCE_NODES = 500


def measure_latencies(plane: Plane, apps: int, count: int) -> None:
    """Creates and deletes ten pods of Services a second, and lists meanwhile."""
    seconds: dict[str, list[float]] = {}
    created: dict[str, float] = {}
    start = time.monotonic()

    def timed(name: str, call: Callable[[], object]) -> None:
        begin = time.monotonic()
        call()
        seconds.setdefault(name, []).append(time.monotonic() - begin)

    def change(number: int) -> None:
        time.sleep(max(0, start + number / 10 - time.monotonic()))
        name = f"probe-{number}"
        body = Chart("load", f"d{number % apps}").pod(name)
        body["metadata"]["labels"]["probe"] = "true"
        created[name] = time.monotonic()
        timed("write", lambda: plane.request("POST", PODS, body))
        time.sleep(6)
        timed("write", lambda: plane.request("DELETE", f"{PODS}/{name}"))
        if number % 10 == 0:
            timed("list of a namespace's pods", lambda: plane.download(PODS))
        if number in (0, count // 2):
            name, accept = ("JSON", JSON) if number == 0 else ("protobuf", PROTOBUF)
            timed(
                f"{name} list of all pods",
                lambda: plane.download("/api/v1/pods", accept),
            )

    def watch() -> None:
        for line in plane.open(
            "GET",
            f"{PODS}?watch=1&labelSelector=probe&fieldSelector=status.phase=Running",
        ):
            if begin := created.pop(
                json.loads(line)["object"]["metadata"]["name"], None
            ):
                seconds.setdefault("pod start", []).append(time.monotonic() - begin)

    threading.Thread(target=watch, daemon=True).start()
    before = plane.cpu()
    in_parallel(count, change, 100)
    report("cores in use", (plane.cpu() - before) / (time.monotonic() - start))
    report("pods that did not start", len(created))
    for name, all_seconds in seconds.items():
        report(f"p99 of {name}, s", sorted(all_seconds)[len(all_seconds) * 99 // 100])


def measure_lists(plane: Plane, pods: int) -> None:
    """Lists all pods in each format, and reports the median of three times."""
    medians = {}
    for name, accept in (("JSON", JSON), ("protobuf", PROTOBUF), ("Table", TABLE)):
        seconds = []
        for _ in range(3):
            begin = time.monotonic()
            size = plane.request("GET", "/api/v1/pods", None, accept)
            seconds.append(time.monotonic() - begin)
        medians[name] = statistics.median(seconds)
        report(f"{name} list of all pods, s", medians[name])
        report(
            f"{name} list of all pods, times JSON's", medians[name] / medians["JSON"]
        )
        report(f"{name} list of all pods, bytes per pod", size / pods)


def measure_idle(
    plane: Plane, name: str, nodes: int, empty_mib: float, seconds: int
) -> float:
    """Reports the cost per node while nothing changes, and what the simulator takes. Returns the server's cores."""
    simulator = plane.processes["nodes"].pid
    before, simulator_before = plane.cpu(), cpu_seconds(simulator)
    time.sleep(seconds)
    cores = (plane.cpu() - before) / seconds
    report(f"{name}: CPU per node, millicores", cores / nodes * 1e3)
    report(
        f"{name}: RSS per node, KiB",
        (plane.memory_mib("VmRSS") - empty_mib) / nodes * 1024,
    )
    report(f"{name}: open watches", plane.watches())
    report(
        f"{name}: simulator's cores",
        (cpu_seconds(simulator) - simulator_before) / seconds,
    )
    report(f"{name}: simulator's RSS, MiB", memory_mib(simulator, "VmRSS"))
    return cores


def start_batch(plane: Plane, first: int, count: int) -> tuple[float, float]:
    """Runs Deployments of 30 pods in a namespace of their own. Returns the CPU time and the time."""
    before, start = plane.cpu(), time.monotonic()
    namespace = f"load-{first // BATCH}" if first else "load"
    if first:
        plane.create_namespace(namespace)
    deploy(plane, namespace, count, 30, True)
    return plane.cpu() - before, time.monotonic() - start


def fill(plane: Plane, apps: int, idle_cores: float) -> None:
    """Fills a large cluster in turns with one of 500 nodes, since a machine's speed can change by half within minutes."""
    used = seconds = reference_used = 0.0
    reference_apps = 0
    with ExitStack() as stack:
        reference = None
        if apps > REFERENCE_NODES:
            reference = stack.enter_context(Plane(plane.pintle, False))
            reference.start_nodes(REFERENCE_NODES, *realistic_flags(plane.pintle))
        for first in range(0, apps, BATCH):
            count = min(BATCH, apps - first)
            cpu, elapsed = start_batch(plane, first, count)
            used, seconds = used + cpu, seconds + elapsed
            pods = 30 * (first + count)
            report(f"RSS with {pods} pods, MiB", plane.memory_mib("VmRSS"))
            report(f"store with {pods} pods, MiB", plane.store_mib())
            # Each of the small cluster's batches is in the middle of a fifth of the large one's.
            due = (first + count) * REFERENCE_NODES // apps
            if reference and reference_apps + BATCH // 2 <= due:
                reference_used += start_batch(reference, reference_apps, BATCH)[0]
                reference_apps += BATCH
    per_pod = used / (30 * apps)
    report("pods a second", 30 * apps / seconds)
    report("CPU per pod, ms", per_pod * 1e3)
    # The nodes renew their Leases whether or not pods start.
    added = used - idle_cores * seconds
    report("CPU per pod beyond the idle cost, ms", added / (30 * apps) * 1e3)
    if reference_apps:
        reference_per_pod = reference_used / (30 * reference_apps)
        report("CPU per pod with 500 nodes, ms", reference_per_pod * 1e3)
        report("CPU per pod, times that with 500 nodes", per_pod / reference_per_pod)


def measure_restart(plane: Plane) -> None:
    watches = plane.watches()
    plane.kill("up")
    killed = time.monotonic()
    plane.start_pintle()
    report("after a kill: ready, s", time.monotonic() - killed)
    plane.create_namespace("after")
    deploy(plane, "after", 1, 1, True)
    report("after a kill: a new Deployment runs, s", time.monotonic() - killed)
    # Longer than the node monitor's grace period.
    time.sleep(50)
    report("after a kill: open watches, % of before", 100 * plane.watches() / watches)
    leases = plane.items(
        "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
    )
    renewed = (
        datetime.fromisoformat(it["spec"]["renewTime"]).timestamp() for it in leases
    )
    report(
        "after a kill: nodes with an expired Lease",
        sum(it < time.time() - 40 for it in renewed),
    )


def report_health(plane: Plane, node: RealNode | None) -> None:
    report("peak RSS, MiB", plane.memory_mib())
    events = plane.items("/api/v1/events?fieldSelector=reason=NodeNotReady")
    report("NodeNotReady events", len(events))
    check_feed(plane)
    if node:
        node.report()


def full(pintle: str, nodes: int, seconds: int, window: int) -> None:
    """Nodes with 30 pods each, in Deployments of 30 with a Service and a NetworkPolicy; then a kill"""
    is_isolated = isolate()
    if not is_isolated:
        print("not measured: a real node, which needs root")
    with Plane(pintle, False) as plane:
        empty_mib = plane.memory_mib("VmRSS")
        plane.start_nodes(nodes, *realistic_flags(pintle))
        node = RealNode(plane) if is_isolated else None
        try:
            idle_cores = measure_idle(plane, "without pods", nodes, empty_mib, seconds)
            fill(plane, nodes, idle_cores)
            measure_idle(plane, "with pods", nodes, empty_mib, seconds)
            measure_lists(plane, 30 * nodes)
            measure_latencies(plane, min(100, nodes), 10 * window)
            report_health(plane, node)
            measure_restart(plane)
            report_health(plane, node)
        finally:
            if node:
                node.remove()
