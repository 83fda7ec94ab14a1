"""A real S3 server on loopback: MinIO, or SeaweedFS if NEEDLETAIL_S3=seaweedfs.

`object_store.py COMMAND...` runs a command with a server, and names its bucket in NEEDLETAIL_TEST_S3_URL.
"""

import fcntl
import hashlib
import hmac
import http.client
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote, urlencode
from xml.etree import ElementTree

import pytest

from Support import ROOT
from Support.ports import free_port
from Support.proxies.store_proxy import FaultProxy

BUILD = ROOT / ".build"
ACCESS_KEY, SECRET_KEY, REGION = "needletail", "needletail-secret", "us-east-1"
# The program and the conda-forge package of each server.
SERVERS = {"minio": ("minio", "minio-server"), "seaweedfs": ("weed", "seaweedfs")}


@dataclass(frozen=True)
class Bucket:
    """Keys are relative to the bucket."""

    port: int
    name: str = "needletail"

    @property
    def endpoint(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    def url(self, prefix: str = "") -> str:
        return f"s3://{self.name}/{prefix}"

    def environment(self, proxy: FaultProxy | None = None) -> dict[str, str]:
        """What a broker needs besides the URL."""
        return {
            "AWS_ACCESS_KEY_ID": ACCESS_KEY,
            "AWS_SECRET_ACCESS_KEY": SECRET_KEY,
            "AWS_SESSION_TOKEN": "",
            "AWS_REGION": REGION,
            "AWS_ENDPOINT_URL_S3": (proxy or self).endpoint,
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_CONFIG_FILE": os.devnull,
            "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
        }

    def get(self, key: str, span: range | None = None) -> bytes:
        return self.request("GET", key, headers={"range": f"bytes={span[0]}-{span[-1]}"} if span else None)

    def put(self, key: str, body: bytes) -> None:
        self.request("PUT", key, body)

    def delete(self, key: str) -> None:
        self.request("DELETE", key)

    def list(self, prefix: str = "") -> dict[str, int]:
        """The size of each object."""
        sizes: dict[str, int] = {}
        query = {"list-type": "2", "prefix": prefix}
        while True:
            page = ElementTree.fromstring(self.request("GET", "", query=query))
            for entry in page.findall("{*}Contents"):
                sizes[entry.findtext("{*}Key", "")] = int(entry.findtext("{*}Size", ""))
            if page.findtext("{*}IsTruncated") != "true":
                return sizes
            query["continuation-token"] = page.findtext("{*}NextContinuationToken", "")

    def request(
        self,
        method: str,
        key: str,
        body: bytes = b"",
        query: dict[str, str] | None = None,
        headers: dict[str, str] | None = None,
    ) -> bytes:
        """Raises FileNotFoundError for status 404, and OSError for other failures."""
        path = quote(f"/{self.name}/{key}" if key else f"/{self.name}")
        parameters = urlencode(sorted((query or {}).items()), quote_via=quote)
        fields = {
            "host": f"127.0.0.1:{self.port}",
            "x-amz-content-sha256": (headers or {}).get("x-amz-content-sha256") or hashlib.sha256(body).hexdigest(),
            "x-amz-date": time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()),
        } | (headers or {})
        fields["authorization"] = _authorization(method, path, parameters, fields)
        with closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)) as connection:
            connection.request(method, f"{path}?{parameters}".rstrip("?"), body or None, fields)
            response = connection.getresponse()
            content = response.read()
        if response.status >= 300:
            error = FileNotFoundError if response.status == 404 else OSError
            raise error(f"{method} {path}: {response.status} {content[:300]!r}")
        return content


def _authorization(method: str, path: str, query: str, headers: dict[str, str]) -> str:
    names = sorted(headers)
    lines = [f"{name}:{headers[name]}" for name in names]
    canonical = "\n".join([method, path, query, *lines, "", ";".join(names), headers["x-amz-content-sha256"]])
    scope = f"{headers['x-amz-date'][:8]}/{REGION}/s3/aws4_request"
    text = f"AWS4-HMAC-SHA256\n{headers['x-amz-date']}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"
    code = f"AWS4{SECRET_KEY}".encode()
    for part in (*scope.split("/"), text):
        code = hmac.digest(code, part.encode(), "sha256")
    return f"AWS4-HMAC-SHA256 Credential={ACCESS_KEY}/{scope}, SignedHeaders={';'.join(names)}, Signature={code.hex()}"


