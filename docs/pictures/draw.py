#!/usr/bin/python3
"""Draws the manual's pictures. Run it in the root of the checkout.

docs/pictures/draw.py chart < DIR/bench.json                       from ./dev bench sustained --out DIR
keel-demo --no-wait --seconds 0.5 | docs/pictures/draw.py demo     from the demo's output
docs/pictures/draw.py diagrams                                     all other drawings

admin.png is a part of the screenshot that the test admin_page saves.
"""
import json
import sys
from html import escape
from pathlib import Path

WIDTH = 760
BARS_LEFT, BARS_WIDTH, ROW_HEIGHT = 240, 440, 24
LINE_HEIGHT = 17
LINE_COLORS = {"killed": "#ff8f87", "first write": "#8fe39a", "all present": "#8fe39a", "  lost": "#8fe39a"}

BLUE, GREEN, YELLOW, GREY = "#dceafa", "#dcf3e0", "#fdf0cf", "#eceef1"
CENTERED = 'text-anchor="middle"'
ARROW_HEAD = ('<marker id="head" viewBox="0 0 10 10" refX="9" refY="5" markerWidth="8" markerHeight="8" orient="auto">'
              '<path d="M0 0L10 5L0 10z" fill="#444"/></marker>')


def write_picture(name: str, height: int, background: str, style: str, parts: list[str]) -> None:
    Path(f"docs/pictures/{name}.svg").write_text("\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" {style}>',
        f'<rect width="100%" height="100%" rx="8" fill="{background}"/>', *parts, "</svg>\n"]))


def text(x: int, y: int, content: str, style: str = "") -> str:
    return f'<text x="{x}" y="{y}" xml:space="preserve" {style}>{escape(content)}</text>'


def draw_chart() -> None:
    rows = [row for row in json.load(sys.stdin)["rows"] if row["load"] == "64 in flight"]
    rows = [row for row in rows if not row["who"].startswith("limit")]
    rates: dict[str, float] = {row["who"]: row["median"]["per_second"] for row in rows}
    parts = [text(20, 28, "Sustained commands per second on three durable nodes, 64 in flight", 'font-weight="bold"')]
    for number, (who, rate) in enumerate(sorted(rates.items(), key=lambda each: -each[1])):
        label, color = (who, "#7a8088") if who.startswith("libraft") else (f"Keel, {who}", "#3b78b5")
        y, length = 42 + number * ROW_HEIGHT, round(BARS_WIDTH * rate / max(rates.values()))
        parts += [text(BARS_LEFT - 10, y + 13, label, 'text-anchor="end"'),
                  f'<rect x="{BARS_LEFT}" y="{y}" width="{length}" height="17" fill="{color}"/>',
                  text(BARS_LEFT + length + 6, y + 13, f"{round(rate, -3):,.0f}")]
    write_picture("throughput", 52 + len(rates) * ROW_HEIGHT, "#fff",
                  'font-family="sans-serif" font-size="13" fill="#222"', parts)


def draw_demo() -> None:
    lines = ["$ ./dev demo --no-wait --seconds 0.5", *sys.stdin.read().rstrip().splitlines()]
    parts = []
    for number, line in enumerate(lines):
        color = next((color for words, color in LINE_COLORS.items() if words in line), "#ddd")
        parts.append(text(16, 26 + number * LINE_HEIGHT, line, f'fill="{color}"'))
    write_picture("demo", 24 + len(lines) * LINE_HEIGHT, "#1e232a", 'font-family="monospace" font-size="13"', parts)


def write_diagram(name: str, height: int, parts: list[str]) -> None:
    write_picture(name, height, "#fff", 'font-family="sans-serif" font-size="13" fill="#222"', [ARROW_HEAD, *parts])


