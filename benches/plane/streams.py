"""Many clients that stream one list at once, as upstream's kube-proxies do after a restart of their server."""

from planes import PROTOBUF, Plane
from workloads import Results, in_parallel, print_ratios, report

SLICES, ENDPOINTS, CLIENTS = 2000, 10, 1000
GROUP = "/apis/discovery.k8s.io/v1"
STREAM = "watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"
LAST_EVENT = b"k8s.io/initial-events-end"


def endpoint_slice(number: int) -> dict[str, object]:
    endpoints = [
        {
            "addresses": [f"10.{128 + it}.{number // 250}.{1 + number % 250}"],
            "conditions": {"ready": True, "serving": True, "terminating": False},
            "nodeName": f"node-{(number * 7 + it) % 1000}",
            "targetRef": {
                "kind": "Pod",
                "namespace": "load",
                "name": f"d{number}-{it}",
            },
        }
        for it in range(ENDPOINTS)
    ]
    return {
        "metadata": {
            "name": f"d{number}",
            "labels": {"kubernetes.io/service-name": f"d{number}"},
        },
        "addressType": "IPv4",
        "ports": [{"name": "http", "port": 8080}],
        "endpoints": endpoints,
    }


def measure(pintle: str) -> Results:
    def stream(_: int) -> None:
        response = plane.open("GET", f"{GROUP}/endpointslices?{STREAM}", None, PROTOBUF)
        seen = b""
        while LAST_EVENT not in seen:
            chunk = response.read1(1 << 20)
            if not chunk:
                raise EOFError("the stream ended before its last initial event")
            seen = seen[-len(LAST_EVENT) :] + chunk
        plane.local.__dict__.pop("connection").close()

    with Plane(pintle, False) as plane:
        # As Go's clients do. Some builds of OpenSSL prefer P-384, which costs the server a millisecond.
        plane.tls.set_ecdh_curve("X25519")
        path = f"{GROUP}/namespaces/load/endpointslices"
        in_parallel(SLICES, lambda it: plane.request("POST", path, endpoint_slice(it)))
        before = plane.cpu()
        in_parallel(CLIENTS, stream, CLIENTS)
        return {
            "CPU per client, ms": (plane.cpu() - before) / CLIENTS * 1e3,
            "peak RSS, MiB": plane.memory_mib(),
        }


def streams(pintle: str, released: str | None) -> None:
    """1,000 clients stream a list of 2,000 EndpointSlices as protobuf"""
    if released:
        print_ratios(
            [(measure(pintle), measure(released)) for _ in range(3)], "released"
        )
        return
    for name, value in measure(pintle).items():
        report(name, value)
