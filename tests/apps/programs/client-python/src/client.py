#!/usr/bin/python3
import base64
import os
import sys
from pathlib import Path

from kubernetes import client, config, dynamic, watch
from kubernetes.stream import portforward, stream

POD = os.environ["POD"]

for path in sys.argv[1:]:
    nodes = client.CoreV1Api(config.new_client_from_config(path)).list_node()
    print("nodes", *(it.metadata.name for it in nodes.items))

config.load_kube_config(sys.argv[1])
core = client.CoreV1Api()
version = core.list_namespaced_config_map("default").metadata.resource_version
maps = dynamic.DynamicClient(client.ApiClient()).resources.get(api_version="v1", kind="ConfigMap")
events = watch.Watch().stream(core.list_namespaced_config_map, "default", resource_version=version)
for value in "12":
    note = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "note"}, "data": {"value": value}}
    maps.server_side_apply(body=note, namespace="default", field_manager="client")
    event = next(events)
    print(event["type"], event["object"].data["value"])


def execute(script, stdin=None):
    session = stream(
        client.CoreV1Api().connect_get_namespaced_pod_exec, POD, "default", command=["sh", "-c", script],
        stdin=bool(stdin), stdout=True, stderr=True, _preload_content=False,
    )
    if stdin:
        session.write_stdin(stdin)
    session.run_forever()
    return session.read_stdout(0), session.read_stderr(0), session.returncode


print("exec", *execute("printf out; printf err >&2; exit 3"))
text = base64.b64encode(Path("sent").read_bytes()).decode()
execute(f"head -c {len(text)} | base64 -d > copy", text)
Path("received").write_bytes(base64.b64decode(execute("base64 copy")[0]))

# Before version 37, the client misses a frame that shares a TLS record with the one before.
shell = stream(
    client.CoreV1Api().connect_get_namespaced_pod_exec, POD, "default", command=["sh"],
    stdin=True, stdout=True, stderr=True, _preload_content=False,
)
for _ in range(50):
    shell.write_stdin("echo out; echo err >&2\n")
    assert (shell.readline_stdout(timeout=20), shell.readline_stderr(timeout=20)) == ("out", "err")
shell.close()

socket = portforward(core.connect_get_namespaced_pod_portforward, POD, "default", ports="8080").socket(8080)
socket.sendall(b"GET / HTTP/1.0\r\n\r\n")
print("forward", b"".join(iter(lambda: socket.recv(4096), b"")).decode().splitlines()[-1])
