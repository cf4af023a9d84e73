#!/usr/bin/python3
"""Builds the manual as a site that works without a network or a server.

Usage: docs/site/build.py FOLDER [LOG]
       docs/site/build.py --options
FOLDER must not exist. Doxygen's warnings go to the file LOG. With --options, only copies the comments of the options
from their headers into docs/reference/options-and-limits.md.

The site has each page as Markdown, because Keel's messages name those files, and as HTML. Without MkDocs it has only
the Markdown, and without Doxygen it lacks the API reference. No link leads out of the site in either case.
"""
import importlib.util
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from html import escape, unescape
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
HERE = DOCS / "site"
OPTIONS = DOCS / "reference/options-and-limits.md"
LINK = re.compile(r"\]\(([^):#\s]+)(#[^)\s]*)?\)")
CODE_BLOCK = re.compile(r"(?ms)(^ *```.*?^ *```$)")
LANGUAGES = {".cpp": "cpp", ".hpp": "cpp", ".c": "c", ".h": "c", ".py": "python", ".json": "json", ".toml": "toml"}
# Their thousands of lines would bury the answers that a user looks for.
NOT_SEARCHED = ("source/", "CHANGELOG", "search.html")
SEARCH_PAGE = '''# Search results

<section id="results" aria-live="polite" aria-busy="true"><p>Searching…</p></section>
'''
# Doxygen's own search knows neither the manual nor a name with its class.
API_SEARCH = ('<form action="../search.html" role="search" style="position: absolute; top: 8px; right: 8px">'
              '<input id="search" name="q" type="search" placeholder="Search" '
              'aria-label="Search the manual and the API"></form>')


def version() -> str:
    header = (ROOT / "include/keel/base/version.hpp").read_text()
    return ".".join(re.findall(r"(?m)^#define KEEL_VERSION_\w+ (\d+)", header))


def place_of(file: Path) -> Path:
    """Where a file or folder of the repository is in the site."""
    if file == ROOT / "README.md":
        return Path("overview.md")
    if file.parent == ROOT and file.suffix == ".md":
        return Path(file.name)
    if file.is_relative_to(DOCS) and file.suffix in (".md", ".svg", ".png"):
        return file.relative_to(DOCS)
    name = "/".join(part.lstrip(".") for part in file.relative_to(ROOT).parts)  # MkDocs leaves out hidden files
    return Path("source", f"{name}/index.md" if file.is_dir() else f"{name}.md")


def page_of_source(file: Path) -> str:
    title = f"# {file.relative_to(ROOT)}\n\n"
    if file.is_dir():
        names = sorted(each.name for each in file.iterdir() if not re.match(r"build|__pycache__|\.", each.name))
        return title + "".join(f"* [`{name}`]({name})\n" for name in names)
    language = "cmake" if file.name == "CMakeLists.txt" else LANGUAGES.get(file.suffix, "")
    return f"{title}````{language}\n{file.read_text(errors='replace').rstrip()}\n````\n"


def comments_of_fields(header: Path, struct: str) -> dict[str, str]:
    """Each field of the struct, with the comment above or beside it."""
    body = header.read_text().partition(f"\nstruct {struct} {{\n")[2].partition("\n};")[0]
    if not body:
        sys.exit(f"options-and-limits.md links to {header.resolve()}, which has no struct {struct}")
    comments, above = {}, []
    for line in body.splitlines():
        code, _, comment = line.partition("//")
        is_example = re.match(r"   [^ ]", comment) and not code.strip() and not comment.rstrip().endswith(".")
        above.append(f"`{comment.strip()}`" if is_example and "`" not in comment else comment.strip())
        if field := re.search(r"(\w+)(?:\{\}| =.*)?;\s*$", code):
            comments[field[1]] = " ".join(above).strip()
        if not line.strip() or code.rstrip().endswith(";"):
            above = []
    return comments


def as_cell(comment: str) -> str:
    parts = comment.replace("|", r"\|").split("`")
    text = "`".join(part if number % 2 else escape(part, quote=False) for number, part in enumerate(parts))
    return text[:1].upper() + text[1:]


