"""Creates a group for each number, while one member of a team holds a lock and the other tries to take it."""

import itertools
import os
import time

from tooz import coordination

URL = "etcd3+https://127.0.0.1:23790?ca_cert=ca.crt&cert_cert=app.crt&cert_key=app.key&timeout=60"


def note(name, line):
    with open(f"{name}.log", "a") as file:
        print(line, file=file)


def retry(action):
    while True:
        try:
            return action()
        except coordination.ToozError as error:
            print(error, flush=True)
            time.sleep(0.1)


def create(group):
    try:
        first.create_group(group).get()
    except coordination.GroupAlreadyExist:
        # An attempt has succeeded without an answer.
        pass


def try_lock(name, lock):
    if retry(lambda: lock.acquire(blocking=False)):
        note("holders", f"{name} holds")


first, second = (coordination.get_coordinator(URL, it) for it in (b"first", b"second"))
for member in first, second:
    member.start(start_heart=True)
    member.join_group_create(b"team")
held, wanted = first.get_lock(b"job"), second.get_lock(b"job")
try_lock("first", held)
for number in itertools.count(1):
    retry(lambda: create(b"%d" % number))
    note("acknowledged", number)
    try_lock("second", wanted)
    if os.path.exists("stop"):
        break
    time.sleep(0.05)
note("holders", "first releases")
retry(held.release)
try_lock("second", wanted)
for group in retry(lambda: second.get_groups().get()):
    note("groups", group.decode())
for name in retry(lambda: second.get_members(b"team").get()):
    note("team", name.decode())
os.remove("stop")
