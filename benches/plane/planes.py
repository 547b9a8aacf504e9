"""Control planes on loopback ports: `pintle up --no-node`, or etcd with Kubernetes' own three programs."""

import base64
import http.client
import json
import os
import re
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, NamedTuple

JSON, PROTOBUF = "application/json", "application/vnd.kubernetes.protobuf"
STRATEGIC = "application/strategic-merge-patch+json"
TABLE = f"{JSON};as=Table;v=v1;g=meta.k8s.io"
# Enough for 8,192 nodes.
CLUSTER_CIDR = "--cluster-cidr=10.128.0.0/11"
MAX_IDLE_SECONDS = 10


class Request(NamedTuple):
    method: str
    path: str
    body: object = None


def free_ports(count: int) -> list[int]:
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [it.getsockname()[1] for it in sockets]
    for it in sockets:
        it.close()
    return ports


def cpu_seconds(pid: int) -> float:
    # The ID that clock_getcpuclockid(3) gives; /proc counts only in steps of 10 ms.
    return time.clock_gettime((~pid << 3) | 2)


def memory_mib(pid: int, field: str) -> float:
    status = Path(f"/proc/{pid}/status").read_text()
    return int(re.findall(rf"{field}:\s+(\d+)", status)[0]) / 1024


class Plane:
    """The processes of one control plane, and an administrator's client. All use TLS, RBAC and fsync."""

    def __init__(self, pintle: str, is_real: bool) -> None:
        self.pintle, self.is_real = pintle, is_real
        self.temporary = tempfile.TemporaryDirectory()
        self.directory = Path(self.temporary.name)
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        # The processes whose CPU and memory count.
        self.measured = (
            ["etcd", "api", "controllers", "scheduler"] if is_real else ["up"]
        )
        self.port, self.store_port, self.peer_port = free_ports(3)
        name = "super-admin.conf" if is_real else "admin.kubeconfig"
        self.kubeconfig = self.directory / name
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.local = threading.local()

    def __enter__(self) -> "Plane":
        try:
            if self.is_real:
                self.start_real()
            else:
                self.start_pintle()
            self.create_namespace("load")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for name in reversed(list(self.processes)):
            self.kill(name)
        self.temporary.cleanup()

    def spawn(self, name: str, *command: str) -> int:
        environment = os.environ | dict.fromkeys(
            ["HOME", "TMPDIR"], self.temporary.name
        )
        with open(self.directory / f"{name}.log", "ab") as log:
            self.processes[name] = subprocess.Popen(
                command, stdout=log, stderr=log, cwd=self.directory, env=environment
            )
        return self.processes[name].pid

    def kill(self, name: str) -> None:
        process = self.processes.pop(name)
        process.kill()
        process.wait()

    def start_pintle(self) -> None:
        ports = f"--api-port={self.port} --store-port={self.store_port}"
        flags = f"up --no-node --data-dir=. {ports} {CLUSTER_CIDR}"
        self.spawn("up", self.pintle, *flags.split())
        self.connect()

    def start_real(self) -> None:
        pki = self.directory / "pki"
        # Without a version, kubeadm would ask the internet for one.
        version = subprocess.check_output(["kubeadm", "version", "-o=short"], text=True)
        for phase in [
            "certs all --apiserver-cert-extra-sans=127.0.0.1",
            f"kubeconfig all --kubeconfig-dir={self.directory}",
        ]:
            command = f"kubeadm init phase {phase} --cert-dir={pki} --kubernetes-version={version}"
            subprocess.run(
                [*command.split(), "--apiserver-advertise-address=192.0.2.1"],
                check=True,
                capture_output=True,
            )
        for path in self.directory.glob("*.conf"):
            path.write_text(
                path.read_text().replace("192.0.2.1:6443", f"127.0.0.1:{self.port}")
            )
        store, peer = (
            f"https://127.0.0.1:{self.store_port}",
            f"http://127.0.0.1:{self.peer_port}",
        )
        etcd = f"""etcd --listen-client-urls={store} --advertise-client-urls={store} --listen-peer-urls={peer}
            --initial-advertise-peer-urls={peer} --initial-cluster=default={peer} --snapshot-count=10000
            --cert-file=pki/etcd/server.crt --key-file=pki/etcd/server.key --trusted-ca-file=pki/etcd/ca.crt
            --client-cert-auth --watch-progress-notify-interval=5s --log-level=error"""
        api = f"""kube-apiserver --advertise-address=192.0.2.1 --bind-address=127.0.0.1 --secure-port={self.port}
            --authorization-mode=Node,RBAC --enable-admission-plugins=NodeRestriction --client-ca-file=pki/ca.crt
            --etcd-servers={store} --etcd-cafile=pki/etcd/ca.crt --etcd-certfile=pki/apiserver-etcd-client.crt
            --etcd-keyfile=pki/apiserver-etcd-client.key --service-account-issuer=https://kubernetes.default.svc
            --service-account-key-file=pki/sa.pub --service-account-signing-key-file=pki/sa.key
            --service-cluster-ip-range=10.96.0.0/12 --tls-cert-file=pki/apiserver.crt
            --tls-private-key-file=pki/apiserver.key"""
        unthrottled = "--kube-api-qps=5000 --kube-api-burst=5000 --secure-port=0 --leader-elect=false"
        controllers = f"""kube-controller-manager --kubeconfig=controller-manager.conf {unthrottled} {CLUSTER_CIDR}
            --allocate-node-cidrs --use-service-account-credentials --root-ca-file=pki/ca.crt
            --service-account-private-key-file=pki/sa.key"""
        self.spawn("etcd", *etcd.split())
        self.spawn("api", *api.split())
        self.connect()
        self.allow_nodes()
        self.spawn("controllers", *controllers.split())
        self.spawn(
            "scheduler",
            *f"kube-scheduler --kubeconfig=scheduler.conf {unthrottled}".split(),
        )

    def allow_nodes(self) -> None:
        """Lets hollow nodes watch on Kubernetes what `pintle up` lets them."""
        rbac, proxy = "/apis/rbac.authorization.k8s.io/v1", "system:kube-proxy"
        resources = ["configmaps", "namespaces", "networkpolicies", "persistentvolumes"]
        impersonate = {
            "verbs": ["impersonate"],
            "resources": ["users"],
            "resourceNames": [proxy],
        }
        for kind, subject, rule in [
            ("Group", "system:nodes", impersonate),
            ("User", proxy, {"verbs": ["list", "watch"], "resources": resources}),
        ]:
            name = {"name": f"hollow:{subject}"}
            rules = [rule | {"apiGroups": ["", "networking.k8s.io"]}]
            self.request(
                "POST", f"{rbac}/clusterroles", {"metadata": name, "rules": rules}
            )
            binding = {
                "metadata": name,
                "roleRef": name | {"kind": "ClusterRole"},
                "subjects": [{"kind": kind, "name": subject}],
            }
            self.request("POST", f"{rbac}/clusterrolebindings", binding)

    def connect(self) -> None:
        self.wait("the kubeconfig", self.kubeconfig.exists)
        text = self.kubeconfig.read_text()

        def pem(key: str) -> str:
            return base64.b64decode(
                re.findall(rf'{key}-data"?: "?([\w+/=]+)', text)[0]
            ).decode()

        identity = self.directory / "client.pem"
        identity.write_text(f"{pem('client-certificate')}\n{pem('client-key')}")
        self.tls.load_cert_chain(identity)
        (self.directory / "ca.pem").write_text(pem("certificate-authority"))
        self.tls.load_verify_locations(self.directory / "ca.pem")
        self.wait("the API server", lambda: bool(self.request("GET", "/readyz")))

    def wait(
        self, what: str, condition: Callable[[], bool], interval: float = 0.1
    ) -> None:
        deadline = time.monotonic() + 1800
        while time.monotonic() < deadline:
            for name, process in self.processes.items():
                if process.poll() is not None:
                    sys.exit(
                        f"{name} exited:\n{(self.directory / f'{name}.log').read_text()[-2000:]}"
                    )
            try:
                if condition():
                    return
            except (OSError, http.client.HTTPException):
                pass
            time.sleep(interval)
        sys.exit(f"timed out waiting for {what}")

    def open(
        self,
        method: str,
        path: str,
        body: object = None,
        accept: str = JSON,
        media: str | None = None,
    ) -> http.client.HTTPResponse:
        """Sends a request on this thread's connection. Raises an HTTPException unless it succeeds."""
        connection = self.local.__dict__.pop("connection", None)
        # The server closes a connection that has been idle for long.
        if connection and time.monotonic() - self.local.used > MAX_IDLE_SECONDS:
            connection.close()
        connection = connection or http.client.HTTPSConnection(
            "127.0.0.1", self.port, context=self.tls, timeout=300
        )
        media = media or (STRATEGIC if method == "PATCH" else JSON)
        data = None if body is None else json.dumps(body).encode()
        connection.request(
            method, path, data, {"Content-Type": media, "Accept": accept}
        )
        response: http.client.HTTPResponse = connection.getresponse()
        if response.status >= 300:
            raise http.client.HTTPException(
                f"{method} {path}: {response.read()[:300]!r}"
            )
        self.local.connection, self.local.used = connection, time.monotonic()
        return response

    def request(
        self, method: str, path: str, body: object = None, accept: str = JSON
    ) -> int:
        """Returns the size of the response."""
        response = self.open(method, path, body, accept)
        return sum(map(len, iter(lambda: response.read(1 << 20), b"")))

    def send(
        self, requests: Iterable[Request], media: str = PROTOBUF, workers: int = 1
    ) -> None:
        """Sends requests through client-go."""
        lines = "".join(json.dumps(it._asdict()) for it in requests)
        command = ["client", "send", str(self.kubeconfig), media, str(workers)]
        subprocess.run(command, input=lines, text=True, check=True)

    def download(self, path: str, accept: str = JSON) -> None:
        """Reads a large response in another process, so that it delays none of this one's threads."""
        flags = "--silent --show-error --fail --http1.1 --noproxy * --cacert ca.pem --cert client.pem"
        url = f"https://127.0.0.1:{self.port}{path}"
        subprocess.run(
            ["curl", *flags.split(), "--header", f"Accept: {accept}", url],
            check=True,
            cwd=self.directory,
            stdout=subprocess.DEVNULL,
        )

    def items(self, path: str) -> list[Any]:
        return list(json.load(self.open("GET", path))["items"])

    def create_namespace(self, name: str) -> None:
        self.request("POST", "/api/v1/namespaces", {"metadata": {"name": name}})
        account = f"/api/v1/namespaces/{name}/serviceaccounts/default"
        self.wait("a ServiceAccount", lambda: bool(self.request("GET", account)))

    def start_nodes(self, count: int, *more: str) -> None:
        flags = f"hollow-nodes --count={count} --zones=3 --pods=110 --cpu=64"
        self.spawn(
            "nodes",
            self.pintle,
            *flags.split(),
            f"--kubeconfig={self.kubeconfig}",
            "--pki-dir=pki",
            *more,
        )
        log = self.directory / "nodes.log"
        self.wait(
            "the nodes' watches", lambda: "all nodes registered" in log.read_text()
        )
        self.await_nodes(count)

    def await_nodes(self, count: int) -> None:
        def is_ready(node: Any) -> bool:
            return "podCIDR" in node["spec"] and not node["spec"].get("taints")

        self.wait(
            "the nodes",
            lambda: sum(map(is_ready, self.items("/api/v1/nodes"))) == count,
            2,
        )

    def cpu(self) -> float:
        return sum(cpu_seconds(self.processes[name].pid) for name in self.measured)

    def memory_mib(self, field: str = "VmHWM") -> float:
        return sum(memory_mib(self.processes[it].pid, field) for it in self.measured)

    def store_mib(self) -> float:
        """The size that counts against the store's quota."""
        text = self.open("GET", "/metrics?component=etcd").read().decode()
        pattern = r"^etcd_mvcc_db_total_size_in_use_in_bytes (\S+)"
        return float(re.findall(pattern, text, re.MULTILINE)[0]) / 2**20

    def watches(self) -> float:
        """The open watches of stored resources, including the control plane's own."""
        text = self.open("GET", "/metrics").read().decode()
        pattern = r'apiserver_longrunning_requests{.*verb="WATCH".*} (\S+)'
        return sum(map(float, re.findall(pattern, text)))
