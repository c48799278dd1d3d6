"""Finds the differences between the requests of two clients."""

import base64
import json
import re
from itertools import zip_longest

# These describe the connection or the client, or trace a request. They don't change the answer.
IGNORED_HEADERS = re.compile(
    "accept-encoding|connection|content-length|user-agent|x-goog-api-client|amz-sdk-.*"
    "|x-client-.*|(x-ms-|return-)?client-request-id|x-ms-lib-capability"
)


def differences(ours, theirs):
    """Maps `GET /path #1: query page`, or `GET /path #2: only ours`, to both values."""
    ours, theirs = by_name(ours), by_name(theirs)
    found = {}
    for name in ours | theirs:
        pairs = zip_longest(ours.get(name, []), theirs.get(name, []))
        for number, (our, their) in enumerate(pairs, 1):
            if not (our and their):
                found[f"{name} #{number}: only {'ours' if our else 'theirs'}"] = (our, their)
                continue
            for key in our | their:
                if our.get(key) != their.get(key):
                    found[f"{name} #{number}: {key}"] = (our.get(key), their.get(key))
    return found


def by_name(requests):
    """The fields of the requests for each method, path and action, without repetitions."""
    named = {}
    for request in requests:
        name = f"{request.method} {request.path} {action(request)}".strip()
        if fields(request) not in named.setdefault(name, []):
            named[name].append(fields(request))
    return named


def action(request):
    """The action of a request to AWS."""
    return request.body.get("Action") or request.headers.get("x-amz-target", "").split(".")[-1]


def fields(request):
    # A request without `Accept` takes any type (RFC 9110, 12.5.1).
    headers = {"accept": "*/*"} | request.headers
    headers = {key: value for key, value in headers.items() if not IGNORED_HEADERS.fullmatch(key)}
    # The time differs, and with it the signature, which moto checks in the topic `strategies`.
    for key in headers.keys() & {"authorization", "x-amz-date"}:
        headers[key] = re.sub(r"\b([0-9a-f]{64}|\d{8}(T\d{6}Z)?)\b", "…", headers[key])
    body = dict(request.body)
    signed = claims(body.pop("assertion")) if "assertion" in body else {}
    parts = {"header": headers, "query": request.query, "body": body, "assertion": signed}
    return {f"{part} {key}": value for part in parts for key, value in parts[part].items()}


def claims(token):
    """The header and the claims of a JSON Web Token, with its lifetime in place of its times."""
    header, found = (json.loads(base64.urlsafe_b64decode(it + "==")) for it in token.split(".")[:2])
    found["exp"] -= found.pop("iat")
    return header | found
