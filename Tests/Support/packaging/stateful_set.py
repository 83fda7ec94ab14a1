"""Does for a manifest's StatefulSet what the kubelet would: environment, volumes and probes."""

import re
import shutil
import socket
import ssl
from pathlib import Path
from typing import Any

import yaml

from Support.faults import netns
from Support.faults.isolation import run
from Support.packaging.packages import LOW_DISK, Image, Service, hosts_file, http_status

NAMESPACE = "shop"


class StatefulSet:
    def __init__(self, manifest: str, secrets: dict[str, dict[str, str]] | None = None) -> None:
        self.documents = [document for document in yaml.safe_load_all(manifest) if document]
        [found] = self.of_kind("StatefulSet")
        self.name, self.spec = found["metadata"]["name"], found["spec"]
        self.pod = self.spec["template"]["spec"]
        [self.container] = self.pod["containers"]
        self.ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        self._secrets = secrets or {}

    def of_kind(self, kind: str) -> list[dict[str, Any]]:
        return [document for document in self.documents if document["kind"] == kind]

    def host(self, ordinal: int) -> str:
        return f"{self.name}-{ordinal}.{self.spec['serviceName']}.{NAMESPACE}.svc.cluster.local"

    def labels(self, ordinal: int) -> dict[str, str]:
        added = {"apps.kubernetes.io/pod-index": str(ordinal), "topology.kubernetes.io/zone": f"zone-{ordinal}"}
        return self.spec["template"]["metadata"]["labels"] | added

    def selected(self, selector: dict[str, str]) -> list[int]:
        return [n for n in range(self.spec["replicas"]) if selector.items() <= self.labels(n).items()]

    def environment(self, ordinal: int, container: dict[str, Any] | None = None) -> dict[str, str]:
        fields = {f"metadata.labels['{name}']": value for name, value in self.labels(ordinal).items()}
        fields["metadata.namespace"] = NAMESPACE
        found: dict[str, str] = {}
        for variable in (container or self.container)["env"]:
            match variable:
                case {"value": value}:
                    value = re.sub(r"\$\((\w+)\)", lambda reference: found[reference[1]], value)
                case {"valueFrom": {"fieldRef": {"fieldPath": path}}}:
                    value = fields[path]
                case {"valueFrom": {"secretKeyRef": {"name": name, "key": key}}}:
                    value = self._secrets[name][key]
                case _:
                    assert variable["valueFrom"] == {"configMapKeyRef": {"name": self.name, "key": "cluster-id"}}
                    value = "MkU3OEVBNTcwNTJENDM2Qg"
            assert variable["name"] not in found
            found[variable["name"]] = value
        return found

    def pods(self, image: Image, hosts: netns.Hosts, directory: Path) -> tuple[list[Service], list[list[str]]]:
        """The brokers, not yet started, and for each a command prefix like `kubectl exec`."""
        ordinals = range(self.spec["replicas"])
        names = hosts_file(directory, {self.host(n): hosts.addresses[n] for n in ordinals})
        user = "{runAsUser}:{runAsGroup}".format(**self.pod["securityContext"])
        pods, prefixes = [], []
        for n in ordinals:
            volumes = self._volumes(directory / f"volumes-{n}")
            mounts = {mount["mountPath"]: volumes[mount["name"]] for mount in self.container["volumeMounts"]}
            for target in mounts:
                Path(f"{image.root}{target}").mkdir(parents=True, exist_ok=True)
            prefixes.append([str(shutil.which("ip")), *hosts.prefixes[n][1:], *image.container(mounts, names, user)])
            command = [*prefixes[n], image.entrypoint, *self.container["args"]]
            pods.append(Service(directory / f"pod-{n}", command, image.environment | self.environment(n) | LOW_DISK))
        return pods, prefixes

    def _volumes(self, directory: Path) -> dict[str, Path]:
        for claim in self.spec["volumeClaimTemplates"]:
            # A new ext4 volume, after the kubelet has applied fsGroup.
            path, group = directory / claim["metadata"]["name"], self.pod["securityContext"]["fsGroup"]
            run("install", "-d", "-m", "2775", "-g", str(group), path, path / "lost+found")
        for volume in self.pod.get("volumes", []):
            (directory / volume["name"]).mkdir(exist_ok=True)
            for key, text in self.files(volume).items():
                (directory / volume["name"] / key).write_text(text)
        return {path.name: path for path in directory.iterdir()}

    def files(self, volume: dict[str, Any]) -> dict[str, str]:
        if "secret" in volume:
            return self._secrets[volume["secret"]["secretName"]]
        [found] = (each for each in self.of_kind("ConfigMap") if each["metadata"] == volume["configMap"])
        return dict(found["data"])

    def probe(self, kind: str, address: str) -> bool:
        probe = self.container[kind]
        if get := probe.get("httpGet"):
            # The kubelet does not verify certificates.
            tls = ssl._create_unverified_context() if get.get("scheme") == "HTTPS" else None
            return http_status(address, self.ports[get["port"]], get["path"], tls) == 200
        with socket.socket() as connection:
            return connection.connect_ex((address, self.ports[probe["tcpSocket"]["port"]])) == 0