def with_meanings(page: str) -> str:
    """Gives each option in the reference a row of its own, with its comment from the header."""
    def explain(table: re.Match[str]) -> str:
        comments = comments_of_fields(DOCS / "reference" / table["header"], table["struct"])
        cells = [row.split("|") for row in table["rows"].splitlines()]
        defaults = {name: row[2].strip() for row in cells for name in re.findall(r"`(\w+)`", row[1])}
        rows = [f"| `{name}` | {defaults[name]} | {as_cell(comments.get(name, ''))} |\n"
                for name in {**comments, **defaults} if name in defaults]
        return f"{table['head']} meaning |\n|---|---|---|\n{''.join(rows)}"

    return re.sub(r"(?P<head>### (?P<struct>\w+)\n[^|]*\| \[option\]\((?P<header>[^)]+)\) \| default \|).*\n.*\n"
                  r"(?P<rows>(?:\|.*\n)+)", explain, page)


def write_pages(site: Path) -> None:
    """Copies the pages, and makes a page of each file in the repository that they link to."""
    waiting = sorted(DOCS.rglob("*.md"))
    known = set(waiting)

    def relink(link: re.Match[str]) -> str:
        target = (file if file.is_dir() else file.parent).joinpath(link[1]).resolve()
        if not target.exists():
            sys.exit(f"{file} links to {link[1]}, which does not exist")
        if target not in known:
            known.add(target)
            waiting.append(target)
        return f"]({os.path.relpath(site / place_of(target), place.parent)}{link[2] or ''})"

    while waiting:
        file = waiting.pop()
        place = site / place_of(file)
        place.parent.mkdir(parents=True, exist_ok=True)
        if place.suffix != ".md":
            shutil.copyfile(file, place)
            continue
        text = page_of_source(file) if place.is_relative_to(site / "source") else file.read_text()
        if file == OPTIONS:
            text = with_meanings(text)
        if file.is_dir() or not place.is_relative_to(site / "source"):
            parts = CODE_BLOCK.split(text)
            text = "".join(part if number % 2 else LINK.sub(relink, part) for number, part in enumerate(parts))
        place.write_text(text)


def sidebar(contents: str) -> list[dict[str, Any]]:
    """Each heading of the table of contents is a part, and the first link of each item below it is a page."""
    parts = []
    for section in contents.split("\n## ")[1:]:
        pages = [{title: page} for title, page in re.findall(r"(?m)^\* \[(.+?)\]\(([^)#]+)\)", section)]
        parts.append({section.splitlines()[0]: pages})
    return [{"Contents": "README.md"}, *parts]


def api_entries(site: Path, xml: Path) -> Iterator[dict[str, str]]:
    """The entries for the search: each type, and each of its members or of a namespace, with its description."""
    def entry(name: str, described: ElementTree.Element, location: str) -> dict[str, str]:
        parts = (described.find(part) for part in ("briefdescription", "detaileddescription"))
        text = " ".join("".join(part.itertext()) for part in parts if part is not None)
        return {"location": f"api/{location}", "page": "API reference", "title": name, "text": " ".join(text.split())}

    for file in sorted(xml.glob("*.xml")):
        compound = ElementTree.parse(file).find("compounddef")
        if compound is None or not (site / f"api/{file.stem}.html").exists():
            continue
        kind, scope = compound.get("kind"), compound.findtext("compoundname", "")
        if kind in ("class", "struct", "concept"):
            yield entry(scope, compound, f"{file.stem}.html")
        for member in compound.iterfind("sectiondef/memberdef[@prot='public']"):
            name = member.findtext("name", "")
            page, _, anchor = member.get("id", "").rpartition("_1")
            if page != file.stem or not re.fullmatch(r"\w+", name) or scope.endswith(f"::{name}"):
                continue  # listed elsewhere, an operator, or a constructor
            prefix = "" if kind == "file" else f"{scope}::"
            yield entry(prefix + name, member, f"{page}.html#{anchor}")
            for value in member.iterfind("enumvalue"):
                value_prefix = f"{prefix}{name}::" if member.get("strong") == "yes" else prefix
                yield entry(value_prefix + value.findtext("name", ""), value, f"{page}.html#{anchor}")


