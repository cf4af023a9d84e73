"""Turns the chart, the Compose file and the unit into servers. Every setting comes from those files or the guide."""
import json
import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import yaml
from sandbox import ROOT, Cluster, Server, Spec, http_status, run

CHART = ROOT / "packaging/helm/keelkv"
UNIT = ROOT / "packaging/systemd/keelkv.service.in"
PREPARING_UNIT = ROOT / "packaging/systemd/keelkv-prepare.service"
GUIDE = (ROOT / "docs/guide/deploy.md").read_text()
ENTRYPOINT = json.loads((ROOT / "packaging/docker/Dockerfile").read_text().split("\nENTRYPOINT")[1])


def render(*flags: str, fails: bool = False) -> str:
    return run("helm", "template", "kv", CHART, *flags, fails=fails)


def find(kind: str, manifests: str) -> Any:
    (found,) = (each for each in yaml.safe_load_all(manifests) if each["kind"] == kind)
    return found


def notes(*flags: str) -> str:
    return run("helm", "install", "kv", CHART, "--dry-run=client", *flags).split("NOTES:")[1]


def copy_files(source: Path, target: Path, user: int, group: int, mode: int) -> Path:
    target.mkdir(exist_ok=True)
    for file in filter(Path.is_file, source.iterdir()):
        copy = Path(shutil.copy(file, target / "new"))
        os.chown(copy, user, group)
        copy.chmod(mode)
        copy.rename(target / file.name)
    return target


class Chart(Cluster):
    def __init__(self, folder: Path, *flags: str) -> None:
        hosts = notes().split("make-secrets secrets kv '")[1].split("'")[0]
        assert f"'{hosts}'" in GUIDE, "the notes and the guide certify different names"
        super().__init__(folder, "kv", hosts, self._pod)
        self.more_files: dict[str, Path] = {}
        self.namespace = "default"
        self.upgrade(*flags)

    def upgrade(self, *flags: str) -> None:
        manifests = render("--namespace", self.namespace, *flags)
        self._objects = {(each["kind"], each["metadata"]["name"]): each for each in yaml.safe_load_all(manifests)}
        self._set = self._objects["StatefulSet", "kv"]["spec"]
        assert self._set["podManagementPolicy"] == "Parallel", "the runs start pods without waiting for others"
        self.template = self._set["template"]["spec"]
        (self._container,) = self.template["containers"]
        self.ports = {port["name"]: port["containerPort"] for port in self._container["ports"]}

    def probe(self, server: Server, kind: str) -> int:
        request = self._container[kind + "Probe"]["httpGet"]
        return http_status(server.ip, self.ports[request["port"]], request["path"], request["scheme"])

    def keelctl(self, *words: str) -> str:
        return run(*self.servers[0].inside("keelctl", *words))

    def mount_secrets(self) -> Path:
        """As the kubelet does at a pod's start, and after a Secret has changed."""
        (volume,) = (each for each in self.template["volumes"] if each["name"] == "secrets")
        source = self._project(volume["projected"]["sources"]) if "projected" in volume else self.secrets
        mode = (volume.get("projected") or volume["secret"])["defaultMode"]
        return copy_files(source, self.folder / "mount", 0, self.template["securityContext"]["fsGroup"], mode)

    def issue_certificates(self) -> None:
        """As cert-manager does with an issuer of the kind CA. Each Secret is a folder."""
        for spec in (each["spec"] for (kind, _), each in self._objects.items() if kind == "Certificate"):
            secret = self.folder / spec["secretName"]
            secret.mkdir()
            shutil.copy(self.secrets / "ca.crt", secret)
            names = [f"DNS:{name}" for name in spec["dnsNames"]] + [f"URI:{uri}" for uri in spec["uris"]]
            usages = [usage.replace(" auth", "Auth") for usage in spec["usages"] if usage.endswith(" auth")]
            self.certify(secret, spec["commonName"], names, usages)

    def certify(self, secret: Path, subject: str, names: list[str], usages: list[str]) -> None:
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
            "-keyout", secret / "tls.key", "-out", secret / "tls.crt", "-subj", f"/CN={subject}",
            "-CA", self.secrets / "ca.crt", "-CAkey", self.secrets / "authority/ca.key",
            "-addext", "basicConstraints=critical,CA:FALSE", "-addext", "subjectAltName=" + ",".join(names),
            "-addext", "extendedKeyUsage=" + ",".join(usages))

    def _project(self, sources: list[Any]) -> Path:
        target = self.folder / "projected"
        target.mkdir(exist_ok=True)
        for secret in (each["secret"] for each in sources):
            folder = self.secrets if secret["name"] == "kv" else self.folder / secret["name"]
            if not folder.exists() and secret.get("optional"):
                continue
            for item in secret.get("items", [{"key": name, "path": name} for name in ("token", "password")]):
                shutil.copy(folder / item["key"], target / item["path"])
        return target

    def _environment(self, name: str) -> dict[str, str]:
        (source,) = self._container["envFrom"]
        variables = dict(self._objects["ConfigMap", source["configMapRef"]["name"]]["data"])
        for each in self._container["env"]:
            value = name if each.get("valueFrom") == {"fieldRef": {"fieldPath": "metadata.name"}} else each["value"]
            variables[each["name"]] = re.sub(r"\$\((\w+)\)", lambda found: variables[found[1]], value)
        return variables

    def _pod(self, ordinal: int) -> Spec:
        name, service = f"kv-{ordinal}", self._set["serviceName"]
        assert self._objects["Service", service]["spec"]["publishNotReadyAddresses"]
        domain = f"{service}.{self.namespace}.svc.cluster.local"
        security = self.template["securityContext"]
        paths = {mount["name"]: mount["mountPath"] for mount in self._container["volumeMounts"]}
        return Spec(names=[name, f"{name}.{domain}", domain], user=security["runAsUser"],
                    command=self._container.get("command", ENTRYPOINT) + self._container.get("args", []),
                    environment=self._environment(name),
                    files={paths["secrets"]: self.mount_secrets()} | self.more_files,
                    volume=paths[self._set["volumeClaimTemplates"][0]["metadata"]["name"]],
                    client_port=self.ports["client"], is_ready=lambda server: self.probe(server, "readiness") == 200)


