"""An operator that keeps a ConfigMap with the square of each Square's number."""

import kopf
import kubernetes


@kopf.on.startup()
def configure(settings, **_):
    kubernetes.config.load_incluster_config()
    settings.watching.reconnect_backoff = 1


@kopf.on.create("squares")
@kopf.on.update("squares", field="spec.number")
def compute(name, namespace, spec, **_):
    result = {"apiVersion": "v1", "kind": "ConfigMap", "data": {"square": str(spec["number"] ** 2)}}
    kopf.adopt(result, strict=True)
    kubernetes.client.CoreV1Api().patch_namespaced_config_map(
        name, namespace, result, field_manager="squares", _content_type="application/apply-patch+yaml"
    )


@kopf.on.delete("squares")
def release(logger, **_):
    logger.info("released")
