"""Each interface at a usual size and at ten times that, beside its peer, in one table."""

import base64
import http.client
import io
import json
import os
import random
import resource
import shutil
import statistics
import subprocess
import sys
import tarfile
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path

from planes import (
    JSON,
    PROTOBUF,
    STRATEGIC,
    TABLE,
    Plane,
    cpu_seconds,
    free_ports,
    memory_mib,
)
from workloads import PODS, in_parallel

ROUNDS = 3
MAX_GROWTH = 15


class Costs:
    """The CPU seconds and peak MiB of each row, summed over the servers and the row's command."""

    def __init__(self, servers: list[int]) -> None:
        self.servers = servers
        self.rows: dict[str, tuple[float, float]] = {}

    def measure(self, row: str, work: Callable[[], object]) -> None:
        for pid in self.servers:
            Path(f"/proc/{pid}/clear_refs").write_text("5")
        before = sum(map(cpu_seconds, self.servers))
        work()
        cpu = sum(map(cpu_seconds, self.servers)) - before
        self.rows[row] = cpu, sum(memory_mib(it, "VmHWM") for it in self.servers)

    def command(self, row: str, *words: str, **variables: str) -> None:
        # A child of this process would inherit its peak memory.
        with tempfile.NamedTemporaryFile("r") as peak:
            timed = ["/usr/bin/time", "--format=%M", f"--output={peak.name}", *words]
            child = subprocess.Popen(
                timed,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                env=os.environ | variables,
            )
            ended: list[tuple[int, int, resource.struct_rusage]] = []
            self.measure(row, lambda: ended.append(os.wait4(child.pid, 0)))
            _, child.returncode, usage = ended[0]
            if child.returncode:
                sys.exit(f"{words} failed")
            cpu, memory = self.rows[row]
            self.rows[row] = (
                cpu + usage.ru_utime + usage.ru_stime,
                memory + int(peak.read()) / 1024,
            )


@contextmanager
def member(
    etcd: list[str],
) -> Iterator[tuple[Costs, str, Callable[[str, str, str], None], str]]:
    """Starts a store, and yields its costs, its endpoint, a function that sends a request, and a scratch directory."""
    port, peer = free_ports(2)
    url, peer_url = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{peer}"
    flags = f"""--listen-client-urls={url} --advertise-client-urls={url} --listen-peer-urls={peer_url}
        --initial-advertise-peer-urls={peer_url} --initial-cluster=default={peer_url}"""
    connection = http.client.HTTPConnection("127.0.0.1", port)

    def send(method: str, path: str, body: str) -> None:
        connection.request(
            method, path, body, {"Content-Type": "application/x-www-form-urlencoded"}
        )
        response = connection.getresponse()
        answer = response.read()
        if response.status >= 300:
            raise http.client.HTTPException(f"{path}: {answer[:300]!r}")

    with tempfile.TemporaryDirectory() as directory, closing(connection):
        server = subprocess.Popen(
            [*etcd, *flags.split()], cwd=directory, stderr=subprocess.DEVNULL
        )
        try:
            for _ in range(600):
                try:
                    send("GET", "/health", "")
                    break
                except (OSError, http.client.HTTPException):
                    connection.close()
                    time.sleep(0.1)
            yield Costs([server.pid]), url, send, directory
        finally:
            server.kill()
            server.wait()


def encoded(text: str | bytes) -> str:
    return base64.b64encode(text.encode() if isinstance(text, str) else text).decode()


