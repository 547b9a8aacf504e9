"""Writes numbers and watches them, while one client holds a lock and another waits for it."""

import itertools
import os
import threading
import time

import etcd


def connect():
    return etcd.Client(
        host=tuple((f"127.0.0.{member}", 2379) for member in (1, 2, 3)),
        protocol="https",
        ca_cert="ca.crt",
        username="app",
        password="secret",
        allow_reconnect=True,
    )


def note(name, line):
    with open(f"{name}.log", "a") as file:
        print(line, file=file)


def watch(index):
    """Catches nothing: the library must move to another member by itself."""
    for event in connect().eternal_watch("/numbers", index=index, recursive=True):
        note("events", event.value)


def wait_for_lock():
    if etcd.Lock(connect(), "job").acquire():
        note("holders", "second holds")


def create(client, number):
    while True:
        try:
            return client.write(f"/numbers/{number}", number, prevExist=False)
        except etcd.EtcdAlreadyExist:
            # An attempt has succeeded without an answer.
            return
        except etcd.EtcdException as error:
            print(error, flush=True)
            time.sleep(0.1)


client = connect()
start = client.write("/numbers", None, dir=True).modifiedIndex + 1
threading.Thread(target=watch, args=[start]).start()
lock = etcd.Lock(client, "job")
if lock.acquire():
    note("holders", "first holds")
threading.Thread(target=wait_for_lock).start()
for number in itertools.count(1):
    create(client, number)
    note("acknowledged", number)
    if os.path.exists("stop"):
        break
    time.sleep(0.05)
note("holders", "first releases")
lock.release()
os.remove("stop")
