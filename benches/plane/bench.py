"""Measures the control plane at scale and beside Kubernetes' own. Run it with `cargo xtask bench plane`."""

import argparse
import json
import signal
import time
from collections.abc import Callable

from charts import NAME, Chart
from compare import WORKLOADS, compare
from definitions import crds
from full_size import full
from planes import Plane, cpu_seconds
from replacement import replace
from sizes import sizes
from streams import streams
from workloads import (
    PODS,
    Results,
    delete_namespace,
    deploy,
    in_parallel,
    print_ratios,
    report,
)


def growth(pintle: str) -> None:
    """Cost by the number of pods, with 30 on each node and all in one namespace"""
    for pods in (3000, 10_000, 30_000):
        with Plane(pintle, False) as plane:
            plane.start_nodes(pods // 30)
            before = plane.cpu()
            deploy(plane, "load", pods // 100, 100, False)
            report(f"{pods} pods: CPU per pod, ms", (plane.cpu() - before) / pods * 1e3)
            report(f"{pods} pods: peak RSS, MiB", plane.memory_mib())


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
        plane.start_nodes(5000, "--only-pods")
        print_ratios(
            [
                (measure(pintle, "kube-scheduler"), measure("kube-scheduler"))
                for _ in range(3)
            ]
        )


def churn(pintle: str) -> None:
    """Memory during an hour in which a namespace of 1,000 pods is created and deleted every 20 s"""
    with Plane(pintle, False) as plane:
        plane.start_nodes(100)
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
        if function in (compare, replace):
            command.add_argument(
                "--rounds", type=positive, default=3, help="default: 3"
            )
        if function is compare:
            command.add_argument("--only", nargs="+", choices=WORKLOADS)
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
