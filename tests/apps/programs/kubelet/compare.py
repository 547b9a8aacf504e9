"""Prints each field that only one of two kubelets serves, or with another type, unless differences.txt lists it."""

import fnmatch
import json
import os
import re
import subprocess
from pathlib import Path

DOCUMENTS = ["stats/summary", "stats/summary?only_cpu_and_memory=true", "pods", "runningpods/", "configz"]
METRICS = ["metrics", "metrics/cadvisor", "metrics/resource", "metrics/probes", "metrics/slis"]


def read(node, path):
    command = [os.environ["KUBECTL"], "get", "--raw", f"/api/v1/nodes/{node}/proxy/{path}"]
    done = subprocess.run(command, capture_output=True, text=True)
    return done.stdout if done.returncode == 0 else None


def fields(value, path=""):
    """The path and the type of each value. Elements of a list are told apart by their names."""
    if isinstance(value, dict):
        yield f"{path}:object"
        for key, inner in value.items():
            yield from fields(inner, f"{path}.{key}")
    elif isinstance(value, list):
        for it in value:
            name = it.get("name", it.get("type", "")) if isinstance(it, dict) else ""
            yield from fields(it, f"{path}[{re.sub('kube-api-access-.*', 'token', name)}]")
    else:
        yield f"{path}:{type(value).__name__}"


def series(text):
    """The type of each family that has series, and each of their labels. An empty label is no label."""
    for line in text.splitlines():
        if line.startswith("# TYPE "):
            _, _, family, kind = line.split()
        elif line and not line.startswith("#"):
            yield f"{family}:{kind}"
            yield from (f"{family}.{it}:label" for it in re.findall(r'[{,](\w+)="[^"]', line))


def served(node):
    found = set()
    for path in DOCUMENTS + METRICS:
        if (text := read(node, path)) is not None:
            parts = series(text) if path in METRICS else fields(json.loads(text))
            found |= {f"{path} {it}" for it in parts} | {path}
    return found


def outermost(only):
    """Leaves out what lies within a field that is itself missing."""
    names = {it.rsplit(":", 1)[0] for it in only}
    return [it for it in only if not any(it[: cut.start()] in names for cut in re.finditer(r"[ .\[]", it))]


ours, theirs = served("two"), served("three")
assert {*DOCUMENTS, *METRICS} <= theirs, "the real kubelet does not serve everything"
listed = [it.replace("[", "[[]") for it in Path("differences.txt").read_text().splitlines() if it and it[0] != "#"]
found = [f"- {it}" for it in outermost(theirs - ours)] + [f"+ {it}" for it in outermost(ours - theirs)]
for difference in sorted(found):
    if not any(fnmatch.fnmatchcase(difference, it) for it in listed):
        print(difference)
print(len(ours & theirs) > 500)
