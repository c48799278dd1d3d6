"""`ec2` and `ecs` beside botocore, with STS and the services of an instance and a container."""

import os
from xml.etree import ElementTree

import botocore.session
from botocore.exceptions import ClientError
from botocore.retries.standard import RetryContext, ThrottledRetryableChecker

from comparison import Comparison
from differences import action
from stand_in import fixture

ROLES = "/latest/meta-data/iam/security-credentials/"
KEYS = {
    "AccessKeyId": "ASIAEXAMPLE",
    "SecretAccessKey": "sesame",
    "Token": "session",
    "Expiration": "2100-01-01T00:00:00Z",
}
ADDRESS = "/latest/meta-data/local-ipv4"
METADATA = {
    "/latest/api/token": "imds",
    ADDRESS: "10.0.0.1",
    ROLES: "web",
    f"{ROLES}web": KEYS,
    "/keys": KEYS,
}
SHORT_TOKEN = {"PUT /latest/api/token #1: header *-ttl-seconds": "we use each token only once"}
INSTANCES = ["i-1", "i-2"]


class Aws(Comparison):
    label = "id"

    def setUp(self):
        super().setUp()
        os.environ.update(
            AWS_DEFAULT_REGION="eu-west-1",
            AWS_ENDPOINT_URL=self.server.https,
            AWS_CA_BUNDLE=self.server.ca,
            AWS_EC2_METADATA_SERVICE_ENDPOINT=self.server.http,
            AWS_METADATA_SERVICE_TIMEOUT="30",
            AWS_MAX_ATTEMPTS="1",
        )

    def answer(self, request):
        if request.path != "/":
            return (200, METADATA[request.path]) if request.path in METADATA else (404, "")
        if self.fault:
            return self.fault
        if action(request) == "AssumeRoleWithWebIdentity":
            is_json = request.headers.get("accept") == "application/json"
            return 200, fixture("aws/web_identity.json" if is_json else "aws/web_identity.xml")
        return 200, self.listing(request)

    def client(self, service):
        return botocore.session.Session().create_client(service)

    def use_web_identity(self):
        os.environ.update(
            AWS_WEB_IDENTITY_TOKEN_FILE=self.file("token", "header.payload"),
            AWS_ROLE_ARN="arn:aws:iam::123456789012:role/web",
            AWS_ROLE_SESSION_NAME="web",
        )

    def refused(self, fault, code):
        error = self.refusal(fault, ClientError, "does not accept the credentials")
        self.assertEqual(error.response["Error"]["Code"], code)

    def throttled(self, fault):
        error = self.refusal(fault, ClientError, "too many requests")
        context = RetryContext(1, parsed_response=error.response)
        self.assertTrue(ThrottledRetryableChecker().is_retryable(context), error)


