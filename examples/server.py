"""Serve one model over HTTP, on this machine only: python examples/server.py 8000

curl --data-binary @in.jpg 'http://127.0.0.1:8000/?scale=2' -o out.jpg
"""

import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

from osediff_video import OseDiffError, UpscaleOptions, load_upscaler, upscale_image

MODEL = load_upscaler("lite-x2")


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        query = dict(parse_qsl(urlsplit(self.path).query))
        try:
            image = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            options = UpscaleOptions(float(query.get("scale", 2)), strength=float(query.get("strength", 1)))
            self.answer(200, upscale_image(image, model=MODEL, options=options))
        except (OseDiffError, ValueError) as error:
            self.answer(400, str(error).encode())

    def answer(self, status: int, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    with ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler) as server:
        print(f"http://127.0.0.1:{server.server_port}/", flush=True)
        server.serve_forever()
