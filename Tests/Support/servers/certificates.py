"""Certificates for tests, made by the openssl command so that they do not depend on the program under test."""

import itertools
import socket
import ssl
import subprocess
from dataclasses import dataclass
from pathlib import Path

from Support.formats.wire import Connection

LOOPBACK = "DNS:localhost,IP:127.0.0.1"
EC_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256")
RSA_KEY = ("-newkey", "rsa:2048")


def openssl(*words: object, stdin: bytes = b"") -> bytes:
    done = subprocess.run(["openssl", *map(str, words)], input=stdin, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout


@dataclass(frozen=True)
class Identity:
    key: Path
    certificate: Path
    # The key, the certificate and its issuer in one PEM file.
    store: Path

    def pkcs12(self, password: str, *options: str) -> Path:
        path = self.store.with_suffix(".p12")
        openssl("pkcs12", "-export", "-in", self.store, "-out", path, "-passout", f"pass:{password}", *options)
        return path

    @property
    def der(self) -> bytes:
        return ssl.PEM_cert_to_DER_cert(self.certificate.read_text())


class Authority:
    """A certificate authority with its own directory."""

    def __init__(self, directory: Path, name: str = "Test CA", has_key_id: bool = True) -> None:
        directory.mkdir(parents=True, exist_ok=True)
        self._directory = directory
        self._numbers = itertools.count(1)
        self._key = directory / "ca.key"
        self.certificate = directory / "ca.pem"
        files = ("-keyout", self._key, "-out", self.certificate)
        usage = ["-addext", "keyUsage=critical,keyCertSign"]
        if not has_key_id:
            usage += ["-addext", "subjectKeyIdentifier=none", "-addext", "authorityKeyIdentifier=none"]
        openssl("req", "-x509", *EC_KEY, "-nodes", "-subj", f"/CN={name}", "-days", 400, *usage, *files)

    def issue(
        self, subject: str, hosts: str = LOOPBACK, days: int = 30, key: tuple[str, ...] = EC_KEY, usage: str = ""
    ) -> Identity:
        """`subject` is a common name or like `/O=Example/CN=alice`. With `days=-1` the certificate has expired."""
        number = next(self._numbers)
        identity = Identity(*(self._directory / f"{number}.{suffix}" for suffix in ("key", "crt", "pem")))
        subject = subject if subject.startswith("/") else f"/CN={subject}"
        extensions = ["-addext", f"subjectAltName={hosts}"]
        extensions += ["-addext", f"extendedKeyUsage={usage or 'serverAuth,clientAuth'}"]
        files = ("-nodes", "-keyout", identity.key)
        request = openssl("req", "-new", *key, *files, "-utf8", "-subj", subject, *extensions)
        signer = ("-CA", self.certificate, "-CAkey", self._key, "-set_serial", number, "-copy_extensions", "copy")
        openssl("x509", "-req", *signer, "-days", days, "-out", identity.certificate, stdin=request)
        parts = (identity.key, identity.certificate, self.certificate)
        identity.store.write_text("".join(part.read_text() for part in parts))
        return identity

    def broker_properties(self, identity: Identity, prefix: str = "") -> dict[str, str]:
        """Also a client's properties in Java's names."""
        return {
            f"{prefix}ssl.keystore.type": "PEM",
            f"{prefix}ssl.keystore.location": str(identity.store),
            f"{prefix}ssl.truststore.type": "PEM",
            f"{prefix}ssl.truststore.location": str(self.certificate),
        }

    def client_config(self, identity: Identity | None = None) -> dict[str, str]:
        """In librdkafka's names."""
        config = {"security.protocol": "SSL", "ssl.ca.location": str(self.certificate)}
        if identity:
            config |= {"ssl.key.location": str(identity.key), "ssl.certificate.location": str(identity.certificate)}
        return config

    def context(self, identity: Identity | None = None) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.certificate)
        if identity:
            context.load_cert_chain(identity.certificate, identity.key)
        return context


class TLSConnection(Connection):
    """`wire.Connection` after a TLS handshake."""

    socket: ssl.SSLSocket

    def __init__(self, address: tuple[str, int], context: ssl.SSLContext, receive_buffer: int | None = None) -> None:
        super().__init__(address, receive_buffer=receive_buffer)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket = context.wrap_socket(self.socket, server_hostname=address[0])
