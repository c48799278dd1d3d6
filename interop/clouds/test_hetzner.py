"""`hetzner` beside hcloud, which has no client for the metadata service.

Our requests to that service were compared with the source of hcloud-go, which sets no header.
"""

from unittest import mock

import hcloud

from comparison import Comparison
from stand_in import fixture

SELECTOR = "role in (web,api)"


class Hetzner(Comparison):
    network = None

    def answer(self, request):
        if request.path == "/v1/networks":
            return 200, {"networks": [{"id": 4711, "name": "backend"}]}
        if request.path != "/v1/servers":
            return 404, ""
        page = fixture("hetzner/servers.json")
        if request.query["page"] == "1":
            page["meta"]["pagination"].update(next_page=2, last_page=2)
            del page["servers"][1:]
        else:
            page["meta"]["pagination"].update(page=2, previous_page=1, last_page=2)
            del page["servers"][:1]
        return self.fault or (200, page)

    def topology(self):
        return {
            "strategy": "hetzner",
            "token": "sesame",
            "label_selector": SELECTOR,
            "api_url": f"{self.server.https}/v1",
        }

    def official(self):
        client = hcloud.Client("sesame", api_endpoint=f"{self.server.https}/v1")
        with mock.patch("time.sleep") as self.backoff:
            servers = client.servers.get_all(label_selector=SELECTOR)
        servers = [it for it in servers if it.status == it.model.STATUS_RUNNING]
        if not self.network:
            return {it.name: it.public_net.ipv4.ip for it in servers if it.public_net.ipv4}
        own = client.networks.get_by_name(self.network).id
        return {it.name: net.ip for it in servers for net in it.private_net if net.network.id == own}

    def test_public_addresses(self):
        self.compare(["web-1"])

    def test_private_network(self):
        self.network = "backend"
        self.compare(["web-1", "web-2"], options="private_network_name = 'backend'")

    def test_refused_token(self):
        error = self.refusal(fault(401, "unauthorized"), hcloud.APIException, "accept the token")
        self.assertEqual(error.code, "unauthorized")

    def test_throttling(self):
        error = self.refusal(fault(429, "rate_limit_exceeded"), hcloud.APIException, "is used up")
        self.assertEqual(error.code, "rate_limit_exceeded")
        self.backoff.assert_called()


def fault(status, code):
    return status, {"error": {"code": code, "message": "no", "details": {}}}