def compose_config(secrets: Path, *more_files: str) -> Any:
    files = [f"--file={ROOT}/packaging/docker/{name}" for name in ("compose.yaml", *more_files)]
    return json.loads(run("env", f"KEEL_SECRETS={secrets}", "docker-compose", *files, "config", "--format", "json"))


def compose(folder: Path, *more_files: str) -> Cluster:
    config = compose_config(folder / "secrets", *more_files)

    def container(ordinal: int) -> Spec:
        name, service = sorted(config["services"].items())[ordinal]
        (port,), (volume,) = service["ports"], service["volumes"]
        assert port["host_ip"] == "127.0.0.1"
        health = service["healthcheck"]["test"][1:]
        files = {"/run/secrets/" + each["source"]: Path(config["secrets"][each["source"]]["file"])
                 for each in service["secrets"]}
        return Spec(names=[service["hostname"], name], user=int(service["user"].split(":")[0]), command=ENTRYPOINT,
                    environment=service["environment"], files=files, volume=volume["target"],
                    client_port=port["target"],
                    is_ready=lambda server: not subprocess.run(server.inside(*health), capture_output=True).returncode)

    return Cluster(folder, "kv", "kv-0,kv-1,kv-2", container)


def systemd(folder: Path) -> Cluster:
    """tests/package/service covers how the unit passes on files that only root can read."""
    unit = dict(re.findall(r"^(\w+)=(.*)", UNIT.read_text(), re.MULTILINE))
    credentials, user = "/run/credentials/keelkv.service", 999
    settings = folder / "keelkv.toml"
    settings.write_text(GUIDE.split("```toml\n")[1].split("```")[0])

    def service(ordinal: int) -> Spec:
        files = copy_files(folder / "secrets", folder / "mount", user, user, 0o600)
        return Spec(names=[f"kv-{ordinal}"], user=user,
                    command=unit["ExecStart"].replace("@bindir@", "/usr/local/bin").replace("%d", credentials).split(),
                    environment={"CREDENTIALS_DIRECTORY": credentials},
                    files={f"{credentials}/keelkv.toml": settings, "/etc/keelkv": files},
                    volume="/var/lib/keelkv", client_port=6379,
                    is_ready=lambda server: http_status(server.ip, 9101, "/ready") == 200)

    return Cluster(folder, "kv", "kv-0,kv-1,kv-2", service)
