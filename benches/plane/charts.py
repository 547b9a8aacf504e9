"""Generates applications in the shape of Helm charts: a Deployment with its configuration, Service and NetworkPolicy.

Each is random, but the same in every run. They differ in their containers, variables, volumes and annotations.
"""

import random
from typing import Any

Object = dict[str, Any]
NAME = "app.kubernetes.io/name"
RESOURCES = {
    "ConfigMap": ("v1", "configmaps"),
    "Secret": ("v1", "secrets"),
    "Service": ("v1", "services"),
    "Deployment": ("apps/v1", "deployments"),
    "NetworkPolicy": ("networking.k8s.io/v1", "networkpolicies"),
}
WORDS = """account audit backend batch billing broker buffer cache catalog client cluster config console database
    endpoint export feature gateway health index ingest journal leader ledger limit listen log metrics notify order
    pool profile queue region replica retry schema search session shard storage stream timeout token trace worker"""


class Chart:
    """The objects of one application."""

    def __init__(self, namespace: str, app: str) -> None:
        self.namespace, self.app = namespace, app
        self.random = random.Random(f"{namespace}/{app}")
        version = ".".join(str(self.random.randrange(20)) for _ in range(3))
        self.labels = {
            NAME: app,
            "app.kubernetes.io/instance": f"{namespace}-{app}",
            "app.kubernetes.io/component": self.words(1),
            "app.kubernetes.io/part-of": self.words(2),
            "app.kubernetes.io/version": version,
            "app.kubernetes.io/managed-by": "Helm",
            "helm.sh/chart": f"{self.words(2)}-{version}",
        }
        self.selector = {"matchLabels": {NAME: app}}
        self.has_config_map, self.has_secret = self.chance(0.5), self.chance(0.4)
        self.template = self.pod_template()

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def words(self, count: int, separator: str = "-") -> str:
        return separator.join(self.random.sample(WORDS.split(), count))

    def digest(self) -> str:
        return self.random.randbytes(32).hex()

    def value(self) -> str:
        url = f"https://{self.words(2)}.{self.namespace}.svc:8443/{self.words(2, '/')}"
        number = str(self.random.randrange(10_000))
        return self.random.choice([url, number, "true", self.words(2)])

    def container(self, name: str, size: int, volumes: list[Object]) -> Object:
        count = self.random.randint(0, size)
        names = sorted({self.words(3, "_").upper() for _ in range(count)})
        env: list[Object] = [{"name": it, "value": self.value()} for it in names]
        own_name = {"fieldRef": {"fieldPath": "metadata.name"}}
        env.append({"name": "POD_NAME", "valueFrom": own_name})
        flags = range(self.random.randint(0, size // 2))
        return {
            "name": name,
            "image": f"registry.example/{self.words(2, '/')}@sha256:{self.digest()}",
            "args": [f"--{self.words(2)}={self.value()}" for _ in flags],
            "env": env,
            "resources": {
                "requests": {
                    "cpu": f"{self.random.randint(1, 20)}0m",
                    "memory": "32Mi",
                },
                "limits": {"memory": f"{64 << self.random.randrange(5)}Mi"},
            },
            "securityContext": {
                "allowPrivilegeEscalation": False,
                "capabilities": {"drop": ["ALL"]},
                "readOnlyRootFilesystem": self.chance(0.7),
            },
            "volumeMounts": [
                {"name": it["name"], "mountPath": f"/{self.words(2, '/')}/{it['name']}"}
                for it in volumes
            ],
        }

    def pod_template(self) -> Object:
        scratch = range(self.random.randrange(3))
        volumes: list[Object] = [{"name": f"tmp-{i}", "emptyDir": {}} for i in scratch]
        annotations = {f"example.com/{self.words(2)}": self.value()}
        if self.has_config_map:
            volumes.append({"name": "config", "configMap": {"name": self.app}})
            annotations["checksum/config"] = self.digest()
        if self.has_secret:
            volumes.append({"name": "keys", "secret": {"secretName": self.app}})
        main = self.container("main", self.random.choice([4, 8, 16, 40]), volumes)
        main["ports"] = [
            {"name": "http", "containerPort": self.random.randrange(3000, 9000)},
            {"name": "metrics", "containerPort": 9090},
        ]
        for probe in ("livenessProbe", "readinessProbe"):
            main[probe] = {"httpGet": {"path": f"/{self.words(1)}", "port": "http"}}
        sidecars = range(self.random.choice([0, 0, 0, 1, 2]))
        others = [self.container(f"sidecar-{i}", 6, volumes[:1]) for i in sidecars]
        spec: Object = {
            "containers": [main, *others],
            "volumes": volumes,
            "nodeSelector": {"kubernetes.io/os": "linux"},
            "securityContext": {
                "runAsUser": self.random.randrange(1000, 65_535),
                "seccompProfile": {"type": "RuntimeDefault"},
            },
        }
        if self.chance(0.25):
            spec["initContainers"] = [self.container("prepare", 4, volumes)]
        if self.chance(0.25):
            term = {
                "labelSelector": self.selector,
                "topologyKey": "kubernetes.io/hostname",
            }
            terms = [{"weight": 100, "podAffinityTerm": term}]
            apart = {"preferredDuringSchedulingIgnoredDuringExecution": terms}
            spec["affinity"] = {"podAntiAffinity": apart}
        return {
            "metadata": {"labels": self.labels, "annotations": annotations},
            "spec": spec,
        }

    def pod(self, name: str, **spec: object) -> Object:
        return {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": self.template["metadata"] | {"name": name},
            "spec": self.template["spec"] | spec,
        }

    def located(self, kind: str, **fields: object) -> tuple[str, Object]:
        version, plural = RESOURCES[kind]
        root = "/apis" if "/" in version else "/api"
        return f"{root}/{version}/namespaces/{self.namespace}/{plural}", {
            "apiVersion": version,
            "kind": kind,
            "metadata": {"name": self.app, "labels": self.labels},
            **fields,
        }

    def workload(self, replicas: int) -> list[tuple[str, Object]]:
        """The Deployment and what its pods mount, each with the path of its collection."""
        objects = []
        if self.has_config_map:
            data = {self.words(3, "."): self.value() for _ in range(20)}
            objects.append(self.located("ConfigMap", data=data))
        if self.has_secret:
            objects.append(self.located("Secret", data={"key": self.digest()}))
        spec = {
            "replicas": replicas,
            "selector": self.selector,
            "template": self.template,
        }
        return [*objects, self.located("Deployment", spec=spec)]

    def network(self, client: str) -> list[tuple[str, Object]]:
        """The Service, and a policy that admits the application `client` and a scraper in another namespace."""
        service = {
            "selector": {NAME: self.app},
            "ports": [{"port": 80, "targetPort": "http"}],
        }
        caller = {"podSelector": {"matchLabels": {NAME: client}}}
        scraper = {
            "namespaceSelector": {
                "matchLabels": {"kubernetes.io/metadata.name": "load"}
            },
            "podSelector": {"matchLabels": {NAME: "d0"}},
        }
        rules = [
            {"from": [caller], "ports": [{"port": "http"}]},
            {"from": [scraper], "ports": [{"port": "metrics"}]},
        ]
        policy = {"podSelector": self.selector, "ingress": rules}
        return [
            self.located("Service", spec=service),
            self.located("NetworkPolicy", spec=policy),
        ]
