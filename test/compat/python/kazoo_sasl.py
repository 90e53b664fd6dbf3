"""kazoo at servers that require SASL. Arguments: the servers."""
import logging
import sys

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, NoAuthError
from kazoo.security import make_acl

logging.disable(logging.CRITICAL)


def client(username=None, password=None):
    sasl = username and {"mechanism": "DIGEST-MD5", "username": username, "password": password}
    return KazooClient(sys.argv[1], sasl_options=sasl)


def refusal(act):
    try:
        act()
    except KazooException as error:
        return error
    raise AssertionError("the call has succeeded")


ann, bob = client("ann", "her password"), client("bob", "his password")
ann.start()
bob.start()
ann.create("/kazoo", b"secret", acl=[make_acl("sasl", "ann", all=True)])
assert ann.get("/kazoo")[0] == b"secret"
bob.sync("/")
assert isinstance(refusal(lambda: bob.get("/kazoo")), NoAuthError)
ann.create("/kazoo-open")

for name, stranger in [("wrong", client("ann", "wrong")), ("none", client())]:
    def delete():
        stranger.start(timeout=2)
        stranger.delete("/kazoo-open")

    try:
        print(f"{name}: {type(refusal(delete)).__name__}")
    except stranger.handler.timeout_exception:
        print(f"{name}: no connection")
    stranger.stop()
assert ann.exists("/kazoo-open") is not None
ann.stop()
bob.stop()
print("done")