def server_kind() -> str:
    kind = os.environ.get("NEEDLETAIL_S3") or "minio"
    if kind not in SERVERS:
        raise ValueError("Set NEEDLETAIL_S3 to minio or seaweedfs.")
    return kind


def program() -> str | None:
    """Debian has neither server, so one that is not in PATH comes from conda-forge, if micromamba is installed."""
    name, package = SERVERS[server_kind()]
    prefix = BUILD / server_kind()
    BUILD.mkdir(exist_ok=True)
    with prefix.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if found := shutil.which(name) or shutil.which(prefix / "bin" / name):
            return str(found)
        if not shutil.which("micromamba"):
            return None
        channel = ["--override-channels", "-c", "conda-forge"]
        subprocess.run(["micromamba", "create", "-qy", "-p", str(prefix), *channel, package], check=True)
    return str(prefix / "bin" / name)


def _arguments(home: Path, port: int) -> list[str]:
    data = home / "data"
    data.mkdir()
    if server_kind() == "minio":
        return ["server", "--quiet", f"--address=127.0.0.1:{port}", str(data)]
    keys = {"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}
    identity = {"name": "test", "credentials": [keys], "actions": ["Admin", "Read", "Write", "List"]}
    (home / "s3.json").write_text(json.dumps({"identities": [identity]}))
    ports = [f"{service}.port{suffix}" for service in ("master", "volume", "filer") for suffix in ("", ".grpc")]
    return [
        *("server", f"-dir={data}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"),
        *("-master.peers=none", "-master.volumeSizeLimitMB=1024", "-volume.max=100"),
        *("-s3", f"-s3.port={port}", f"-s3.config={home}/s3.json", "-s3.port.iceberg=0"),
        *(f"-{name}={free_port()}" for name in (*ports, "s3.port.grpc")),
    ]


def _create(bucket: Bucket, server: subprocess.Popen[bytes]) -> bool:
    deadline = time.monotonic() + 120
    while server.poll() is None and time.monotonic() < deadline:
        with suppress(OSError):
            bucket.request("PUT", "")
        with suppress(OSError):
            bucket.put("ready", b"ready")
            bucket.delete("ready")
            return True
        time.sleep(0.1)
    return False


@contextmanager
def s3_server(parent: Path | None = None) -> Iterator[Bucket]:
    """An empty bucket, stored in a temporary directory in `parent`. Skips the test if there is no server."""
    executable = program() or pytest.skip(f"needs {server_kind()}, or micromamba to install it")
    bucket = Bucket(free_port())
    with tempfile.TemporaryDirectory(prefix="s3-", dir=parent) as home, Path(home, "log").open("w") as log:
        environment = {
            "HOME": home,
            "PATH": os.defpath,
            "MINIO_ROOT_USER": ACCESS_KEY,
            "MINIO_ROOT_PASSWORD": SECRET_KEY,
            "MINIO_UPDATE": "off",
            "MINIO_BROWSER": "off",
            "MINIO_CALLHOME_ENABLE": "off",
        }
        command = [executable, *_arguments(Path(home), bucket.port)]
        with subprocess.Popen(command, cwd=home, env=environment, stdout=log, stderr=log) as server:
            try:
                if not _create(bucket, server):
                    raise RuntimeError(f"the S3 server did not start:\n{Path(log.name).read_text()[-3000:]}")
                yield bucket
            finally:
                server.kill()


def fault_proxy(bucket: Bucket, delay: float = 0) -> closing[FaultProxy]:
    return closing(FaultProxy(bucket.port, delay))


def main(command: list[str]) -> int:
    if not program():
        return subprocess.call(command)
    with s3_server() as bucket:
        environment = os.environ | bucket.environment() | {"NEEDLETAIL_TEST_S3_URL": bucket.url()}
        return subprocess.call(command, env=environment)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
