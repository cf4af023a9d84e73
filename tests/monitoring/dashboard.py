"""Runs the queries of the Grafana dashboard in promtool, on metrics that real nodes have reported."""
import json
import re
import subprocess
import tempfile
from pathlib import Path
from typing import Any, Iterator, Optional

DASHBOARD = Path(__file__).resolve().parents[2] / "packaging/grafana/keel.dashboard.json"
JOB = "orders"
KEELKV_ROW = "keelkv"
HOST_ROW = "Groups of a Host"

Scrapes = dict[int, Optional[bytes]]  # by node; None if the node is down


def panels(without_row: str) -> Iterator[dict[str, Any]]:
    """A collapsed row holds its panels, and an open one is followed by them."""
    for panel in json.loads(DASHBOARD.read_text())["panels"]:
        if panel["type"] != "row":
            yield panel
        elif panel["title"] != without_row:
            yield from panel["panels"]


def expanded(query: str) -> str:
    """Fills in the variables, as Grafana does."""
    return query.replace("$job", JOB).replace("$__rate_interval", "5m")


def samples(scrapes: Scrapes) -> dict[str, str]:
    """The value of each series, with the labels and the series `up` that Prometheus adds."""
    found = {}
    for node, scrape in scrapes.items():
        text = "up 0" if scrape is None else "up 1\n" + scrape.decode()
        for name, labels, value in re.findall(r"(?m)^(\w+)(?:\{(.*)\})? (\S+)$", text):
            found[f'{name}{{job="{JOB}",instance="node-{node}",{labels}}}'] = f"{float(value):f}"
    return found


def series(before: Scrapes, after: Scrapes) -> list[dict[str, str]]:
    earlier = samples(before)
    return [{"series": name, "values": f"{earlier.get(name, '_')} {value}"}
            for name, value in samples(after).items()]


def expect(query: str, value: float) -> dict[str, Any]:
    return {"expr": expanded(query), "eval_time": "1m", "exp_samples": [{"labels": "{}", "value": value}]}


def draws_something(target: dict[str, str]) -> dict[str, Any]:
    """The query yields a number, not NaN, with every label that its legend shows."""
    labels = re.findall(r"\{\{(\w+)\}\}", target.get("legendFormat", ""))
    labelled = "".join(f" unless on ({label}) vector(1)" for label in labels)
    return expect(f"group(({target['expr']}) > -Inf{labelled})", 1)


def check_dashboard(promtool: str, before: Scrapes, after: Scrapes, without_row: str, shown: dict[str, float]) -> None:
    """Something must be committed between the scrapes. `shown` has the expected numbers, by the panel's title."""
    offered = {name.partition("{")[0] for name in samples(after)}
    for variable in json.loads(DASHBOARD.read_text())["templating"]["list"]:
        assert set(re.findall(r"keel\w+", variable["query"])) <= offered, variable
    tests = []
    for panel in panels(without_row):
        assert panel["datasource"]["uid"] == "${datasource}" and panel["fieldConfig"]["defaults"]["unit"], panel
        for target in panel["targets"]:
            for name, labels in re.findall(r"\b(up|(?:keel|process)\w+)(\{[^}]*)?", target["expr"]):
                assert name in offered, f"{panel['title']}: no node has the metric {name}"
                assert 'job="$job"' in labels, f"{panel['title']}: {name} mixes clusters"
            tests.append(draws_something(target))
    queries = {panel["title"]: panel["targets"][0]["expr"] for panel in panels(without_row)}
    tests += [expect(queries[title], value) for title, value in shown.items()]
    case = {"interval": "1m", "input_series": series(before, after), "promql_expr_test": tests}
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
        json.dump({"tests": [case]}, file)  # JSON is YAML too
        file.flush()
        subprocess.run([promtool, "test", "rules", file.name], check=True)
