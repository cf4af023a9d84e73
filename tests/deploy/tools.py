"""Checks each file with its own tool."""
import contextlib
import json
import os
import re
import secrets
import shutil
import subprocess
from pathlib import Path
from typing import Iterator

from deployments import CHART, PREPARING_UNIT, UNIT, compose_config, find, notes, render
from sandbox import GATEWAY, ROOT, http_status, run, wait_until
from values import application

RELEASE_0_5 = "f1c5f530"
OTHER_VALUES = "--values=" + str(Path(__file__).with_name("other-values.yaml"))
REFUSED_VALUES = {  # with a part of the message
    "replicas=0": "replicas",
    "replicaCount=5": "replicaCount",
    "storage.size=10GB": "size",
    "spread.zones=yes": "preferred",
    "ports.peer=9101": "must differ",
    "settings.log_level=info": "log_level",
    "settings.start=new": "need its default",
    "settings.join=kv-0:9101": "the chart sets it",
    "settings.requirepass=secret": "existingSecret",
    "tls=false,networkPolicy=false": "any pod could act as a member",
}


def files(folder: Path) -> Iterator[str]:
    yield "helm lint and template"
    run("helm", "lint", "--strict", CHART)
    run("helm", "lint", "--strict", CHART, OTHER_VALUES)
    assert render() == render("--is-upgrade"), "the chart renders something else each time"
    for values, words in REFUSED_VALUES.items():
        assert words in render("--set", values, fails=True), values
    selector = find("StatefulSet", render())["spec"]["selector"]["matchLabels"]
    assert "delete pods -l " + ",".join(map("=".join, sorted(selector.items(), reverse=True))) in notes()

    yield "docker-compose config; the images have this release's tag"
    image = "keelkv:" + run("keelkv", "--version").split()[-1]
    assert {service["image"] for service in compose_config(folder)["services"].values()} == {image}
    assert image in render()
    for service in compose_config(folder, "compose.host.yaml")["services"].values():
        assert service["environment"]["KEELKV_ADVERTISE"] == "{host_ip}:{published}".format(**service["ports"][0])

    yield "systemd-analyze verify and security"
    unit = folder / "keelkv.service"
    unit.write_text(UNIT.read_text().replace("@bindir@", os.environ["KEEL_BIN"]).replace("@docdir@", f"{ROOT}/docs"))
    units = [unit, shutil.copy(PREPARING_UNIT, folder)]
    said = subprocess.check_output(["systemd-analyze", "verify", *units], stderr=subprocess.STDOUT, text=True)
    assert "keelkv" not in said, said  # an unknown key is only a warning
    run("systemd-analyze", "security", "--offline=true", "--threshold=20", unit)

    yield "the service gets its directory: a new one, a mounted disk, or that of version 0.5"
    assert not re.search("^(DynamicUser|StateDirectory)", UNIT.read_text(), re.MULTILINE)
    assert "\nProtectSystem=strict\n" in UNIT.read_text()
    prepare_directory(folder / "new", "true")
    prepare_directory(folder / "disk", "mkdir /var/lib/keelkv; mount -t tmpfs tmpfs /var/lib/keelkv")
    link = "install -d -m 700 /var/lib/private; ln -s private/keelkv /var/lib/keelkv"
    prepare_directory(folder / "emptied", link)
    assert prepare_directory(folder / "old", link + "; install -d -o 61234 /var/lib/private/keelkv") == 61234


def prepare_directory(folder: Path, before: str) -> int:
    """Runs the commands of keelkv-prepare.service twice, in a system of their own. Returns the id of the new user."""
    commands = re.findall(r"^ExecStart=(.*)", PREPARING_UNIT.read_text().replace("\\\n", ""), re.MULTILINE)
    script = [before, *(command.replace("$$", "$").replace("%%", "%") for command in commands * 2),
              'test "$(stat -Lc %U:%a /var/lib/keelkv)" = keelkv:700', "id -u keelkv"]
    folder.mkdir()
    (folder / "passwd").write_text("root:x:0:0::/:/bin/sh\n")
    (folder / "systemctl").write_text('#!/bin/sh\n[ "$3" != User ] || echo keelkv\n')  # no systemd runs here
    (folder / "systemctl").chmod(0o755)
    system = [word for name in ("/usr", "/bin", "/lib", "/lib64") for word in ("--ro-bind-try", name, name)]
    return int(run("bwrap", *system, "--bind", folder, "/etc", "--dir", "/var/lib", "--proc", "/proc", "--dev", "/dev",
                   "--setenv", "PATH", "/etc:/usr/bin:/bin", "sh", "-ec", "\n".join(script)))


