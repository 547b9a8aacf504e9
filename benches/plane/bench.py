"""Measures the control plane at scale and beside Kubernetes' own. Run it with `cargo xtask bench plane`."""

import argparse
import json
import signal
import time
from collections.abc import Callable
from functools import partial

from charts import NAME, Chart
from definitions import crds
from full_size import full
from planes import PROTOBUF, Plane, cpu_seconds
from replacement import replace
from sizes import sizes
from streams import streams
from workloads import PODS, Results, deploy, in_parallel, print_ratios, report


def delete_namespace(plane: Plane, name: str) -> None:
    plane.request("DELETE", f"/api/v1/namespaces/{name}")
    plane.wait(
        "the deletion",
        lambda: not plane.items(
            f"/api/v1/namespaces?fieldSelector=metadata.name={name}"
        ),
        1,
    )


def lifecycle(
    plane: Plane, nodes: int, pods: int, with_deletion: bool = True
) -> Results:
    plane.start_nodes(nodes, pods)
    before = plane.cpu()
    deploy(plane, "load", pods // 100, 100, False)
    running = plane.cpu()
    results = {
        "run: CPU per pod, ms": (running - before) / pods * 1e3,
        "run: peak RSS, MiB": plane.memory_mib(),
    }
    if with_deletion:
        delete_namespace(plane, "load")
        results["delete: CPU per pod, ms"] = (plane.cpu() - running) / pods * 1e3
        results["delete: peak RSS, MiB"] = plane.memory_mib()
    return results


def requests(plane: Plane, count: int = 2000) -> Results:
    def cost(calls: int, call: Callable[[int], object], workers: int = 16) -> float:
        before = plane.cpu()
        in_parallel(calls, call, workers)
        time.sleep(0.5)
        return (plane.cpu() - before) / calls * 1e6

    charts = [Chart("load", f"d{number}") for number in range(100)]
    patch = {"metadata": {"annotations": {"a": "b"}}}
    return {
        "create: CPU, µs": cost(
            count,
            lambda i: plane.request(
                "POST", PODS, charts[i % 100].pod(f"p{i}", schedulerName="none")
            ),
        ),
        "patch: CPU, µs": cost(
            count, lambda i: plane.request("PATCH", f"{PODS}/p{i}", patch)
        ),
        "JSON list: CPU per pod, µs": cost(20, lambda _: plane.request("GET", PODS), 1)
        / count,
        "protobuf list: CPU per pod, µs": cost(
            20, lambda _: plane.request("GET", PODS, None, PROTOBUF), 1
        )
        / count,
        "create, each pod different: CPU, µs": cost(
            count,
            lambda i: plane.request(
                "POST", PODS, charts[i % 100].pod(f"q{i}", schedulerName=f"none-{i}")
            ),
        ),
    }


def compare(pintle: str) -> None:
    """Requests, and 3,000 pods on 100 nodes, beside Kubernetes"""

    def measure(workload: Callable[[Plane], Results], is_real: bool) -> Results:
        with Plane(pintle, is_real) as plane:
            return workload(plane)

    for workload in (requests, partial(lifecycle, nodes=100, pods=3000)):
        print_ratios(
            [(measure(workload, False), measure(workload, True)) for _ in range(3)]
        )


def growth(pintle: str) -> None:
    """Cost by the number of pods, with 30 on each node and all in one namespace"""
    for pods in (3000, 10_000, 30_000):
        with Plane(pintle, False) as plane:
            for name, value in lifecycle(plane, pods // 30, pods, False).items():
                report(f"{pods} pods, {name}", value)


def scheduler(pintle: str, count: int = 1000) -> None:
    """Each scheduler as a process of its own, on Pintle's API server with 5,000 nodes"""

    def constraints(kind: str, app: str) -> dict[str, object]:
        selector = {"labelSelector": {"matchLabels": {NAME: app}}}
        zone = {
            "topologyKey": "topology.kubernetes.io/zone",
            "maxSkew": 1,
            "whenUnsatisfiable": "DoNotSchedule",
        }
        apart = {
            "requiredDuringSchedulingIgnoredDuringExecution": [
                selector | {"topologyKey": "kubernetes.io/hostname"}
            ]
        }
        kinds: dict[str, dict[str, object]] = {
            "spread": {"topologySpreadConstraints": [selector | zone]},
            "anti-affinity": {"affinity": {"podAntiAffinity": apart}},
        }
        return {"affinity": None, **kinds.get(kind, {})}

    def bind(pid: int, kind: str, pods: int) -> float:
        app, before = f"a{time.monotonic_ns()}", cpu_seconds(pid)
        chart = Chart("load", app)
        spec = constraints(kind, app) | {"schedulerName": "measured"}
        in_parallel(
            pods, lambda i: plane.request("POST", PODS, chart.pod(f"{app}-{i}", **spec))
        )
        plane.wait(
            "bindings",
            lambda: not plane.items(
                f"{PODS}?fieldSelector=status.phase=Pending&limit=1"
            ),
            0.5,
        )
        return cpu_seconds(pid) - before

    def measure(*command: str) -> Results:
        pid = plane.spawn(
            "scheduler", *command, "--config=scheduler.json", "--secure-port=0"
        )
        bind(pid, "plain", 10)
        results = {
            f"{kind}: pods per CPU second": count / bind(pid, kind, count)
            for kind in ("plain", "spread", "anti-affinity")
        }
        plane.kill("scheduler")
        plane.request("DELETE", PODS, {"gracePeriodSeconds": 0})
        return results

    with Plane(pintle, False) as plane:
        config = {
            "apiVersion": "kubescheduler.config.k8s.io/v1",
            "kind": "KubeSchedulerConfiguration",
            "clientConnection": {
                "kubeconfig": str(plane.kubeconfig),
                "qps": 5000,
                "burst": 5000,
            },
            "leaderElection": {"leaderElect": False},
            "profiles": [{"schedulerName": "measured"}],
        }
        (plane.directory / "scheduler.json").write_text(json.dumps(config))
        plane.start_nodes(5000, 0, "--only-pods")
        print_ratios(
            [
                (measure(pintle, "kube-scheduler"), measure("kube-scheduler"))
                for _ in range(3)
            ]
        )


def churn(pintle: str) -> None:
    """Memory during an hour in which a namespace of 1,000 pods is created and deleted every 20 s"""
    with Plane(pintle, False) as plane:
        plane.start_nodes(100, 1000)
        start = time.monotonic()
        while (elapsed := time.monotonic() - start) < 3600:
            plane.create_namespace("churn")
            deploy(plane, "churn", 20, 50, True)
            delete_namespace(plane, "churn")
            report(f"RSS after {elapsed:.0f} s, MiB", plane.memory_mib("VmRSS"))
            time.sleep(max(0, start + elapsed + 20 - time.monotonic()))


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pintle")
    commands = parser.add_subparsers(required=True)
    functions: list[Callable[..., None]] = [
        compare,
        growth,
        scheduler,
        full,
        replace,
        streams,
        churn,
        crds,
        sizes,
    ]
    for function in functions:
        command = commands.add_parser(function.__name__, help=function.__doc__)
        command.set_defaults(run=function)
        if function is full:
            command.add_argument(
                "--nodes", type=positive, default=5000, help="default: 5000"
            )
            command.add_argument(
                "--seconds",
                type=positive,
                default=60,
                help="of each idle measurement; default: 60",
            )
            command.add_argument(
                "--window",
                type=positive,
                default=300,
                help="seconds of the latencies; default: 300, as in Kubernetes' SLOs",
            )
        if function in (replace, streams):
            command.add_argument("--released", help="the binary to compare with")
        if function is replace:
            command.add_argument(
                "--nodes", type=positive, default=1000, help="default: 1000"
            )
            command.add_argument(
                "--rounds", type=positive, default=3, help="default: 3"
            )
        if function is crds:
            command.add_argument(
                "--changes", type=positive, default=5, help="per round; default: 5"
            )
            command.add_argument(
                "--pause", type=float, default=7, help="in seconds; default: 7"
            )
    arguments = vars(parser.parse_args())
    # Stops the servers, as Ctrl-C does.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    arguments.pop("run")(**arguments)
