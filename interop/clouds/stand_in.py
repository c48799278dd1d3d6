"""A server on loopback that answers by a function, with and without TLS, and records requests."""

import json
import ssl
import subprocess
import threading
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

ROOT = Path(__file__).resolve().parents[2]


def fixture(name):
    """A reply that the stand-ins of `cargo test` also give."""
    text = (ROOT / "crates/discovery/tests/fixtures" / name).read_text()
    return json.loads(text) if name.endswith(".json") else text


@dataclass
class Request:
    method: str
    path: str
    query: dict
    headers: dict
    body: dict


class StandIn:
    """`answer` takes a request. It returns a status, a text or JSON, and optionally headers."""

    def __init__(self, answer, folder):
        self.requests = []
        self.ca = str(folder / "ca.pem")
        self.servers = [ThreadingHTTPServer(("127.0.0.1", 0), Handler) for _ in range(2)]
        plain, secure = self.servers
        secure.socket = tls_context(folder).wrap_socket(secure.socket, server_side=True)
        self.http = f"http://127.0.0.1:{plain.server_port}"
        self.https = f"https://127.0.0.1:{secure.server_port}"
        for server in self.servers:
            server.answer, server.requests = answer, self.requests
            threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()

    def take_requests(self):
        taken = self.requests.copy()
        self.requests.clear()
        return taken

    def close(self):
        for server in self.servers:
            server.shutdown()
            server.server_close()


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        request = self.read()
        self.server.requests.append(request)
        status, body, *more = self.server.answer(request)
        is_text = isinstance(body, str)
        body = (body if is_text else json.dumps(body)).encode()
        headers = {"content-type": "text/plain" if is_text else "application/json"}
        headers |= {"content-length": len(body), "connection": "close"} | dict(*more)
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_PUT = do_GET

    def read(self):
        url = urlsplit(self.path)
        headers = {name.lower(): value for name, value in self.headers.items()}
        text = self.rfile.read(int(headers.get("content-length", 0))).decode()
        body = json.loads(text) if text.startswith("{") else form(text)
        return Request(self.command, url.path, form(url.query), headers, body)

    def log_message(self, *_):
        pass


def form(text):
    return dict(parse_qsl(text, keep_blank_values=True))


def tls_context(folder):
    new = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256"
    for rest in [
        "-subj /CN=ca -keyout ca.key -out ca.pem -addext keyUsage=keyCertSign",
        "-subj /CN=api -keyout api.key -out api.pem -CA ca.pem -CAkey ca.key"
        " -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1",
    ]:
        subprocess.run(f"{new} {rest}".split(), cwd=folder, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "api.pem", folder / "api.key")
    return context