def store(program: Callable[[str], list[str]], scale: int) -> Costs:
    """10,000 keys with values of 200 random bytes"""
    rng = random.Random(scale)
    keys = [f"/app/{rng.getrandbits(64):x}" for _ in range(10_000 * scale)]
    everything = json.dumps({"key": encoded("/app/"), "range_end": encoded("/app0")})
    with member(program("etcd")) as (costs, url, send, directory):

        def load() -> None:
            for start in range(0, len(keys), 100):
                puts = [
                    {
                        "request_put": {
                            "key": encoded(it),
                            "value": encoded(rng.randbytes(200)),
                        }
                    }
                    for it in keys[start : start + 100]
                ]
                send("POST", "/v3/kv/txn", json.dumps({"success": puts}))

        def put_large() -> None:
            for number in range(20):
                pair = {
                    "key": encoded(f"/large/{number}"),
                    "value": encoded(rng.randbytes(100_000 * scale)),
                }
                send("POST", "/v3/kv/put", json.dumps(pair))

        costs.measure("JSON: transactions of 100 puts", load)
        costs.measure("JSON: range", lambda: send("POST", "/v3/kv/range", everything))
        costs.measure("JSON: 20 puts of 100 kB", put_large)
        snapshot = f"{directory}/snapshot"
        for words in [
            "get --prefix /app/",
            "get --prefix /app/ -w json",
            "get --prefix /app/ --sort-by=MODIFY --limit=10",
            "endpoint hashkv",
            "snapshot save FILE",
            "del --prefix /app/",
            "defrag",
        ]:
            given = [it.replace("FILE", snapshot) for it in words.split()]
            costs.command(
                f"gRPC: `etcdctl {words}`",
                *program("etcdctl"),
                f"--endpoints={url}",
                "--command-timeout=1m",
                *given,
            )
        costs.servers = []
        costs.command(
            "`etcdutl snapshot status`",
            *program("etcdutl"),
            "snapshot",
            "status",
            snapshot,
        )
        costs.command(
            "`etcdutl snapshot restore`",
            *program("etcdutl"),
            "snapshot",
            "restore",
            snapshot,
            f"--data-dir={directory}/new",
        )
    return costs


def store_v2(program: Callable[[str], list[str]], scale: int) -> Costs:
    """500 keys in 50 directories"""
    rng = random.Random(scale)
    with member([*program("etcd"), "--enable-v2"]) as (costs, url, send, _):

        def load() -> None:
            for number in range(500 * scale):
                send(
                    "PUT",
                    f"/v2/keys/app/{number % 50}/{number}",
                    f"value={rng.randbytes(100).hex()}",
                )

        costs.measure("v2: puts", load)
        costs.measure(
            "v2: recursive listing",
            lambda: send("GET", "/v2/keys/app?recursive=true", ""),
        )
        for words in ["ls --recursive /app", "rm --recursive /app"]:
            costs.command(
                f"v2: `etcdctl {words}`",
                *program("etcdctl"),
                f"--endpoints={url}",
                *words.split(),
                ETCDCTL_API="2",
            )
    return costs


