"""Values as people type them: each works, or Helm refuses it with the cause. And the names of the chart's objects."""
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any, Iterator

import yaml
from deployments import CHART, find, render
from sandbox import run

DIGEST = "sha256:" + "0123456789abcdef" * 4
IMAGES = {  # repository and tag
    ("shop/keelkv:1.2", ""): "shop/keelkv:1.2",
    ("host:5000/keelkv", "1.2"): "host:5000/keelkv:1.2",
    (f"host:5000/keelkv:1.2@{DIGEST}", ""): f"host:5000/keelkv:1.2@{DIGEST}",
    ("keelkv", DIGEST): f"keelkv@{DIGEST}",
    ("keelkv@sha256", DIGEST[7:]): f"keelkv@{DIGEST}",
}
REQUESTS = {"{memory: 512Mi}": ("250m", "512Mi"), "{memory: 1G, cpu: 0.1}": (0.1, "1G"),
            "{memory: 536870912}": ("250m", 536870912), "{memory: 1.5Gi, cpu: 2}": ("250m", "1Gi")}  # by the limits
REFUSED = {  # with a part of the message
    "image: {tag: 1.10}": "quotes",
    "image: {repository: 'keelkv:1', tag: '2'}": "leave out one",
    "image: {repository: 'https://host/keelkv'}": "invalid image",
    "resources: {limits: {memory: 512MB}}": "invalid quantity",
    "resources: {limits: {memory: 512m}}": "thousandths",
    "resources: {requests: {memory: 2Gi}}": "raise resources.limits.memory",
    "resources: {limits: {ram: 2Gi}}": "ram",
    "storage: {size: 0Gi}": "size",
    "podLabels: {team: web shop}": "team",
    "settings: {sentinel-name: on}": "quotes",
    "settings: {max-memory: 1gb}": "not a setting",
    "settings: {data: /data}": "read-only",
    "{tls: no, settings: {tls-mode: required}}": "asks for TLS",
    "env: [{name: MODE, value: on}]": "value",
}
# Helm must accept exactly those that keelkv accepts.
SETTINGS = ["log-level: off", "log-level: on", "log-level: 'Warn, audit=off'", "tls-mode: off", "protected-mode: off",
            "maxmemory: off", "maxmemory: 1.5Gi", "maxmemory: 10000000000", "maxmemory: 0.5", "maxmemory: auto",
            "log-cache: 64", "command-timeout: 5", "command-timeout: 1m 30s", "timeout: 300", "spin: 0",
            "max-script-steps: 1e9", "max-script-steps: 18446744073709551615", "election-timeout: 200ms",
            "max-request: 1mb", "segment-size: 5000", "advertise: kv.example", "advertise: 'kv.example:6379'",
            "forget: yes", "forget: '2, 3'", "first-cluster: off"]


def container(values: Path, text: str) -> Any:
    values.write_text(text)
    return find("StatefulSet", render(f"--values={values}"))["spec"]["template"]["spec"]["containers"][0]


def keelkv_says(*flags: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["keelkv", "--print-config", "--id=1", "--cluster=1=a:1", "--listen=a:2", "--data=d", *flags],
                          capture_output=True, text=True)


def check_settings(values: Path) -> None:
    checks = yaml.safe_load((CHART / "checks.yaml").read_text())
    kinds = dict(re.findall(r"^  --([a-z-]+) (\S+)", run("keelkv", "--help"), re.MULTILINE))
    del kinds["generate"]  # an action, not a setting
    numeric = {flag for flag, kind in kinds.items() if kind in ("TIME", "SIZE", "N", "SECONDS")}
    assert numeric == set(checks["ranges"]), "checks.yaml and keelkv have different settings"
    assert {*checks["words"], *checks["others"]} <= set(kinds), "checks.yaml has a setting that keelkv lacks"
    for flag in set(kinds) - numeric - {*checks["words"], *checks["others"]}:
        assert "is not allowed" in render(f"--set=settings.{flag}=x", fails=True), f"checks.yaml lacks {flag}"
    for flag, (_, least, most) in checks["ranges"].items():
        assert flag == "maxmemory" or f"from {least} to {most}" in keelkv_says(f"--{flag}=x").stderr, flag
    defaults = keelkv_says().stdout
    for small, its_default, _, large, default in checks["ratios"]:
        assert f'{small} = "{its_default}"' in defaults and f'{large} = "{default}"' in defaults, small
    for line in SETTINGS:
        flag, typed = line.split(": ")
        values.write_text(f"settings: {{{line}}}")
        if keelkv_says(f"--{flag}=" + typed.strip("'").replace("1e9", "1000000000")).returncode:
            assert flag in render(f"--values={values}", fails=True), line
            continue
        pod = container(values, values.read_text())
        (value,) = (each["value"] for each in pod["env"] if each["name"] == "KEELKV_" + flag.upper().replace("-", "_"))
        assert not keelkv_says(f"--{flag}={value}").returncode, line
        assert pod["readinessProbe"]["httpGet"]["scheme"] == ("HTTP" if flag == "tls-mode" else "HTTPS")


def application(folder: Path, chart: Path = CHART, aliases: tuple[str, ...] = ()) -> Path:
    """The chart `shop`, with keelkv as its dependency."""
    shop = folder / "shop"
    shutil.rmtree(shop, ignore_errors=True)
    shutil.copytree(chart, shop / "charts/keelkv")
    dependencies = [{"name": "keelkv", "version": "*", "alias": alias} for alias in aliases]
    (shop / "Chart.yaml").write_text(
        yaml.dump({"apiVersion": "v2", "name": "shop", "version": "1.0.0", "dependencies": dependencies}))
    return shop


def values(folder: Path) -> Iterator[str]:
    file = folder / "values.yaml"
    yield "images, resources and settings as people type them"
    for (repository, tag), image in IMAGES.items():
        assert container(file, yaml.dump({"image": {"repository": repository, "tag": tag}}))["image"] == image
    for limits, (cpu, memory) in REQUESTS.items():
        requests = container(file, f"resources: {{limits: {limits}}}")["resources"]["requests"]
        assert requests == {"cpu": cpu, "memory": memory}, limits
    for text, words in REFUSED.items():
        file.write_text(text)
        assert words in render(f"--values={file}", fails=True), text
    check_settings(file)
    assert container(file, "settings: {data: ''}") == container(file, "{}")
    container(file, "{image: {repository: orders}, settings: {log-level: verbose}}")  # not keelkv's setting

    yield "as a dependency, the chart keeps its name or asks for another"
    shop = application(folder)
    assert find("StatefulSet", run("helm", "template", "live", shop))["metadata"]["name"] == "live"
    assert "keelkv.fullnameOverride" in run("helm", "template", "my-shop", shop, fails=True)
    assert find("StatefulSet", run("helm", "template", "shop", shop, "--is-upgrade"))["metadata"]["name"] == "shop"
    run("helm", "template", "shop", shop, "--set=keelkv.fullnameOverride=shop-kv")
    shop = application(folder, aliases=("cache", "queue"))
    assert "fullnameOverride" in run("helm", "template", "live", shop, fails=True)
    run("helm", "template", "live", shop, "--set=queue.fullnameOverride=queue")
