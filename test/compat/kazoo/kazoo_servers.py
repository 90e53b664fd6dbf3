"""A pytest plugin for kazoo's own tests, which `run.ts` starts. It changes none of them.

It writes the outcome of each test to the file OUTCOMES, one JSON object per line. If CONCLAVE_COMMAND
is set, the tests start this command, given as JSON, where they would start Apache ZooKeeper. The
servers read the `zoo.cfg` that kazoo writes for Apache ZooKeeper, with two changes: the key stores are in
PEM, because a peer does not read Java's format, and settings for the Java virtual machine are lines.
"""

import json
import os
import subprocess

from OpenSSL import crypto
from kazoo.testing import common

COMMAND = json.loads(os.environ.get("CONCLAVE_COMMAND", "null"))
# The settings that kazoo gives to the Java virtual machine, and their names in a zoo.cfg.
SETTINGS = {
    "-Dzookeeper.DigestAuthenticationProvider.superDigest": "DigestAuthenticationProvider.superDigest",
    "-Dreadonlymode.enabled": "readonlymode.enabled",
}


def pytest_runtest_logreport(report):
    if report.when == "call" or report.outcome != "passed":
        entry = {"test": report.nodeid, "outcome": report.outcome, "text": report.longreprtext}
        with open(os.environ["OUTCOMES"], "a") as file:
            file.write(json.dumps(entry) + "\n")


def write_pem_files(server):
    """Writes the key stores of a server again, in PEM."""
    os.makedirs(server.working_path, exist_ok=True)
    keys = server.ssl_configuration
    own = crypto.dump_privatekey(crypto.FILETYPE_PEM, keys["server_key"])
    own += crypto.dump_certificate(crypto.FILETYPE_PEM, keys["server_cert"])
    for name, content in (("keystore", own), ("truststore", keys["ca_cert_pem"])):
        with open(os.path.join(server.working_path, name + ".pem"), "wb") as file:
            file.write(content)


class Processes:
    """Replaces the module `subprocess` in kazoo's harness."""

    @staticmethod
    def Popen(args):
        path = args[-1]
        with open(path) as file:
            lines = [file.read().replace(".jks", ".pem")]
        for option in args:
            key, _, value = option.partition("=")
            if key in SETTINGS:
                lines.append(SETTINGS[key] + "=" + value)
        with open(path, "w") as file:
            file.write("\n".join(lines) + "\n")
        with open(os.path.join(os.path.dirname(path), "zookeeper.log"), "a") as log:
            return subprocess.Popen(COMMAND + ["--config", path], stderr=log)


start_with_java = common.ManagedZooKeeper.run


def run(server):
    if not server.running:
        write_pem_files(server)
    start_with_java(server)


if COMMAND is not None:
    common.subprocess = Processes
    common.ManagedZooKeeper.run = run