def api(pintle: str, is_real: bool, scale: int) -> Costs:
    """50 pods with 50 variables each"""
    rng = random.Random(scale)

    def variables() -> list[dict[str, str]]:
        return [
            {"name": f"V{it}", "value": rng.randbytes(12).hex()}
            for it in range(50 * scale)
        ]

    def pod(name: str) -> dict[str, object]:
        spec = {
            "schedulerName": "none",
            "automountServiceAccountToken": False,
            "containers": [{"name": "a", "image": "a", "env": variables()}],
        }
        return {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": name},
            "spec": spec,
        }

    def annotated() -> dict[str, object]:
        return {
            "metadata": {"annotations": {it["name"]: it["value"] for it in variables()}}
        }

    def operations() -> list[dict[str, str]]:
        return [
            {
                "op": "add",
                "path": f"/metadata/annotations/{it['name']}",
                "value": it["value"],
            }
            for it in variables()
        ]

    with Plane(pintle, is_real) as plane:
        costs = Costs([plane.processes[it].pid for it in plane.measured])
        # The controllers' start is no cost of the first row.
        time.sleep(5)

        def each(
            row: str,
            method: str,
            path: str,
            body: Callable[[str], object],
            media: str = JSON,
            accept: str = JSON,
        ) -> None:
            def send(number: int) -> None:
                plane.open(
                    method, PODS + path.format(number), body(str(number)), accept, media
                ).read()

            costs.measure(f"API: {row}", lambda: in_parallel(50, send, 4))

        each("create", "POST", "", lambda it: pod(f"p{it}"))
        each(
            "create, read as YAML",
            "POST",
            "",
            lambda it: pod(f"y{it}"),
            "application/yaml",
        )
        each(
            "apply",
            "PATCH",
            "/a{}?fieldManager=a",
            lambda it: pod(f"a{it}"),
            "application/apply-patch+yaml",
        )
        each("get", "GET", "/p{}", lambda _: None)
        stored = {
            str(it): json.load(plane.open("GET", f"{PODS}/p{it}")) for it in range(50)
        }
        each(
            "update",
            "PUT",
            "/p{}",
            lambda it: stored[it]
            | {"metadata": {"name": f"p{it}", "labels": {"a": "b"}}},
        )
        each(
            "merge patch",
            "PATCH",
            "/p{}",
            lambda _: annotated(),
            "application/merge-patch+json",
        )
        each("strategic merge patch", "PATCH", "/p{}", lambda _: annotated(), STRATEGIC)
        each(
            "JSON patch",
            "PATCH",
            "/p{}",
            lambda _: operations(),
            "application/json-patch+json",
        )
        for name, accept in [
            ("JSON", JSON),
            ("protobuf", PROTOBUF),
            ("a table", TABLE),
        ]:
            each(f"list as {name}", "GET", "", lambda _: None, JSON, accept)
        each("delete", "DELETE", "/p{}", lambda _: None)
    return costs


def commands(pintle: str, scale: int) -> Costs:
    """500 ConfigMaps of 4 kB"""
    rng = random.Random(scale)
    with Plane(pintle, False) as plane, tempfile.TemporaryDirectory() as other:
        maps = [
            {"metadata": {"name": f"c{it}"}, "data": {"a": rng.randbytes(2000).hex()}}
            for it in range(500 * scale)
        ]
        in_parallel(
            len(maps),
            lambda it: plane.request(
                "POST", "/api/v1/namespaces/load/configmaps", maps[it]
            ),
        )
        costs = Costs([plane.processes["up"].pid])
        for words in ["status", "snapshot save", "snapshot list", "snapshot verify"]:
            costs.command(
                f"`pintle {words}`",
                pintle,
                *words.split(),
                f"--data-dir={plane.directory}",
            )
        snapshot = next(plane.directory.glob("snapshots/*.snapshot"))
        costs.servers = []
        costs.command(
            "`pintle snapshot restore`",
            pintle,
            "snapshot",
            "restore",
            str(snapshot),
            f"--data-dir={other}/new",
        )
    return costs


def archive_of_files(path: str, scale: int) -> None:
    """1,000 files of up to 20 kB, in 50 directories"""
    rng = random.Random(scale)
    with tarfile.open(path, "w:gz", compresslevel=1) as archive:
        for number in range(1000 * scale):
            text = rng.randbytes(rng.randrange(10_000)).hex().encode()
            entry = tarfile.TarInfo(f"{number % 50}/{number}")
            entry.size = len(text)
            archive.addfile(entry, io.BytesIO(text))


