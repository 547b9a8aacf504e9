"""Nodes that other projects simulate: kwok's, which share one client, and kubemark's, which are kubelets."""

import json
import os
import subprocess

from planes import Plane, Request, free_ports

CAPACITY = {"cpu": "64", "memory": "256Gi"}
ZONE = "topology.kubernetes.io/zone"
# A kubelet looks up its own name. kubemark also ignores TMPDIR, and leaves its files behind.
KUBEMARK = (
    'mount --bind hosts /etc/hosts && mount -t tmpfs none /tmp && exec kubemark "$@"'
)
# The stages that kwok's manual calls fast, as files of its Go module.
KWOK_STAGES = [
    "node/fast/node-initialize",
    "node/heartbeat-with-lease/node-heartbeat-with-lease",
    "pod/fast/pod-ready",
    "pod/fast/pod-complete",
    "pod/fast/pod-delete",
]


def start_kwok(plane: Plane, count: int) -> None:
    def node(number: int) -> Request:
        name = f"kwok-{number}"
        labels = {
            "kubernetes.io/hostname": name,
            "kubernetes.io/os": "linux",
            ZONE: f"zone-{number % 3}",
        }
        capacity = CAPACITY | {"pods": "110"}
        body = {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": name, "labels": labels},
            "status": {"capacity": capacity, "allocatable": capacity},
        }
        return Request("POST", "/api/v1/nodes", body)

    locate = ["go", "list", "-m", "-f={{.Dir}}", "sigs.k8s.io/kwok"]
    here = os.path.dirname(__file__)
    module = subprocess.check_output(locate, cwd=f"{here}/upstream", text=True).strip()
    plane.spawn(
        "nodes",
        "kwok",
        *(f"--config={module}/kustomize/stage/{it}.yaml" for it in KWOK_STAGES),
        f"--kubeconfig={plane.kubeconfig}",
        "--manage-all-nodes",
        "--node-ip=192.0.2.1",
        "--node-lease-duration-seconds=40",
    )
    plane.send(map(node, range(count)))
    plane.await_nodes(count)


def start_kubemark(plane: Plane, count: int) -> None:
    """The kubelets listen on every address, so this needs a network namespace."""
    capacity = ",".join(f"{name}={amount}" for name, amount in CAPACITY.items())
    addresses = [f"192.0.2.{10 + number}" for number in range(count)]
    hosts = (f"{it} kubemark-{number}\n" for number, it in enumerate(addresses))
    (plane.directory / "hosts").write_text("".join(hosts))
    batch = "".join(f"address replace {it}/24 dev eth0\n" for it in addresses)
    subprocess.run(["ip", "-batch", "-"], input=batch, text=True, check=True)
    for number, port in enumerate(free_ports(count)):
        name = f"kubemark-{number}"
        plane.spawn(
            name,
            *["unshare", "--mount", "sh", "-c", KUBEMARK, "sh"],
            "--morph=kubelet",
            f"--name={name}",
            f"--kubeconfig={node_kubeconfig(plane, name)}",
            f"--kubelet-port={port}",
            "--kubelet-read-only-port=0",
            f"--node-labels={ZONE}=zone-{number % 3}",
            f"--extended-resources={capacity}",
            "--use-host-image-service=false",
        )
    plane.await_nodes(count)


def node_kubeconfig(plane: Plane, name: str) -> str:
    """Gives a node its own certificate, so that the Node authorizer and NodeRestriction see its requests."""
    sign = f"""openssl req -x509 -CA pki/ca.crt -CAkey pki/ca.key -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc
        -subj /O=system:nodes/CN=system:node:{name} -addext basicConstraints=CA:false
        -addext extendedKeyUsage=clientAuth -keyout {name}.key -out {name}.crt"""
    subprocess.run(sign.split(), cwd=plane.directory, check=True, capture_output=True)
    cluster = {
        "server": f"https://127.0.0.1:{plane.port}",
        "certificate-authority": "ca.pem",
    }
    user = {"client-certificate": f"{name}.crt", "client-key": f"{name}.key"}
    config = {
        "clusters": [{"name": name, "cluster": cluster}],
        "users": [{"name": name, "user": user}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
        "current-context": name,
    }
    (plane.directory / f"{name}.json").write_text(json.dumps(config))
    return f"{name}.json"
