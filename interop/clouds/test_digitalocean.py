"""`digitalocean` beside pydo, which has no client for the metadata service.

Our requests to that service were compared with the source of go-metadata, which sets no header.
"""

from urllib.parse import urlencode, urlsplit

import pydo
from azure.core.exceptions import ClientAuthenticationError, HttpResponseError

from comparison import Comparison
from stand_in import fixture, form

DROPLETS = ["example.com", "assets.example.com", "stage.example.com"]
KNOWN = {
    "GET /v2/droplets #1: query page": "pydo names the first page, which is the default",
    "GET /metadata/v1/id #1: only ours": "we recognise the own Droplet by its id",
}


class DigitalOcean(Comparison):
    network = "private"
    selection = {"tag_name": "web"}

    def answer(self, request):
        if request.path != "/v2/droplets":
            return 404, ""
        page = fixture("digitalocean/droplets_all.json")
        if request.query.get("page", "1") == "1":
            link = f"{self.server.https}/v2/droplets?{urlencode(request.query | {'page': 2})}"
            page["links"] = {"pages": {"next": link, "last": link}}
            del page["droplets"][2:]
        else:
            del page["droplets"][:2]
        return self.fault or (200, page)

    def topology(self):
        return self.selection | {
            "strategy": "digitalocean",
            "token": "sesame",
            "network": self.network,
            "api_url": self.server.https,
            "metadata_url": f"{self.server.http}/metadata/v1",
        }

    def official(self):
        client = pydo.Client("sesame", endpoint=self.server.https, retry_total=0)
        found, number = {}, 1
        # pydo leaves paging to its caller.
        while number:
            page = client.droplets.list(per_page=200, page=int(number), **self.selection)
            for droplet in page["droplets"]:
                addresses = [it for it in droplet["networks"]["v4"] if it["type"] == self.network]
                found[droplet["name"]] = addresses[0]["ip_address"]
            link = page["links"].get("pages", {}).get("next", "")
            number = form(urlsplit(link).query).get("page")
        return found

    def test_private_addresses_by_tag(self):
        self.compare(DROPLETS, KNOWN)

    def test_public_addresses_by_name_and_type(self):
        self.network, self.selection = "public", {"name": "web", "type": "gpus"}
        self.compare(DROPLETS, KNOWN)

    def test_refused_token(self):
        fault = 401, {"id": "unauthorized", "message": "Unable to authenticate you."}
        self.refusal(fault, ClientAuthenticationError, "does not accept the token")

    def test_throttling(self):
        fault = 429, {"id": "too_many_requests", "message": "API rate limit exceeded."}
        error = self.refusal(fault, HttpResponseError, "quota is used up")
        self.assertEqual(error.status_code, 429)
