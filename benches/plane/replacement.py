"""What the replacement of a pod and an idle node cost, beside an earlier release."""

import json
import re
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from nodes import check_feed, feed_flags, isolate
from planes import Plane
from workloads import PODS, Results, await_replicas, deploy, print_ratios, report

APPS = 30
REPLICAS = 30
REPLACEMENTS = 150
REPLACEMENTS_PER_SECOND = 3
RELEASED_NODES = 200
SLICES = "/apis/discovery.k8s.io/v1/namespaces/load/endpointslices"


@dataclass
class Usage:
    seconds: float
    cores: float
    bytes_per_second: float


def loopback_bytes() -> int:
    return int(re.findall(r"\blo:\s*(\d+)", Path("/proc/net/dev").read_text())[0])


def usage_during(plane: Plane, action: Callable[[], None]) -> Usage:
    start = time.monotonic()
    cpu = plane.cpu()
    sent = loopback_bytes()
    action()
    seconds = time.monotonic() - start
    cores = (plane.cpu() - cpu) / seconds
    return Usage(seconds, cores, (loopback_bytes() - sent) / seconds)


class Deletions:
    """Deletes pods of each Deployment in turn, and notes the revisions that take them out of their slices."""

    def __init__(self, plane: Plane) -> None:
        self.plane = plane
        names = sorted(it["metadata"]["name"] for it in plane.items(PODS))
        turns = (names[turn::REPLICAS] for turn in range(REPLICAS))
        self.victims = [name for turn in turns for name in turn][:REPLACEMENTS]
        self.requested_at: dict[str, float] = {}
        self.removed_in: dict[str, int] = {}
        threading.Thread(target=self.watch_slices, daemon=True).start()

    def watch_slices(self) -> None:
        ready_by_slice: dict[str, set[str]] = {}
        for line in self.plane.open("GET", f"{SLICES}?watch=1"):
            changed = json.loads(line)["object"]
            metadata = changed["metadata"]
            ready = {
                it["targetRef"]["name"]
                for it in changed["endpoints"] or []
                if it["conditions"]["ready"]
            }
            for pod in ready_by_slice.get(metadata["name"], set()) - ready:
                self.removed_in[pod] = int(metadata["resourceVersion"])
            ready_by_slice[metadata["name"]] = ready

    def run(self) -> None:
        start = time.monotonic()
        for number, name in enumerate(self.victims):
            due = start + number / REPLACEMENTS_PER_SECOND
            time.sleep(max(0, due - time.monotonic()))
            self.requested_at[name] = time.time()
            self.plane.request("DELETE", f"{PODS}/{name}")
        # Delayed statuses and the last batches belong to the cost.
        time.sleep(5)
        await_replicas(self.plane, "load")

    def seconds_to_nodes(self, name: str, feed: Any) -> float:
        """From the request until 99 % of the nodes knew of the removal."""
        revision = self.removed_in[name]
        times = (it["unix_ms"] for it in feed["reached"] if it["revision"] >= revision)
        return float(min(times, default="inf")) / 1e3 - self.requested_at[name]


def measure(pintle: str, nodes: int) -> Results:
    with Plane(pintle, False) as plane:
        time.sleep(5)
        empty = usage_during(plane, lambda: time.sleep(10))
        plane.start_nodes(nodes, *feed_flags(pintle))
        deploy(plane, "load", APPS, REPLICAS, True)
        deletions = Deletions(plane)
        time.sleep(15)
        idle = usage_during(plane, lambda: time.sleep(50))
        busy = usage_during(plane, deletions.run)
        if feed := check_feed(plane):
            delays = [deletions.seconds_to_nodes(it, feed) for it in deletions.victims]
            report("slowest removal, to 99 % of the nodes, s", max(delays))
    seconds_each = busy.seconds / REPLACEMENTS
    sent = (busy.bytes_per_second - idle.bytes_per_second) * seconds_each
    results = {
        "replacement: CPU, ms": (busy.cores - idle.cores) * seconds_each * 1e3,
        "replacement: kB per node": sent / nodes / 1e3,
        "idle node: millicores": (idle.cores - empty.cores) / nodes * 1e3,
    }
    for name, value in results.items():
        report(f"{nodes} nodes, {name}", value)
    return results


def replace(pintle: str, released: str | None, nodes: int, rounds: int) -> None:
    """Three pod replacements a second, and idle nodes, beside the last release with 200 nodes"""
    if not isolate():
        print("without root, other traffic on loopback is counted too")
    pairs = []
    for _ in range(rounds):
        ours = measure(pintle, nodes)
        if released:
            pairs.append((ours, measure(released, RELEASED_NODES)))
    if pairs:
        print_ratios(pairs, "released")