def volumes(pintle: str, scale: int) -> Costs:
    """100 volumes, and as many in the trash"""
    costs = Costs([])
    with tempfile.TemporaryDirectory() as directory:
        for number in range(200 * scale):
            name = f"pvc-{number}"
            place = f".trash/{name}@20270101T000000.000Z" if number % 2 else name
            volume = Path(directory, "volumes", place)
            (volume / "data").mkdir(parents=True)
            record = {
                "version": 1,
                "persistentVolume": name,
                "claim": f"default/{name}",
                "reclaimPolicy": "Delete",
                "type": "directory",
                "size": 1 << 30,
                "storageClass": "local",
                "accessModes": ["ReadWriteOnce"],
            }
            (volume / "volume.json").write_text(json.dumps(record))
        archive_of_files(f"{directory}/in.tar.gz", scale)
        for verb, *rest in [
            ["list"],
            ["import", "pvc-0", f"{directory}/in.tar.gz"],
            ["export", "pvc-0", f"{directory}/out.tar.gz"],
        ]:
            words = [pintle, "volume", verb, *rest, f"--data-dir={directory}"]
            costs.command(f"`pintle volume {verb}`", *words)
    return costs


def images(pintle: str, scale: int) -> Costs:
    """An image of one layer"""
    with tempfile.TemporaryDirectory() as directory:
        archive_of_files(f"{directory}/in.tar.gz", scale)
        socket = Path(directory, "runtime.sock")
        flags = [f"--listen=unix://{socket}", "--network=cni"]
        flags += [f"--{it}={directory}/{it}" for it in ["root", "state", "cni-conf-dir"]]
        runtime = subprocess.Popen([pintle, "runtime", *flags], stderr=subprocess.DEVNULL)
        try:
            while not socket.exists() and runtime.poll() is None:
                time.sleep(0.1)
            costs = Costs([runtime.pid])
            image = [pintle, "image", f"--container-runtime-endpoint=unix://{socket}"]
            for verb, *rest in [["import", "--name=a:1", f"{directory}/in.tar.gz"], ["ls"]]:
                costs.command(f"`pintle image {verb}`", *image, verb, *rest)
        finally:
            runtime.terminate()
            runtime.wait()
    return costs


def print_rows(
    ours: Callable[[int], Costs], peer: Callable[[int], Costs] | None
) -> list[str]:
    """Returns the rows that miss a goal."""
    rounds = [
        [(ours(it).rows, peer(it).rows if peer else {}) for it in (1, 10)]
        for _ in range(ROUNDS)
    ]
    missed = []
    for row in rounds[0][0][0]:
        cpu = statistics.median(small[0][row][0] for small, _ in rounds)
        growth = [
            statistics.median(
                large[0][row][it] / small[0][row][it] for small, large in rounds
            )
            for it in (0, 1)
        ]
        ratios = [
            statistics.median(
                both[it][0][row][0] / both[it][1][row][0] for both in rounds
            )
            for it in (0, 1)
            if peer
        ]
        shown = " | ".join(f"{it:.2f}" for it in ratios) or " | "
        print(
            f"| {row} | {cpu * 1e3:.0f} | {growth[0]:.1f} | {growth[1]:.1f} | {shown} |",
            flush=True,
        )
        if max(growth) > MAX_GROWTH or max(ratios, default=0) > 1:
            missed.append(row)
    return missed


def sizes(pintle: str) -> None:
    """Each interface at a usual size and at ten times that, beside etcd and Kubernetes"""

    def own(name: str) -> list[str]:
        return [pintle, name]

    debian = Path(shutil.which("etcd") or "").parent / "debian"
    print(
        "| row | CPU, ms | CPU at 10× | memory at 10× | CPU / peer | at 10× |\n|---|--:|--:|--:|--:|--:|"
    )
    missed = [
        *print_rows(partial(store, own), partial(store, lambda it: [it])),
        # Debian's etcd 3.4 is the last with the v2 API in its etcdctl.
        *print_rows(
            partial(store_v2, own), partial(store_v2, lambda it: [str(debian / it)])
        ),
        *print_rows(partial(api, pintle, False), partial(api, pintle, True)),
        *print_rows(partial(commands, pintle), None),
        *print_rows(partial(volumes, pintle), None),
        *print_rows(partial(images, pintle), None),
    ]
    if missed:
        sys.exit(
            f"these rows grow more than {MAX_GROWTH} times, or cost more than their peer: {missed}"
        )
