"""What happens to a deployed cluster. Each run yields the name of a step before it takes it."""
import json
import time
from pathlib import Path
from typing import Iterator

import deployments
from deployments import Chart
from sandbox import ROOT, Cluster, Server, http_status, run, wait_until


def expect_waiting(chart: Chart, *ordinals: int, seconds: int = 5) -> None:
    """These pods stay alive and unready. If one acknowledges a write, the next `expect_service` misses it."""
    pods = [chart.servers[ordinal] for ordinal in ordinals]
    wait_until("the pods have started", lambda: all(chart.probe(pod, "startup") == 200 for pod in pods))
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        for pod in pods:
            answers = chart.probe(pod, "liveness"), chart.probe(pod, "readiness")
            assert answers == (200, 503), f"{pod.spec.names[0]} answers its probes with {answers}"
        time.sleep(0.25)


def expect_voters(chart: Chart, count: int) -> None:
    def roles() -> list[str]:
        lines = [json.loads(line) for line in chart.keelctl("members", "--json").splitlines()]
        return [line["role"] for line in lines if "role" in line]  # the other lines name ids that are held out

    chart.expect_service()
    wait_until(f"there are {count} voters", lambda: roles() == ["voter"] * count)


def master_of(cluster: Cluster, server: Server) -> list[str]:
    """The host and port that this server gives to Sentinel clients; empty if it knows no master."""
    return cluster.ask(server, "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster")[2::2]


def everyday(cluster: Cluster) -> Iterator[str]:
    yield "all start at once"
    cluster.start(0, 1, 2)
    cluster.expect_service()

    yield "the ports refuse callers without credentials"
    server = cluster.servers[0]
    assert cluster.ask(server, "GET key", signs_in=False)[0].startswith("-NOAUTH")
    assert http_status(server.ip, 9101, "/status", "HTTPS" if cluster.tls_name else "HTTP") == 401

    yield "one loses its volume"
    cluster.lose(0)
    cluster.start(0)
    cluster.expect_service()

    yield "a rolling restart"
    for ordinal in (0, 1, 2):
        cluster.stop(ordinal)
        cluster.expect_service()
        cluster.start(ordinal)
        cluster.expect_service()

    yield "all are killed at once"
    cluster.kill(0, 1, 2)
    cluster.start(0, 1, 2)
    cluster.expect_service()
    cluster.close()


def chart(folder: Path) -> Iterator[str]:
    return everyday(Chart(folder))


def without_tls(folder: Path) -> Iterator[str]:
    chart = Chart(folder, "--set=tls=false,settings.protected-mode=true", "--set-json=settings.max-script-steps=8e6",
                  "--set=env[0].name=KEELKV_URL,env[0].value=")
    chart.tls_name = None
    return everyday(chart)


def compose(folder: Path) -> Iterator[str]:
    yield from everyday(deployments.compose(folder))

    yield "with compose.host.yaml, Sentinel clients are sent to a published port"
    cluster = deployments.compose(folder, "compose.host.yaml")
    cluster.start(0, 1, 2)
    wait_until("all are ready", lambda: all(server.is_ready() for server in cluster.servers.values()))
    published = [["127.0.0.1", str(port)] for port in (6401, 6402, 6403)]
    wait_until("all name one", lambda: all(master_of(cluster, each) in published for each in cluster.servers.values()))
    cluster.close()


def systemd(folder: Path) -> Iterator[str]:
    cluster = deployments.systemd(folder)
    yield "a data directory that the service cannot write to is named with its remedy"
    cluster.start(0)
    server = cluster.servers[0]
    for data in ("/usr", "/usr/keelkv"):
        assert "ReadWritePaths" in run(*server.inside(*server.spec.command, "--data", data), fails=True)
    cluster.stop(0)
    yield from everyday(cluster)


