"""Measures the built-in proxy beside nginx, and its cost with many routes. Run it with `cargo xtask bench gateway`."""

import http.client
import json
import os
import re
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

ADDRESS = "192.0.2.1"
API_PORT, BACKEND_PORT, NGINX_PORT = 8001, 8080, 8081
ROUTES = 5000
INGRESSES = "/apis/networking.k8s.io/v1/namespaces/default/ingresses"
GATEWAY_API = "/apis/gateway.networking.k8s.io/v1/namespaces/default"

NETWORK = f"""
mkdir -p /run/pintle && mount -t tmpfs none /run/pintle
ip link set lo up && ip link add eth0 up type veth peer name peer && ip link set peer up
ip address add {ADDRESS}/24 dev eth0 && ip route add default via 192.0.2.254
"""
BACKEND = f"server {{ listen {BACKEND_PORT}; return 200 '{'x' * 512}'; }}"
# Not Debian's defaults, which log each request and open a connection to the backend for it.
PROXY = f"""
upstream backend {{ server {ADDRESS}:{BACKEND_PORT}; keepalive 256; keepalive_requests 1000000000; }}
server {{
  listen {NGINX_PORT} reuseport;
  location / {{
    proxy_pass http://backend; proxy_http_version 1.1; proxy_set_header Connection "";
    proxy_set_header Host $host; proxy_set_header X-Forwarded-For $remote_addr; proxy_set_header X-Forwarded-Proto $scheme;
  }}
}}"""


@contextmanager
def running(*command: str) -> Iterator[int]:
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL)
    try:
        yield process.pid
    finally:
        process.terminate()
        process.wait()


def nginx(name: str, workers: str, config: str) -> list[str]:
    path = Path(f"{name}.conf").absolute()
    path.write_text(
        f"daemon off; pid {path}.pid; error_log stderr; worker_processes {workers}; events {{}}"
        f"http {{ access_log off; keepalive_requests 1000000000; {config} }}"
    )
    return ["nginx", "-c", str(path)]


def request(port: int, method: str, path: str, host: str, body: object = None) -> int:
    connection = http.client.HTTPConnection("127.0.0.1", port)
    try:
        headers = {"Host": host, "Content-Type": "application/json"}
        connection.request(method, path, json.dumps(body) if body else None, headers)
        response = connection.getresponse()
        response.read()
        return response.status
    except ConnectionError:
        return 0
    finally:
        connection.close()


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def wait(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting for {what}")
        time.sleep(0.001)


def create(collection: str, kind: str, name: str, **fields: object) -> None:
    version = collection.split("/namespaces/")[0].split("/", 2)[2]
    body = {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}
    wait(name, lambda: request(API_PORT, "POST", collection, "localhost", body) == 201)


def create_route(number: int) -> None:
    rule = {
        "matches": [{"path": {"value": "/"}}],
        "backendRefs": [{"name": "web", "port": 80}],
    }
    spec = {
        "parentRefs": [{"name": "main"}],
        "hostnames": [f"r{number}.example"],
        "rules": [rule],
    }
    create(f"{GATEWAY_API}/httproutes", "HTTPRoute", f"r{number}", spec=spec)


def await_route(number: int) -> None:
    wait("a route", lambda: request(80, "GET", "/", f"r{number}.example") == 200)


def children(pid: int) -> list[int]:
    found: list[int] = []
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):
            found += map(int, (thread / "children").read_text().split())
    return found


