"""`gce` beside google-api-python-client and google-auth."""

import importlib
import json
import logging
import os
import re
import subprocess

import google.auth
import google_auth_httplib2
import httplib2
from google.auth.compute_engine import _metadata
from googleapiclient.discovery import build
from googleapiclient.discovery_cache import get_static_doc
from googleapiclient.errors import HttpError

from comparison import Comparison
from stand_in import fixture

SCOPE = "https://www.googleapis.com/auth/compute.readonly"
ACCOUNT = "trunkline@shop.iam.gserviceaccount.com"
INSTANCES = ["web-1", "web-2"]
KNOWN = {
    "GET /compute/*: query alt": "JSON is the default",
    "GET */instances #?: query fields": "we ask only for the fields that we read",
    "GET /compute/*: header x-goog-api-version": "the client names a dated version, and we plain v1",
    "GET */instances #?: query returnPartialSuccess": "that dated version has no such parameter",
}

# It warns of a timeout that google-auth itself passes.
logging.getLogger("google_auth_httplib2").setLevel(logging.ERROR)


class Google(Comparison):
    zones = None

    def setUp(self):
        super().setUp()
        host = self.server.http.removeprefix("http://")
        os.environ.update(GCE_METADATA_HOST=host, GCE_METADATA_IP=host, GOOGLE_CLOUD_PROJECT="shop")
        # The module reads these variables when it is loaded.
        importlib.reload(_metadata)

    def answer(self, request):
        if request.path.endswith("/aggregated/instances"):
            page = fixture("gce/instances.json")
            if "pageToken" in request.query:
                del page["items"]["zones/us-central1-a"]
            else:
                del page["items"]["zones/us-west1-b"]
                page["nextPageToken"] = "CjA="
            return self.fault or (200, page)
        for end, body in {
            "/zones": {"items": [{"name": "us-west1-b"}]},
            "/token": {"access_token": "sesame", "expires_in": 3599, "token_type": "Bearer"},
            ":generateAccessToken": {"accessToken": "other", "expireTime": "2100-01-01T00:00:00Z"},
            "/project/project-id": "shop",
            "/service-accounts/default/": {"email": "default", "scopes": [SCOPE]},
            "/": "",
        }.items():
            if request.path.endswith(end):
                return 200, body, {"metadata-flavor": "Google"}
        return 404, ""

    def topology(self):
        return {
            "strategy": "gce",
            "labels.env": "prod",
            "api_url": f"{self.server.https}/compute/v1",
            "metadata_url": f"{self.server.http}/computeMetadata/v1",
        }

    def official(self):
        credentials, project = google.auth.default([SCOPE])
        http = httplib2.Http(ca_certs=self.server.ca)
        http = google_auth_httplib2.AuthorizedHttp(credentials, http)
        options = {"api_endpoint": f"{self.server.https}/compute/v1/"}
        compute = build("compute", "v1", http=http, client_options=options, static_discovery=True)
        instances, found = compute.instances(), []
        request = instances.aggregatedList(
            project=project,
            filter='(status != "TERMINATED") (labels.env = "prod")',
            maxResults=500,
        )
        while request:
            page = request.execute()
            found += [it for zone in page["items"].values() for it in zone.get("instances", [])]
            request = instances.aggregatedList_next(request, page)
        if self.zones:
            zones = compute.zones().list(project=project, filter=f"name eq {self.zones}").execute()
            names = [zone["name"] for zone in zones["items"]]
            found = [it for it in found if it["zone"].split("/")[-1] in names]
        return {it["name"]: it["networkInterfaces"][0]["networkIP"] for it in found}

    def use_file(self, **content):
        os.environ["GOOGLE_APPLICATION_CREDENTIALS"] = self.file("key.json", json.dumps(content))

    def test_account_of_the_machine(self):
        known = {
            "GET / #1: only theirs": "the client probes for the service",
            "GET */universe-domain #1: only theirs": "api_url names our domain",
            "GET */default/ #1: only theirs": "we don't need the account's name",
            "GET */token #1: query scopes": "we take the scopes of the machine",
        }
        self.compare(INSTANCES, KNOWN | known)

    def test_key_of_a_service_account_and_zones(self):
        key = subprocess.check_output(["openssl", "genrsa", "2048"], text=True)
        self.use_file(
            type="service_account",
            project_id="shop",
            client_email=ACCOUNT,
            private_key=key,
            private_key_id="1",
            token_uri=f"{self.server.https}/token",
        )
        self.zones = "us-west1-.*"
        known = {
            "POST /token #1: assertion aud": "ours is token_uri, which is theirs in a real key",
            "POST /token #1: assertion kid": "without it Google tries each key of the account",
        }
        self.compare(["web-2"], KNOWN | known, f"zone_pattern = '{self.zones}'")

    def test_external_account(self):
        account = f"{self.server.https}/v1/projects/-/serviceAccounts/{ACCOUNT}"
        self.use_file(
            type="external_account",
            audience="//iam.googleapis.com/pool",
            subject_token_type="urn:ietf:params:oauth:token-type:jwt",
            token_url=f"{self.server.https}/v1/token",
            service_account_impersonation_url=f"{account}:generateAccessToken",
            credential_source={"file": self.file("token", "header.payload")},
        )
        known = {"POST /v1/token #1: body scope": "impersonation takes iam or cloud-platform"}
        self.compare(INSTANCES, KNOWN | known, "project = 'shop'")

    def test_fields_that_we_ask_for_are_in_the_clients_schema(self):
        self.discover()
        mask = self.server.take_requests()[-1].query["fields"]
        schemas = json.loads(get_static_doc("compute", "v1"))["schemas"]
        parents = [schema := schemas["InstanceAggregatedList"]]
        for word in re.findall(r"\w+|[*(),]", mask):
            if word == "(":
                parents.append(schema)
            elif word == ")":
                parents.pop()
            elif word == ",":
                schema = parents[-1]
            else:
                field = schema["additionalProperties"] if word == "*" else schema["properties"][word]
                schema = schemas.get(field.get("items", field).get("$ref"), field)

    def test_refused_token(self):
        error = self.refusal(fault(401, "authError"), HttpError, "does not accept the token")
        self.assertEqual((error.status_code, error.error_details[0]["reason"]), (401, "authError"))

    def test_throttling(self):
        error = self.refusal(fault(403, "rateLimitExceeded"), HttpError, "quota is used up")
        self.assertEqual(error.error_details[0]["reason"], "rateLimitExceeded")


def fault(status, reason):
    errors = [{"message": "no", "domain": "global", "reason": reason}]
    return status, {"error": {"code": status, "message": "no", "errors": errors}}
