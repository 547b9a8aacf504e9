"""What the benchmarks of the control plane share: workloads, and the output of figures."""

import statistics
import subprocess
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from charts import Chart
from planes import Plane, Request

Results = dict[str, float]
PODS = "/api/v1/namespaces/load/pods"


def report(name: str, value: float) -> None:
    print(f"{name:50}{value:10.2f}", flush=True)


def in_parallel(count: int, call: Callable[[int], object], workers: int = 16) -> None:
    with ThreadPoolExecutor(workers) as pool:
        list(pool.map(call, range(count)))


def deploy(
    plane: Plane, namespace: str, count: int, replicas: int, with_network: bool
) -> None:
    """Creates Deployments, each with a Service and a NetworkPolicy if `with_network`, and waits for their pods."""
    objects = []
    for number in range(count):
        chart = Chart(namespace, f"d{number}")
        network = chart.network(f"d{(number + 1) % count}") if with_network else []
        objects += network + chart.workload(replicas)
    plane.send(Request("POST", path, body) for path, body in objects)
    await_replicas(plane, namespace)


def await_replicas(plane: Plane, namespace: str) -> None:
    subprocess.run(["client", "await", plane.kubeconfig, namespace], check=True)


def delete_namespace(plane: Plane, name: str) -> None:
    plane.request("DELETE", f"/api/v1/namespaces/{name}")
    plane.wait(
        "the deletion",
        lambda: not plane.items(
            f"/api/v1/namespaces?fieldSelector=metadata.name={name}"
        ),
        1,
    )


def print_ratios(
    rounds: list[tuple[Results, Results]], peer: str = "Kubernetes"
) -> None:
    for name in rounds[0][0]:
        ours, real = (
            statistics.median(pair[side][name] for pair in rounds) for side in (0, 1)
        )
        ratio = statistics.median(pair[0][name] / pair[1][name] for pair in rounds)
        print(
            f"{name:40} Pintle {ours:9.3f}  {peer} {real:9.3f}  ratio {ratio:.2f}",
            flush=True,
        )