def write_api(site: Path, work: Path, log: Path) -> list[dict[str, str]]:
    """Runs Doxygen, and returns the entries for the search. Of a function's overloads, only the first has one."""
    settings = (f'@INCLUDE = docs/Doxyfile\nOUTPUT_DIRECTORY = "{site}"\nWARN_LOGFILE = "{log}"\n'
                f'GENERATE_XML = YES\nXML_PROGRAMLISTING = NO\nXML_OUTPUT = "{work}/xml"\n'
                f'PROJECT_NUMBER = {version()}\n')
    subprocess.run(["doxygen", "-"], input=settings, text=True, cwd=ROOT, check=True)
    for page in (site / "api").glob("*.html"):
        page.write_text(page.read_text().replace("<body>", f"<body>{API_SEARCH}", 1))
    entries: dict[str, dict[str, str]] = {}
    for entry in api_entries(site, work / "xml"):
        entries.setdefault(entry["title"], entry)
    return list(entries.values())


def plain_text(html: str) -> str:
    return " ".join(unescape(re.sub(r'<a class="headerlink".*?</a>|<[^>]*>', "", html)).split())


def sections_of(site: Path, name: str) -> list[dict[str, str]]:
    """A page's entries for the search. MkDocs' own search needs a web server, and knows nothing of the API."""
    article = (site / name).read_text().partition("<article>")[2].partition("<footer>")[0]
    sections = re.findall(r'(?s)<h\d id="([^"]+)">(.*?)</h\d>(.*?)(?=<h\d id=|\Z)', article)
    return [{"location": f"{name}#{anchor}", "page": plain_text(sections[0][1]), "title": plain_text(title),
             "text": plain_text(text)} for anchor, title, text in sections]


def lunr_script() -> Path:
    """The search library, which MkDocs brings for its own search."""
    mkdocs = importlib.util.find_spec("mkdocs")
    assert mkdocs and mkdocs.origin
    return Path(mkdocs.origin).parent / "contrib/search/templates/search/lunr.js"


def mended_cell(cell: re.Match[str]) -> str:
    """Lets long names wrap between their words, so that a table fits the page."""
    # Unlike GitHub, Python-Markdown keeps the backslash of an escaped bar in a table's code.
    text = cell[0].replace(r"\|", "|")
    return re.sub(r"(?<=<code>)[^<]{20,}", lambda code: re.sub(r"(_|::|/|,)(?=\w)", r"\1<wbr>", code[0]), text)


def write_html(site: Path, work: Path, api: list[dict[str, str]]) -> None:
    (work / "pages/search.md").write_text(SEARCH_PAGE)
    settings = {"INHERIT": str(HERE / "mkdocs.yml"), "docs_dir": str(work / "pages"), "site_dir": str(work / "html"),
                "theme": {"name": None, "custom_dir": str(HERE / "theme")},
                "nav": sidebar((site / "README.md").read_text()), "extra": {"version": version(), "has_api": bool(api)}}
    (work / "mkdocs.yml").write_text(json.dumps(settings))
    subprocess.run([sys.executable, "-m", "mkdocs", "build", "--quiet", "--config-file", work / "mkdocs.yml"],
                   check=True)
    for page in (work / "html").rglob("*.html"):
        page.write_text(re.sub(r"(?m)^<td.*", mended_cell, page.read_text()))
    names = sorted(str(page.relative_to(work / "html")) for page in (work / "html").rglob("*.html"))
    shutil.copytree(work / "html", site, dirs_exist_ok=True, ignore=shutil.ignore_patterns("sitemap.*"))
    sections = [section for name in names if not name.startswith(NOT_SEARCHED) for section in sections_of(site, name)]
    shutil.copyfile(lunr_script(), site / "lunr.js")
    (site / "search-index.js").write_text(f"const searchIndex = {json.dumps(sections + api)};\n")


def build(site: Path, work: Path, log: Path) -> None:
    write_pages(work / "pages")
    shutil.copytree(work / "pages", site)
    if not all(importlib.util.find_spec(name) for name in ("mkdocs", "pymdownx", "pygments")):
        print("The manual has only Markdown, because MkDocs or its extensions are missing.", file=sys.stderr)
        return
    write_html(site, work, write_api(site, work, log) if shutil.which("doxygen") else [])


if __name__ == "__main__":
    if sys.argv[1:] == ["--options"]:
        updated = with_meanings(OPTIONS.read_text())
        if updated != OPTIONS.read_text():  # in CI, a test may be reading the page
            OPTIONS.write_text(updated)
        sys.exit()
    if len(sys.argv) not in (2, 3) or os.path.exists(sys.argv[1]) or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as folder:
        log_file = sys.argv[2] if len(sys.argv) == 3 else f"{folder}/api.log"
        build(Path(sys.argv[1]).resolve(), Path(folder), Path(log_file).resolve())