class Ec2(Aws):
    address = "PrivateIpAddress"

    def listing(self, request):
        ElementTree.register_namespace("", "http://ec2.amazonaws.com/doc/2016-11-15/")
        page = ElementTree.fromstring(fixture("aws/instances.xml"))
        is_first = "NextToken" not in request.body
        del page.find("{*}reservationSet")[1 if is_first else 0]
        if is_first:
            ElementTree.SubElement(page, "nextToken").text = "a+b/c="
        return ElementTree.tostring(page, "unicode")

    def topology(self):
        return {"strategy": "ec2", "ec2_tagname": "cluster", "ec2_tagvalue": "shop & co"}

    def official(self):
        filters = [
            {"Name": "tag:cluster", "Values": ["shop & co"]},
            {"Name": "instance-state-name", "Values": ["running", "stopping", "shutting-down"]},
        ]
        paginator = self.client("ec2").get_paginator("describe_instances")
        pages = paginator.paginate(Filters=filters, MaxResults=500)
        return dict(pages.search(f"Reservations[].Instances[].[InstanceId, {self.address}]"))

    def test_access_key_and_each_kind_of_address(self):
        os.environ.update(AWS_ACCESS_KEY_ID="AKIDEXAMPLE", AWS_SECRET_ACCESS_KEY="sesame")
        primary = "NetworkInterfaces[?Attachment.DeviceIndex == `0`] | [0]"
        for kind, self.address in [
            ("private_v4", "PrivateIpAddress"),
            ("public_v4", "PublicIpAddress"),
            ("public_v6", f"{primary}.Ipv6Addresses[0].Ipv6Address"),
        ]:
            self.compare(INSTANCES, options=f"addr_type = '{kind}'")

    def test_role_of_the_instance(self):
        known = {"GET */web #1: header x-amzn-extended": "it adds the account's id, which we ignore"}
        self.compare(INSTANCES, SHORT_TOKEN | known)

    def test_own_address_is_requested_like_the_role(self):
        """botocore has no call for that address, so only its path is not compared."""
        botocore.session.Session().get_credentials()
        token, role, _ = self.server.take_requests()
        role.path = ADDRESS
        self.assertIn("app@10.0.0.1", self.trunkline(["env"]))
        self.same_requests(self.server.take_requests(), [token, role], SHORT_TOKEN)

    def test_web_identity(self):
        self.use_web_identity()
        self.compare(INSTANCES)

    def test_refused_and_throttled_web_identity(self):
        self.use_web_identity()
        self.refused(sts_fault("InvalidIdentityToken"), "InvalidIdentityToken")
        self.throttled(sts_fault("Throttling"))

    def test_refused_token(self):
        self.refused(ec2_fault(401, "AuthFailure"), "AuthFailure")

    def test_throttling(self):
        self.throttled(ec2_fault(503, "RequestLimitExceeded"))


class Ecs(Aws):
    def listing(self, request):
        if action(request) == "DescribeTasks":
            return {"tasks": [task(arn) for arn in request.body["tasks"]], "failures": []}
        arn = "arn:aws:ecs:eu-west-1:123456789012:task/shop"
        if request.body["desiredStatus"] == "STOPPED":
            return {"taskArns": []}
        if "nextToken" in request.body:
            return {"taskArns": [f"{arn}/2"]}
        return {"taskArns": [f"{arn}/1"], "nextToken": "more"}

    def topology(self):
        return {"strategy": "ecs", "cluster": "shop", "service_name": "web"}

    def official(self):
        client, arns = self.client("ecs"), []
        for status in ["RUNNING", "STOPPED"]:
            pages = client.get_paginator("list_tasks").paginate(
                cluster="shop", serviceName="web", desiredStatus=status, maxResults=100
            )
            arns += pages.search("taskArns")
        return {
            it["taskArn"].split("/")[-1]: it["attachments"][0]["details"][0]["value"]
            for it in client.describe_tasks(cluster="shop", tasks=arns)["tasks"]
        }

    def test_role_of_the_container(self):
        os.environ.update(
            AWS_CONTAINER_CREDENTIALS_FULL_URI=f"{self.server.http}/keys",
            AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=self.file("token", "pod"),
        )
        self.compare(["1", "2"])

    def test_web_identity(self):
        self.use_web_identity()
        self.compare(["1", "2"])

    def test_refused_token(self):
        code = "UnrecognizedClientException"
        self.refused((400, {"__type": f"com.amazonaws#{code}"}), code)

    def test_throttling(self):
        self.throttled((400, {"__type": "com.amazonaws#ThrottlingException"}))


def task(arn):
    details = [{"name": "privateIPv4Address", "value": f"10.0.0.{arn[-1]}"}]
    return {
        "taskArn": arn,
        "lastStatus": "RUNNING",
        "desiredStatus": "RUNNING",
        "attachments": [{"type": "ElasticNetworkInterface", "details": details}],
    }


def ec2_fault(status, code):
    error = f"<Error><Code>{code}</Code><Message>no</Message></Error>"
    return status, f"<Response><Errors>{error}</Errors><RequestID>1</RequestID></Response>"


def sts_fault(code):
    error = f"<Error><Type>Sender</Type><Code>{code}</Code><Message>no</Message></Error>"
    return 400, f"<ErrorResponse>{error}<RequestId>1</RequestId></ErrorResponse>"
