"""ClickHouse's HTTP interface, as far as the sink uses it, before chdb: `python chdb_front.py DIRECTORY PORT`."""

import re
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

from chdb.session import Session

ROWS = re.compile(rb"(INSERT INTO [^\n]*) FORMAT (RowBinary\w*)\n(.*)", re.DOTALL)
FORMAT = re.compile(r" FORMAT (\w+)$")


def run(server, body, settings):
    session = server.session
    if settings != server.settings:
        values = dict.fromkeys(server.settings, "DEFAULT") | {name: f"'{value}'" for name, value in settings.items()}
        session.query(f"SET {', '.join(f'{name} = {value}' for name, value in values.items())}")
        server.settings = settings
    if rows := ROWS.fullmatch(body):
        with session.send_insert(rows[1].decode(), rows[2].decode()) as insert:
            insert.append(rows[3])
            insert.finish()
        return b""
    format = FORMAT.search(sql := body.decode())
    return session.query(FORMAT.sub("", sql), format[1] if format else "TabSeparated").bytes()


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(length := int(self.headers["Content-Length"]))
        if len(body) < length:
            return
        settings = {name: value for name, value in parse_qsl(urlsplit(self.path).query) if name != "wait_end_of_query"}
        with self.server.turn:
            try:
                status, result = 200, run(self.server, body, settings)
            except Exception as error:  # noqa: BLE001 - chdb has no class of its own for the engine's errors
                status, result = 500, str(error).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(result)))
        self.end_headers()
        self.wfile.write(result)

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    with ThreadingHTTPServer(("127.0.0.1", int(sys.argv[2])), Handler) as server:
        server.session, server.turn, server.settings = Session(sys.argv[1]), threading.Lock(), {}
        server.serve_forever()