def cpu_seconds(pid: int) -> float:
    """Of a process and its children."""
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    own = (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
    return own + sum(cpu_seconds(child) for child in children(pid))


def settle(pid: int) -> None:
    """Waits until the process is nearly idle."""
    before = -1.0
    while (now := cpu_seconds(pid)) - before > 0.1:
        before = now
        time.sleep(2)


def start_load(
    port: int, connections: int, seconds: int, host: str = "r0.example"
) -> "subprocess.Popen[str]":
    command = ["wrk", "-t1", f"-c{connections}", f"-d{seconds}", f"-HHost: {host}"]
    url = f"http://127.0.0.1:{port}/"
    return subprocess.Popen([*command, url], stdout=subprocess.PIPE, text=True)


def finish_load(load: "subprocess.Popen[str]") -> int:
    """Returns the number of requests, none of which may have failed."""
    report = load.communicate()[0]
    if "Non-2xx" in report or "Socket errors" in report:
        sys.exit(f"requests failed:\n{report}")
    return int(re.findall(r"(\d+) requests in", report)[0])


def compare(pintle: int, peer: int, kind: str, host: str) -> None:
    def cost(pid: int, port: int) -> float:
        before = cpu_seconds(pid)
        requests = finish_load(start_load(port, 64, 8, host))
        return (cpu_seconds(pid) - before) / requests * 1e6

    pairs = [(cost(pintle, 80), cost(peer, NGINX_PORT)) for _ in range(3)]
    ratio = statistics.median(ours / theirs for ours, theirs in pairs)
    runs = ", ".join(f"{ours:.1f}/{theirs:.1f}" for ours, theirs in pairs)
    print(f"{kind}: CPU per request {ratio:.2f} of nginx's (µs: {runs})", flush=True)


def measure_changes() -> None:
    load, delays = start_load(80, 2, 600), []
    for number in range(ROUTES, ROUTES + 50):
        start = time.monotonic()
        create_route(number)
        await_route(number)
        delays.append((time.monotonic() - start) * 1000)
        time.sleep(0.2)
    load.send_signal(signal.SIGINT)
    print(
        f"a new route works after {statistics.median(delays):.0f} ms (max {max(delays):.0f});"
        f" none of {finish_load(load)} requests failed meanwhile",
        flush=True,
    )


@contextmanager
def cluster(binary: str, *flags: str) -> Iterator[int]:
    with running(binary, "up", "--log-level=error", *flags) as pid:
        wait("the kubeconfig", Path("pintle-data/admin.kubeconfig").exists)
        wait("the API server", lambda: is_listening(6443))
        kubeconfig = "--kubeconfig=pintle-data/admin.kubeconfig"
        with running("kubectl", kubeconfig, "proxy", f"--port={API_PORT}"):
            wait(
                "the API", lambda: request(API_PORT, "GET", "/api", "localhost") == 200
            )
            yield pid
    # An adopted daemon would not be the next server's child.
    subprocess.run(["env", "PINTLE_STOP_NOW=1", binary, "down"], stdout=subprocess.DEVNULL, check=True)


def memory_mib(pid: int) -> float:
    """Once the allocator has returned what the start has freed."""
    settle(pid)
    time.sleep(15)
    paths = (Path(f"/proc/{it}/status") for it in [pid, *children(pid)])
    status = "".join(path.read_text() for path in paths)
    return sum(map(int, re.findall(r"RssAnon:\s+(\d+)", status))) / 1024


def create_gateway() -> None:
    create(
        "/api/v1/namespaces/kube-system/configmaps",
        "ConfigMap",
        "pintle-gateway",
        data={"sharedAddress": "*"},
    )
    ports = [{"port": 80}]
    create(
        "/api/v1/namespaces/default/services", "Service", "web", spec={"ports": ports}
    )
    create(
        "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices",
        "EndpointSlice",
        "web",
        metadata={"name": "web", "labels": {"kubernetes.io/service-name": "web"}},
        addressType="IPv4",
        ports=[{"name": "", "port": BACKEND_PORT}],
        endpoints=[{"addresses": [ADDRESS]}],
    )
    listener = {"name": "http", "port": 80, "protocol": "HTTP"}
    spec = {"gatewayClassName": "pintle", "listeners": [listener]}
    create(f"{GATEWAY_API}/gateways", "Gateway", "main", spec=spec)


def create_ingress() -> None:
    backend = {"service": {"name": "web", "port": {"number": 80}}}
    paths = [{"path": "/", "pathType": "Prefix", "backend": backend}]
    spec = {"rules": [{"host": "ingress.example", "http": {"paths": paths}}]}
    create(INGRESSES, "Ingress", "web", spec=spec)
    wait("the Ingress", lambda: request(80, "GET", "/", "ingress.example") == 200)


def measure(binary: str, is_cpu_only: bool) -> None:
    with cluster(binary) as pintle:
        create_gateway()
        create_route(0)
        await_route(0)
        create_ingress()
        with running(*nginx("proxy", "auto", PROXY)) as peer:
            settle(pintle)
            compare(pintle, peer, "HTTPRoute", "r0.example")
            compare(pintle, peer, "Ingress", "ingress.example")
        if is_cpu_only:
            return
        request(API_PORT, "DELETE", f"{INGRESSES}/web", "localhost")
        for number in range(1, ROUTES):
            create_route(number)
        settle(pintle)
        measure_changes()
    with cluster(binary) as pintle:
        await_route(ROUTES)
        with_proxy = memory_mib(pintle)
    with cluster(binary, "--disable=gateway-api") as pintle:
        without = memory_mib(pintle)
    added = with_proxy - without
    print(f"with {ROUTES} routes the proxy adds {added:.1f} MiB to {without:.1f}")


def main(binary: str, is_cpu_only: bool) -> None:
    subprocess.run(["sh", "-ec", NETWORK], check=True)
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        try:
            with running(*nginx("backend", "1", BACKEND)):
                measure(binary, is_cpu_only)
        finally:
            subprocess.run([binary, "down", "--purge"], stdout=subprocess.DEVNULL)


if __name__ == "__main__":
    main(sys.argv[1], "--cpu-only" in sys.argv)
