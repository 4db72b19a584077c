"""A SOCKS5 proxy on the loopback interface that leads to one test server, whatever it is asked for."""

import select
import socket
import socketserver
import threading
from contextlib import contextmanager
from urllib.parse import urlsplit


class Handler(socketserver.BaseRequestHandler):
    def handle(self):
        client = self.request
        client.recv(64)  # the methods of authentication
        client.sendall(b"\x05\x00")
        client.recv(512)  # the destination
        self.server.connections += 1
        with socket.create_connection(self.server.destination) as remote:
            client.sendall(b"\x05\x00\x00\x01" + bytes(6))
            while ready := select.select([client, remote], [], [], 30)[0]:
                if not (data := ready[0].recv(1 << 16)):
                    break
                (remote if ready[0] is client else client).sendall(data)


@contextmanager
def socks_proxy(address):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        url = urlsplit(address)
        server.destination, server.connections, server.daemon_threads = (url.hostname, url.port), 0, True
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()
