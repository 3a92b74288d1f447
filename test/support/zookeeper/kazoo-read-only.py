"""Follows one member through the loss and return of its quorum. Prints what it sees, a line for each stage."""
import json
import sys
import time

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.handlers.threading import KazooTimeoutError

RETRY = {"max_tries": -1, "max_delay": 0.2}


def client(**options):
    return KazooClient(sys.argv[1], timeout=10, connection_retry=RETRY, **options)


def await_state(zk, state):
    deadline = time.time() + 60
    while zk.client_state != state:
        assert time.time() < deadline, f"{zk.client_state} instead of {state}"
        time.sleep(0.02)


def outcome(call):
    try:
        call()
        return "ok"
    except (KazooException, KazooTimeoutError) as error:
        return type(error).__name__


def multi(zk):
    transaction = zk.transaction()
    transaction.create("/multi")
    transaction.commit()


def report(stage, **seen):
    print(json.dumps({"stage": stage, **seen}), flush=True)


old = client(read_only=True)
old.start()
old.create("/value", b"first")
old.create("/ephemeral", ephemeral=True)
old.get("/value", watch=lambda event: None)
session = old.client_id[0]
report("quorum", session=str(session))

await_state(old, "CONNECTED_RO")
new = client(read_only=True)
new.start()
new_session = new.client_id[0]
report(
    "read-only",
    keptSession=old.client_id[0] == session,
    state=new.client_state,
    value=new.get("/value")[0].decode(),
    children=sorted(new.get_children("/")),
    create=outcome(lambda: new.create("/new")),
    set=outcome(lambda: new.set("/value", b"second")),
    delete=outcome(lambda: old.delete("/value")),
    multi=outcome(lambda: multi(new)),
    sync=outcome(lambda: new.sync("/")),
    ordinaryClient=outcome(lambda: client().start(timeout=1)),
)

await_state(old, "CONNECTED")
await_state(new, "CONNECTED")
report(
    "quorum again",
    keptSession=old.client_id[0] == session,
    keptReadOnlySession=new.client_id[0] == new_session,
    set=outcome(lambda: new.set("/value", b"second")),
    children=sorted(new.get_children("/")),
)
