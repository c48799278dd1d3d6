"""Lets a provider's client and `trunkline discover` ask one stand-in: `cargo xtask clouds`."""

import json
import os
import subprocess
import tempfile
import unittest
from fnmatch import fnmatchcase
from ipaddress import ip_address
from pathlib import Path
from unittest import mock

from differences import differences
from stand_in import ROOT, StandIn

BINARY = os.environ.get("TRUNKLINE_BINARY", ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "debug/trunkline")

# The clients' defaults name real clouds. A new namespace has no interface that is up.
if subprocess.check_output(["ip", "link", "show", "up"]):
    raise SystemExit("these tests need a new network namespace: run `cargo xtask clouds`")
subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


class Comparison(unittest.TestCase):
    """A subclass has three methods.

    `answer(request)` is the stand-in, which gives `self.fault` in place of a list if that is set.
    `topology()` returns our options. `official()` lists the machines with the provider's client,
    and maps the `label` of each to its address.
    """

    label = "name"
    fault = None

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.server = StandIn(self.answer, self.folder)
        self.addCleanup(self.server.close)
        # Neither side may find the developer's own credentials or proxy.
        variables = {"HOME": str(self.folder), "REQUESTS_CA_BUNDLE": self.server.ca}
        self.enterContext(mock.patch.dict(os.environ, variables, clear=True))

    def compare(self, machines, known=None, options=""):
        """Both sides find these machines. `known` maps each difference's pattern to its reason."""
        self.server.take_requests()
        listed = {key: str(ip_address(ip)) for key, ip in self.official().items()}
        theirs = self.server.take_requests()
        found = self.discover(options)
        with self.subTest("requests"):
            self.same_requests(self.server.take_requests(), theirs, known or {})
        self.assertIsNone(found["error"])
        peers = {it["labels"][self.label]: it["node"].split("@")[1] for it in found["peers"]}
        self.assertEqual(peers, listed)
        self.assertCountEqual(peers, machines)

    def same_requests(self, ours, theirs, known):
        found = differences(ours, theirs)
        new = [key for key in found if not any(fnmatchcase(key, it) for it in known)]
        gone = [it for it in known if not any(fnmatchcase(key, it) for key in found)]
        lines = [f"NEW {key}: ours {found[key][0]!r}, theirs {found[key][1]!r}" for key in new]
        lines += [f"GONE {it}" for it in gone]
        if lines:
            self.fail("\n".join(["the requests differ", *lines]))

    def refusal(self, fault, kind, words):
        """Our error has these words. Returns that of the provider's client, which has this kind."""
        self.fault = fault
        self.assertIn(words, str(self.discover()["error"]))
        with self.assertRaises(kind) as raised:
            self.official()
        return raised.exception

    def discover(self, options=""):
        printed = self.trunkline(["discover", "--json"], options, RELEASE_NODE="app@127.0.0.1")
        return json.loads(printed)["topologies"][0]

    def trunkline(self, arguments, options="", **variables):
        shared = {"node_basename": "app", "api_ca_file": self.server.ca}
        lines = [f"{key} = {json.dumps(it)}" for key, it in (shared | self.topology()).items()]
        config = self.file("trunkline.toml", "\n".join(["[topologies.web]", *lines, options]))
        env = os.environ | variables | {"TRUNKLINE_CONFIG": config}
        ran = subprocess.run([BINARY, *arguments], env=env, capture_output=True, timeout=120)
        self.assertTrue(ran.stdout, ran.stderr.decode())
        return ran.stdout.decode()

    def file(self, name, text):
        (self.folder / name).write_text(text)
        return str(self.folder / name)