def box(x: int, y: int, width: int, height: int, content: str, color: str = BLUE) -> str:
    """The first of several lines is a title."""
    lines = content.splitlines()
    top = y + (height - LINE_HEIGHT * len(lines)) // 2 + 13
    bold = ' font-weight="bold"' if len(lines) > 1 else ""
    return "\n".join([f'<rect x="{x}" y="{y}" width="{width}" height="{height}" rx="6" fill="{color}" stroke="#99a"/>',
                      *(text(x + width // 2, top + number * LINE_HEIGHT, line, CENTERED + ("" if number else bold))
                        for number, line in enumerate(lines))])


def arrow(x1: int, y1: int, x2: int, y2: int, label: str = "") -> str:
    line = f'<path d="M{x1} {y1}L{x2} {y2}" stroke="#444" marker-end="url(#head)"/>'
    if x1 == x2:
        return line + text(x1 + 8, (y1 + y2) // 2 + 4, label)
    return line + text((x1 + x2) // 2, min(y1, y2) - 6, label, CENTERED)


def draw_sequence(name: str, actors: list[str], steps: list[tuple[int, int, str]]) -> None:
    """A step is a message from one actor to another, or a note if both are the same."""
    places = [WIDTH * (2 * number + 1) // (2 * len(actors)) for number in range(len(actors))]
    height = 70 + 32 * len(steps)
    parts = [f'<path d="M{x} 40V{height - 10}" stroke="#ccd"/>' + box(x - 60, 12, 120, 30, actor)
             for x, actor in zip(places, actors)]
    for number, (sender, receiver, label) in enumerate(steps):
        y, width = 72 + 32 * number, 7 * len(label) + 20
        parts.append(box(places[sender] - width // 2, y - 16, width, 24, label, YELLOW) if sender == receiver
                     else arrow(places[sender], y, places[receiver], y, label))
    write_diagram(name, height, parts)


def draw_protocol() -> None:
    draw_sequence("command", ["Client", "Follower A", "Leader", "Follower B"], [
        (0, 2, "command"), (2, 1, "entry 7"), (2, 3, "entry 7"), (1, 2, "entry 7 is on my disk"),
        (2, 2, "two of three disks have it: commit and apply"), (2, 0, "reply"), (2, 1, "7 is committed: apply it"),
        (2, 3, "7 is committed: apply it")])
    draw_sequence("election", ["Node 1", "Node 2", "Node 3"], [
        (0, 1, "heartbeat, term 4"), (0, 0, "the leader fails"), (1, 2, "vote for me in term 5?"),
        (2, 1, "yes, your log is as recent as mine"), (1, 1, "leads term 5"), (0, 0, "restarts as a follower"),
        (1, 0, "the entries that node 1 missed")])


def draw_threads() -> None:
    write_diagram("threads", 280, [
        box(15, 15, 170, 130, "Your threads\nmay block, and\nwait for futures", GREEN),
        arrow(185, 60, 285, 60, "submit, read"), arrow(285, 110, 185, 110, "results"),
        box(285, 15, 230, 130, "The replica's thread\nRaft, heartbeats, ports\nyour state machine, queries\n"
                               "your callbacks and logger\nmust never block"),
        arrow(515, 60, 595, 60, "writes"), arrow(595, 110, 515, 110, "synced"),
        box(595, 15, 150, 130, "Disk\nio_uring, or\nKeel's disk threads", GREY),
        arrow(320, 145, 320, 195, "optional"), arrow(490, 145, 490, 195, "optional"),
        box(155, 195, 240, 70, "machine_thread\ntakes over the state\nmachine and queries", YELLOW),
        box(415, 195, 240, 70, "while_leading\none thread for each task,\nwhich may block", YELLOW)])


def draw_ports() -> None:
    ports = [("Other nodes", "Raft messages", "Peer port\nmembers, listen", BLUE),
             ("keel::Client", "commands, queries", "Client port (optional)\nclients.listen", BLUE),
             ("keelctl, browsers, probes, joining nodes", "HTTP", "Admin port (optional)\nadmin.listen", BLUE),
             ("Your users", "any protocol", "Your own port\nyour code calls the replica", GREEN)]
    parts = [box(470, 10, 275, 270, "", GREY), text(607, 30, "One node", f'{CENTERED} font-weight="bold"')]
    for number, (caller, traffic, port, color) in enumerate(ports):
        y = 42 + number * 58
        parts += [box(15, y + 6, 290, 36, caller, YELLOW), arrow(305, y + 24, 485, y + 24, traffic),
                  box(485, y, 245, 48, port, color)]
    write_diagram("ports", 290, parts)


def draw_start() -> None:
    questions = [("Does the data directory have data?", "Restart as that member"),
                 ("Does a listed node have a cluster with a leader?", "Join that cluster"),
                 ("Do all nodes in members and join_through answer, without data?", "Bootstrap a new cluster")]
    parts = [box(15, 225, 470, 40, "Wait, and ask again", GREY)]
    for number, (question, action) in enumerate(questions):
        y = 15 + number * 70
        parts += [box(15, y, 470, 40, question), arrow(485, y + 20, 555, y + 20, "yes"),
                  box(555, y, 190, 40, action, GREEN), arrow(250, y + 40, 250, y + 70, "no")]
    write_diagram("start", 280, parts)


def draw_upgrade() -> None:
    parts = [text(15, 65 + 36 * node, f"node {node + 1}") for node in range(3)]
    for step, title in enumerate(["before", "restart node 1", "restart node 2", "restart node 3", "first use"]):
        x = 80 + step * 135
        parts.append(text(x + 60, 30, title, f'{CENTERED} font-weight="bold"'))
        parts += [box(x, 45 + 36 * node, 120, 30, *(("version 2", GREEN) if node < step else ("version 1", BLUE)))
                  for node in range(3)]
    write_diagram("upgrade", 260, [
        *parts, box(80, 165, 390, 30, "Keel refuses new commands and fields", GREY),
        box(485, 165, 255, 30, "Keel accepts them", GREY), box(80, 205, 525, 40, "Rollback is possible", YELLOW),
        box(620, 205, 120, 40, "No rollback", GREY),
        '<path d="M612 12V158M612 200V250" stroke="#c33" stroke-width="2"/>'])


def draw_groups() -> None:
    hosts = [("leader", "follower"), ("follower", "follower"), ("follower", ""), ("", "leader")]
    parts = []
    for number, roles in enumerate(hosts):
        x = 15 + number * 185
        parts += [box(x, 12, 175, 120, "", GREY), text(x + 87, 33, f"Host {number + 1}", CENTERED)]
        parts += [box(x + 10, 45 + 42 * row, 155, 34, f"group {7 + row}: {role}", (BLUE, GREEN)[row])
                  for row, role in enumerate(roles) if role]
    write_diagram("groups", 144, parts)


def draw_layers() -> None:
    layers = ["Replica: the thread", "ServerCore: directory, peers, ports", "GroupCore: bootstrap, joining, retries",
              "Node: jobs"]
    parts = [box(230, 12 + 52 * row, 300, 32, layer) for row, layer in enumerate(layers)]
    parts += [arrow(380, 44 + 52 * row, 380, 64 + 52 * row) for row in range(len(layers))]
    write_diagram("layers", 316, [
        *parts, arrow(530, 184, 570, 184), box(570, 168, 170, 32, "Raft: the protocol"),
        box(200, 220, 360, 32, "interfaces: LogStore, Transport, StateMachine", YELLOW),
        arrow(285, 252, 285, 272), box(200, 272, 170, 32, "real disks and sockets", GREY),
        arrow(475, 252, 475, 272), box(390, 272, 170, 32, "the simulator", GREY)])


if __name__ == "__main__":
    if sys.argv[1:] == ["chart"]:
        draw_chart()
    elif sys.argv[1:] == ["demo"]:
        draw_demo()
    elif sys.argv[1:] == ["diagrams"]:
        for draw in (draw_protocol, draw_threads, draw_ports, draw_start, draw_upgrade, draw_groups, draw_layers):
            draw()
    else:
        sys.exit(__doc__)
