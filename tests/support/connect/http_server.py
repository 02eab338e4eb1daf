"""A small server that notes its requests."""

import gzip
import ssl
import threading
from collections import namedtuple
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from tests.support.security.tls import authority

Request = namedtuple("Request", "method path headers body")


class Handler(BaseHTTPRequestHandler):
    def serve(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        body = (gzip.decompress(body) if self.headers.get("Content-Encoding") == "gzip" else body).decode()
        self.server.requests.append(request := Request(self.command, self.path, self.headers, body))
        status, headers, text = self.server.answer(request)
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(text.encode())

    do_GET = do_POST = do_PUT = do_DELETE = serve

    def log_message(self, *_):
        pass


@contextmanager
def http_server(*, tls=False, mutual_tls=False):
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        if tls or mutual_tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.verify_mode = ssl.CERT_REQUIRED if mutual_tls else ssl.CERT_NONE
            authority().configure_trust(context)
            authority().issue_cert("127.0.0.1").configure_cert(context)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        server.requests, server.answer = [], lambda request: (200, {}, "")
        server.url = f"http://127.0.0.1:{server.server_port}"
        server.bodies = lambda: [request.body for request in server.requests]
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield server
        finally:
            server.shutdown()
