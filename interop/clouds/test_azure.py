"""`azure` beside azure-mgmt-network, azure-mgmt-compute and azure-identity."""

import os
from urllib.parse import urlencode

from azure import identity
from azure.core.exceptions import ClientAuthenticationError, HttpResponseError
from azure.mgmt.compute import ComputeManagementClient
from azure.mgmt.network import NetworkManagementClient

from comparison import Comparison
from stand_in import fixture

MACHINES = ["web-1", "db-1"]
APPLICATION = "tenant_id = 'tenant'\nclient_id = 'app'\nsecret_access_key = 'a+b/c='\n"
KNOWN = {
    "GET /subscriptions/*: query api-version": "the client names its newest, and we a fixed one",
    "GET /subscriptions/* #2: header accept": "the client asks for JSON only on the first page",
}
RESOURCE = {"GET /metadata/*: query resource": "ours ends with a slash, as in Azure's examples"}


class Azure(Comparison):
    def setUp(self):
        super().setUp()
        os.environ.update(
            AZURE_AUTHORITY_HOST=self.server.https,
            AZURE_POD_IDENTITY_AUTHORITY_HOST=self.server.http,
        )
        self.credential = identity.ManagedIdentityCredential()

    def answer(self, request):
        if request.path.endswith("/token"):
            token = {"access_token": "sesame", "token_type": "Bearer", "expires_in": 3599}
            if request.path.startswith("/metadata/"):
                token.update(expires_in="3599", resource=request.query["resource"])
            return 200, token
        if request.path.endswith("/openid-configuration"):
            tenant = f"{self.server.https}/tenant"
            return 200, {
                "issuer": f"{tenant}/v2.0",
                "authorization_endpoint": f"{tenant}/oauth2/v2.0/authorize",
                "token_endpoint": f"{tenant}/oauth2/v2.0/token",
            }
        if not request.path.startswith("/subscriptions/"):
            return 404, ""
        found = fixture("azure/interfaces.json")["value"]
        found[2]["tags"]["owner"] = None
        if request.path.endswith("/virtualMachines"):
            machines = [found[n]["properties"]["virtualMachine"] for n in (0, 3)]
            found = [machines[0], machines[1] | {"tags": {"role": "db"}}]
        if "$skiptoken" in request.query:
            return 200, {"value": found[1:]}
        link = f"{self.server.https}{request.path}?{urlencode(request.query)}&$skiptoken=2"
        return self.fault or (200, {"value": found[:1], "nextLink": link})

    def topology(self):
        return {
            "strategy": "azure",
            "subscription_id": "sub",
            "api_url": self.server.https,
            "login_url": self.server.https,
            "metadata_url": f"{self.server.http}/metadata",
        }

    def official(self):
        found = self.interfaces(self.client(NetworkManagementClient).network_interfaces)
        return {
            it.virtual_machine.id.split("/")[-1]: it.ip_configurations[0].private_ip_address
            for it in found
            if it.primary
        }

    def interfaces(self, api):
        return api.list_all()

    def client(self, kind):
        url = self.server.https
        scopes = [f"{url}/.default"]
        return kind(self.credential, "sub", base_url=url, credential_scopes=scopes, retry_total=0)

    def test_managed_identity(self):
        self.credential = identity.ManagedIdentityCredential(client_id="app")
        self.compare(MACHINES, KNOWN | RESOURCE, "client_id = 'app'")

    def test_secret_of_an_application_and_a_resource_group(self):
        self.credential = identity.ClientSecretCredential(
            "tenant", "app", "a+b/c=", disable_instance_discovery=True
        )
        self.interfaces = lambda api: api.list("shop")
        known = {
            "GET */openid-configuration #1: only theirs": "we know where the tokens are",
            "POST */token #1: body client_info": "it serves the client's cache of accounts",
        }
        self.compare(MACHINES, KNOWN | known, f"{APPLICATION}resource_group = 'shop'")

    def test_workload_identity_and_a_scale_set(self):
        os.environ.update(
            AZURE_TENANT_ID="tenant",
            AZURE_CLIENT_ID="app",
            AZURE_FEDERATED_TOKEN_FILE=self.file("token", "header.payload"),
        )
        self.credential = identity.WorkloadIdentityCredential()
        self.interfaces = lambda api: api.list_virtual_machine_scale_set_network_interfaces(
            "shop", "web"
        )
        known = {"POST */token #1: header accept": "with a secret the client asks for JSON there too"}
        self.compare(MACHINES, KNOWN | known, "resource_group = 'shop'\nvm_scale_set = 'web'")

    def test_tags_of_machines(self):
        def of_tagged_machines(api):
            machines = self.client(ComputeManagementClient).virtual_machines.list_all()
            ids = [it.id for it in machines if "role" in (it.tags or {})]
            return [it for it in api.list_all() if it.primary and it.virtual_machine.id in ids]

        self.interfaces = of_tagged_machines
        self.compare(["db-1"], KNOWN | RESOURCE, "tag_name = 'role'\ntags_of = 'machines'")

    def test_refused_token(self):
        fault = 401, {"error": {"code": "ExpiredAuthenticationToken", "message": "no"}}
        self.refusal(fault, ClientAuthenticationError, "does not accept the token")

    def test_throttling(self):
        fault = 429, {"error": {"code": "TooManyRequests", "message": "no"}}, {"retry-after": "17"}
        error = self.refusal(fault, HttpResponseError, "quota is used up")
        self.assertEqual((error.status_code, error.error.code), (429, "TooManyRequests"))
