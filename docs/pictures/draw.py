#!/usr/bin/python3
"""Draws the manual's pictures. Run it in the root of the checkout.

docs/pictures/draw.py chart                                        from the tables in docs/reference/performance.md
keel-demo --no-wait --seconds 0.5 | docs/pictures/draw.py demo     from the demo's output
"""
import sys
from html import escape
from pathlib import Path

WIDTH = 760
BARS_LEFT, BARS_WIDTH, ROW_HEIGHT = 330, 350, 24
LINE_HEIGHT = 17
LINE_COLORS = {"killed": "#ff8f87", "first write": "#8fe39a", "all present": "#8fe39a", "  lost": "#8fe39a"}


def write_picture(name: str, height: int, background: str, style: str, parts: list[str]) -> None:
    Path(f"docs/pictures/{name}.svg").write_text("\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" {style}>',
        f'<rect width="100%" height="100%" rx="8" fill="{background}"/>', *parts, "</svg>\n"]))


def text(x: int, y: int, content: str, style: str = "") -> str:
    return f'<text x="{x}" y="{y}" xml:space="preserve" {style}>{escape(content)}</text>'


def table_under(heading: str) -> list[list[str]]:
    section = Path("docs/reference/performance.md").read_text().split(f"## {heading}\n")[1].split("\n#")[0]
    rows = [line for line in section.replace("`", "").splitlines() if line.startswith("|")]
    return [[cell.strip() for cell in row.split("|")[1:-1]] for row in rows[2:]]


def bars(top: int, title: str, rows: list[tuple[str, str]], marks_one: bool) -> list[str]:
    values = [float(shown.replace(",", "")) for _, shown in rows]
    scale = BARS_WIDTH / max(values)
    parts = [text(20, top, title, 'font-weight="bold"')]
    for number, ((label, shown), value) in enumerate(zip(rows, values)):
        y, length = top + 12 + number * ROW_HEIGHT, round(value * scale)
        parts += [text(BARS_LEFT - 10, y + 13, label, 'text-anchor="end"'),
                  f'<rect x="{BARS_LEFT}" y="{y}" width="{length}" height="17" fill="#3b78b5"/>',
                  text(BARS_LEFT + max(length, round(scale) if marks_one else 0) + 6, y + 13, shown)]
    if marks_one:
        parts.append(f'<path d="M{BARS_LEFT + round(scale)} {top + 8}v{len(rows) * ROW_HEIGHT}" stroke="#222" '
                     'stroke-dasharray="3"/>')
    return parts


def draw_chart() -> None:
    rates = [(row[0], row[2]) for row in table_under("Commands per second")]
    ratios = [(f"{row[0]} vs. {row[1]}", row[2]) for row in table_under("Compared with other systems")]
    second = 70 + len(rates) * ROW_HEIGHT
    write_picture("throughput", second + 24 + len(ratios) * ROW_HEIGHT, "#fff",
                  'font-family="sans-serif" font-size="13" fill="#222"',
                  bars(28, "Commands per second on three durable nodes, 64 in flight", rates, False)
                  + bars(second, "Throughput relative to other systems (dashed line: equal)", ratios, True))


def draw_demo() -> None:
    lines = ["$ ./dev demo --no-wait --seconds 0.5", *sys.stdin.read().rstrip().splitlines()]
    parts = []
    for number, line in enumerate(lines):
        color = next((color for words, color in LINE_COLORS.items() if words in line), "#ddd")
        parts.append(text(16, 26 + number * LINE_HEIGHT, line, f'fill="{color}"'))
    write_picture("demo", 24 + len(lines) * LINE_HEIGHT, "#1e232a", 'font-family="monospace" font-size="13"', parts)


if __name__ == "__main__":
    if sys.argv[1:] == ["chart"]:
        draw_chart()
    elif sys.argv[1:] == ["demo"]:
        draw_demo()
    else:
        sys.exit(__doc__)
