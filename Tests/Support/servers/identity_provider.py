"""An OAuth identity provider on loopback: a key set, a token endpoint, and signing with the openssl command."""

import base64
import json
import ssl
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from Support.ports import free_port

ISSUER, AUDIENCE = "https://issuer.example", "kafka"
CLIENT_ID, CLIENT_SECRET = "broker", "client-secret-4711"
# The name and the coordinate size of each algorithm's curve.
CURVES = {"ES256": ("P-256", 32), "ES384": ("P-384", 48), "ES512": ("P-521", 66)}


def encode(raw: bytes) -> str:
    return base64.urlsafe_b64encode(raw).decode().rstrip("=")


def openssl(*words: object, data: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *map(str, words)], input=data, capture_output=True, check=True).stdout


class SigningKey:
    """A new key pair for a JWS algorithm. An RSA key can sign with any of the RSA algorithms."""

    def __init__(self, directory: Path, key_id: str, algorithm: str = "ES256") -> None:
        self.id, self.algorithm, self.path = key_id, algorithm, directory / f"{key_id}.pem"
        if algorithm in CURVES:
            kind = ["EC", "-pkeyopt", f"ec_paramgen_curve:{CURVES[algorithm][0]}"]
        else:
            kind = ["ED25519" if algorithm == "EdDSA" else "RSA"]
        openssl("genpkey", "-out", self.path, "-algorithm", *kind)

    def public(self) -> dict[str, str]:
        der = openssl("pkey", "-in", self.path, "-pubout", "-outform", "DER")
        if self.algorithm in CURVES:
            curve, size = CURVES[self.algorithm]
            x, y = encode(der[-2 * size : -size]), encode(der[-size:])
            return {"kid": self.id, "kty": "EC", "crv": curve, "x": x, "y": y}
        if self.algorithm == "EdDSA":
            return {"kid": self.id, "kty": "OKP", "crv": "Ed25519", "x": encode(der[-32:])}
        modulus = openssl("rsa", "-in", self.path, "-noout", "-modulus").decode().strip().split("=")[1]
        return {"kid": self.id, "kty": "RSA", "n": encode(bytes.fromhex(modulus)), "e": "AQAB"}

    def token(self, subject: str, **overrides: Any) -> str:
        now = int(time.time())
        return self.sign({"sub": subject, "iss": ISSUER, "aud": AUDIENCE, "iat": now, "exp": now + 3600} | overrides)

    def sign(self, claims: dict[str, Any], algorithm: str | None = None) -> str:
        algorithm = algorithm or self.algorithm
        parts = ({"alg": algorithm, "kid": self.id}, claims)
        signed = ".".join(encode(json.dumps(part, separators=(",", ":")).encode()) for part in parts)
        return f"{signed}.{encode(self._signature(signed.encode(), algorithm))}"

    def _signature(self, message: bytes, algorithm: str) -> bytes:
        if algorithm == "EdDSA":
            file = self.path.with_suffix(".message")
            file.write_bytes(message)
            return openssl("pkeyutl", "-sign", "-rawin", "-inkey", self.path, "-in", file)
        options = (
            ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"] if algorithm[0] == "P" else []
        )
        signature = openssl("dgst", f"-sha{algorithm[2:]}", *options, "-sign", self.path, data=message)
        if algorithm not in CURVES:
            return signature
        lines = openssl("asn1parse", "-inform", "DER", data=signature).decode().splitlines()
        return b"".join(int(line.split(":")[-1], 16).to_bytes(CURVES[algorithm][1], "big") for line in lines[1:])


class IdentityProvider:
    """Serves `keys` at /jwks, and tokens for the client credentials grant at /token."""

    def __init__(self, directory: Path, tls: ssl.SSLContext | None = None) -> None:
        self.keys = [SigningKey(directory, "first")]
        self.token_lifetime = 3600
        self.sends_length = True
        # If set, the status and body of every response.
        self.forced: tuple[int, bytes] | None = None
        self.requests: list[tuple[str, str]] = []
        provider = self

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                body = self.rfile.read(int(self.headers.get("content-length", 0))).decode()
                status, response = provider.forced or provider._respond(self.path, self.headers["authorization"])
                # Kubernetes offers its key set only under the media type of RFC 7517.
                if self.path == "/jwks" and "application/jwk-set+json" not in self.headers.get("accept", ""):
                    status, response = 406, b""
                provider.requests.append((self.path, body))
                self.send_response(status)
                self.send_header("content-type", "application/json")
                if provider.sends_length:
                    self.send_header("content-length", str(len(response)))
                self.end_headers()
                self.wfile.write(response)

            do_POST = do_GET

            def log_message(self, format: str, *args: Any) -> None:
                pass

        self.port = free_port()
        self._server = ThreadingHTTPServer(("127.0.0.1", self.port), Handler)
        if tls:
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"
        threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True).start()

    def key_set(self) -> bytes:
        return json.dumps({"keys": [key.public() for key in self.keys]}).encode()

    def count(self, path: str) -> int:
        return sum(requested == path for requested, _ in self.requests)

    def close(self) -> None:
        self._server.shutdown()
        self._server.server_close()

    def _respond(self, path: str, authorization: str | None) -> tuple[int, bytes]:
        if path == "/jwks":
            return 200, self.key_set()
        if authorization != "Basic " + base64.b64encode(f"{CLIENT_ID}:{CLIENT_SECRET}".encode()).decode():
            return 401, b'{"error":"invalid_client"}'
        token = self.keys[-1].token(CLIENT_ID)
        return 200, json.dumps({"access_token": token, "expires_in": self.token_lifetime}).encode()
