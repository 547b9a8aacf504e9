"""For each line of JSON on stdin, lists a collection with the official client, or creates the object of a file in a
dry run. Prints `ok`, or why it could not decode the response."""

import json
import sys

from kubernetes import client, config


def model_of(api_version, kind):
    """The client's class for a kind. It starts with the group only if several groups have that kind."""
    group, _, version = api_version.rpartition("/")
    name = version.capitalize() + kind
    qualified = (group.split(".")[0] or "core").capitalize() + name
    return qualified if hasattr(client.models, qualified) else name


def read(api, order):
    version, kind = order["apiVersion"], order["kind"]
    method, path, body, model = "GET", order["collection"], None, model_of(version, kind + "List")
    if order["file"]:
        with open(order["file"]) as file:
            method, path, body, model = "POST", path + "?dryRun=All", json.load(file), model_of(version, kind)
    request = api.param_serialize(
        method,
        path,
        header_params={"Accept": "application/json", "Content-Type": "application/json"},
        body=body,
        auth_settings=["BearerToken"],
    )
    response = api.call_api(*request, _request_timeout=120)
    text = response.read().decode()
    if response.status >= 400 and order["file"]:
        model = "V1Status"
    elif response.status >= 400:
        raise RuntimeError(text)
    api.deserialize(text, model, "application/json")


config.load_kube_config()
api = client.ApiClient()
for line in sys.stdin:
    try:
        read(api, json.loads(line))
        print("ok", flush=True)
    except Exception as error:
        print(repr(error)[:300].replace("\n", " "), flush=True)
