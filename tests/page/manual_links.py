"""manual_links.py SOURCE FOLDER: installs the manual in FOLDER, and checks its links, also without the generators."""
import re
import shutil
import subprocess
import sys
from functools import cache
from html import unescape
from pathlib import Path
from urllib.parse import unquote

source, folder = (Path(name).resolve() for name in sys.argv[1:])


@cache
def ids_in(page):
    return set(re.findall(r'\b(?:id|name)="([^"]+)"', page.read_text()))


@cache
def file_in(site, directory, name):
    target = (directory / unquote(name)).resolve()
    return target if target.is_file() and target.is_relative_to(site) else None


def links_in(page):
    if page.suffix == ".html":
        return {unescape(link) for link in re.findall(r'<[a-z]+\b[^<>]*? (?:href|src)="([^"]*)"', page.read_text())}
    text = re.sub(r"(?ms)^ *(```+).*?^ *\1$", "", page.read_text())
    return set(re.findall(r"\]\(([^)\s]+)\)", text))


def check_links(site, pattern):
    broken, count = [], 0
    for page in site.rglob(pattern):
        for link in links_in(page):
            if re.match(r"[a-z]+:", link):
                continue
            count += 1
            name, _, anchor = link.partition("#")
            target = file_in(site, page.parent, name or page.name)
            # Doxygen links to some anchors that it does not write.
            has_anchors = target and target.suffix == ".html" and not page.is_relative_to(site / "api")
            if not target or (anchor and has_anchors and anchor not in ids_in(target)):
                broken.append(f"{page.relative_to(site)} links to {link}")
    assert not broken, "\n".join(broken)
    assert count > 500, count
    print(f"{site.name}: {count} links in {pattern}")


shutil.rmtree(folder, ignore_errors=True)
subprocess.run(["cmake", f"-DMANUAL_DESTINATION={folder}/site", "-P", source / "cmake/InstallManual.cmake"], check=True)
check_links(folder / "site", "*.html")
check_links(folder / "site", "*.md")
assert (folder / "site/api/index.html").exists()

# With -S, Python finds no installed package.
subprocess.run([sys.executable, "-S", "-E", source / "docs/site/build.py", folder / "plain"], check=True)
check_links(folder / "plain", "*.md")
assert not list((folder / "plain").rglob("*.html"))
assert (folder / "plain/guide/troubleshooting.md").exists()