def founding(folder: Path) -> Iterator[str]:
    chart = Chart(folder)
    yield "pod 0 alone waits, says for whom, and ends on SIGTERM"
    chart.start(0)
    expect_waiting(chart, 0)
    wait_until("it names pod 2", lambda: "kv-2" in chart.servers[0].log.read_text())
    chart.stop(0)

    yield "names appear 15 s late"
    chart.hide_names([0, 1, 2])
    chart.start(0, 1, 2)
    expect_waiting(chart, 0, 1, 2, seconds=15)
    chart.hide_names([])
    expect_voters(chart, 3)
    assert json.loads(chart.keelctl("tls", "status", "--json").splitlines()[0])["requires_tls"]

    yield "two volumes are lost, and the third pod is late"
    chart.keelctl("transfer", "--to", "3")  # so that it has every acknowledged write
    chart.lose(0, 1)
    chart.kill(2)
    chart.start(0, 1)
    expect_waiting(chart, 0, 1)
    chart.start(2)
    expect_waiting(chart, 0, 1, 2)

    yield "the cluster is recovered from the third pod"
    survivor = chart.servers[2]
    chart.stop(2)
    chart.lose(0, 1)
    data = survivor.spec.environment["KEELKV_DATA"]
    run(*survivor.inside("keelctl", "recover", data, data + "-new", "--yes", "kv"))
    run(*survivor.inside("mv", data, data + "-old"))
    run(*survivor.inside("mv", data + "-new", data))
    chart.start(0, 1, 2)
    expect_voters(chart, 3)
    chart.close()


def growing(folder: Path) -> Iterator[str]:
    chart = Chart(folder)
    yield "two pods find no room, so replicas is lowered, and pod 0 is deleted as the notes say"
    chart.start(0)
    expect_waiting(chart, 0, seconds=1)
    chart.upgrade("--set=replicas=1")
    chart.stop(0)

    yield "pod 0 founds alone, and two more join"
    chart.start(0)
    chart.expect_service()
    template = chart.template
    chart.upgrade("--set=replicas=3")
    assert chart.template == template, "scaling would restart the pods"
    chart.start(1, 2)
    expect_voters(chart, 3)

    yield "pod 0 loses its volume, and names are late"
    chart.lose(0)
    chart.hide_names([0, 1, 2])
    chart.start(0)
    expect_waiting(chart, 0)
    chart.hide_names([])
    expect_voters(chart, 3)

    yield "from 3 to 5 with the old lists, as by kubectl scale"
    chart.start(3, 4)
    expect_voters(chart, 5)

    yield "all listed pods lose their volumes, and find the two others"
    chart.lose(0, 1, 2)
    chart.start(0, 1, 2)
    expect_waiting(chart, 0, 1, 2)
    chart.close()


def shrinking(folder: Path) -> Iterator[str]:
    def expect_three() -> None:
        expect_voters(chart, 3)
        chart.stop(1)
        chart.expect_service()
        chart.start(1)
        chart.expect_service()

    def grow() -> None:
        run(ROOT / "packaging/make-secrets", chart.secrets, "kv")  # a removal revokes the certificate
        chart.keelctl("admit", "4")  # and holds the id out
        chart.keelctl("admit", "5")
        chart.upgrade("--set=replicas=5")
        chart.start(3, 4)
        expect_voters(chart, 5)

    chart = Chart(folder)
    yield "from 3 to 5"
    chart.start(0, 1, 2)
    chart.expect_service()
    grow()

    yield "from 5 to 3; a removed pod restarts in between, and stays out"
    chart.keelctl("remove", "kv-4")
    chart.keelctl("remove", "kv-3")
    chart.stop(4)
    chart.start(4)
    expect_waiting(chart, 4)
    chart.upgrade("--set=replicas=3")
    chart.stop(3, 4)
    expect_three()

    yield "up again on the removed pods' volumes"
    grow()

    yield "from 5 to 3, with keelctl remove only afterwards"
    chart.upgrade("--set=replicas=3")
    chart.stop(3, 4)
    chart.expect_service()
    chart.keelctl("remove", "kv-4")
    chart.keelctl("remove", "kv-3")
    expect_three()

    yield "up again on volumes that do not know of their removal"
    grow()

    yield "the three founders lose their volumes while the two others are down"
    chart.kill(3, 4)
    chart.lose(0, 1, 2)
    chart.start(0, 1, 2)
    expect_waiting(chart, 0, 1, 2)
    chart.close()