@contextlib.contextmanager
def api_server(folder: Path) -> Iterator[None]:
    token, key = secrets.token_hex(), folder / "accounts.key"
    (folder / "tokens").write_text(f"{token},check,check,system:masters\n")
    run("openssl", "genrsa", "-out", key)
    commands = [["etcd", f"--data-dir={folder}/etcd"],
                ["kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1",
                 f"--advertise-address={GATEWAY}", "--service-cluster-ip-range=10.78.0.0/24", f"--cert-dir={folder}",
                 f"--token-auth-file={folder}/tokens", "--authorization-mode=RBAC", "--service-account-issuer=check",
                 f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}"]]
    with contextlib.ExitStack() as running, (folder / "api.log").open("w") as log:
        for command in commands:
            running.callback(running.enter_context(subprocess.Popen(command, stdout=log, stderr=log)).kill)
        wait_until("the API server is ready", lambda: http_status("127.0.0.1", 6443, "/readyz") == 200)
        run("kubectl", "config", "set-cluster", "check", "--server=https://127.0.0.1:6443",
            f"--certificate-authority={folder}/apiserver.crt")
        run("kubectl", "config", "set-credentials", "check", f"--token={token}")
        run("kubectl", "config", "set-context", "check", "--cluster=check", "--user=check")
        run("kubectl", "config", "use-context", "check")
        yield


def kubernetes(folder: Path) -> Iterator[str]:
    def submit(manifests: str, fails: bool = False) -> str:
        return run("kubectl", "create", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "--filename=-",
                   stdin=manifests, fails=fails)

    yield "strict validation and restricted pod security"
    with api_server(folder):
        run("kubectl", "label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
        run("kubectl", "create", "serviceaccount", "default")
        for manifests in (render(), render(OTHER_VALUES), render("--set=resources.limits.memory=0.5G"),
                          render("--set=certificateIssuer.name=ca", "--show-only=templates/statefulset.yaml")):
            submit(manifests)
            # The server validates a pod more thoroughly than its template.
            pod = find("StatefulSet", manifests)["spec"]["template"]
            pod["metadata"]["name"] = "kv-0"
            pod["spec"]["volumes"].append({"name": "data", "persistentVolumeClaim": {"claimName": "data-kv-0"}})
            submit(json.dumps({"apiVersion": "v1", "kind": "Pod"} | pod))
        assert "PodSecurity" in submit(render("--set=podSecurityContext.runAsUser=0"), fails=True)

        yield "helm install, upgrade and uninstall keep the Secret"
        run(ROOT / "packaging/make-secrets", folder / "secrets", "kv")
        run("kubectl", "create", "secret", "generic", "kv", "--from-file", folder / "secrets")
        secret = run("kubectl", "get", "secret", "kv", "--output=json")
        assert "node-1.key" in secret and "ca.key" not in secret
        run("helm", "install", "kv", CHART)
        run("helm", "upgrade", "kv", CHART, "--reuse-values", "--set=replicas=5,image.tag=next")
        run("helm", "uninstall", "kv")
        assert run("kubectl", "get", "secret", "kv", "--output=json") == secret

        yield "releases of version 0.5 keep their objects, also as a dependency"
        run("git", "-C", ROOT, "-c", f"safe.directory={ROOT}", "archive", f"--output={folder}/old.tar", RELEASE_0_5,
            "packaging/helm")
        run("tar", "-xf", folder / "old.tar", "-C", folder)
        old = folder / "packaging/helm/keelkv"
        variables = [set(re.findall(r"KEELKV_\w+", run("helm", "template", "kv", each))) for each in (old, CHART)]
        assert variables[1] <= variables[0], "a pod that still runs 0.5 does not start with an unknown variable"
        objects = ["kubectl", "get", "statefulsets,services,configmaps", "--output=jsonpath={..metadata.uid}"]
        for release, chart_with in (("kv", lambda chart: chart), ("shop", lambda chart: application(folder, chart))):
            run("helm", "install", release, chart_with(old))
            before = run(*objects)
            for flag in ("--reuse-values", "--reset-values"):
                run("helm", "upgrade", release, chart_with(CHART), flag)
                assert run(*objects) == before
        run("kubectl", "create", "service", "clusterip", "live", "--tcp=80")
        assert "fullnameOverride" in run("helm", "install", "live", application(folder), "--take-ownership", fails=True)
