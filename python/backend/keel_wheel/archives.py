"""Writes wheels and source distributions. The same files give the same wheel."""
import base64
import csv
import email
import hashlib
import io
import stat
import tarfile
import zipfile
from pathlib import Path

from . import project


def _record(name: str, files: dict[str, bytes]) -> bytes:
    text = io.StringIO()
    rows = csv.writer(text, lineterminator="\n")
    for path, content in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
        rows.writerow([path, f"sha256={digest}", len(content)])
    rows.writerow([name, "", ""])
    return text.getvalue().encode()


def write_wheel(folder: Path, files: dict[str, bytes], dist_info: dict[str, bytes]) -> str:
    """Returns the name of the wheel."""
    tag = email.message_from_bytes(dist_info[f"{project.stem()}.dist-info/WHEEL"])["Tag"]
    name = f"{project.stem()}-{tag}.whl"
    record = f"{project.stem()}.dist-info/RECORD"
    files = files | dist_info
    with zipfile.ZipFile(folder / name, "w") as wheel:
        for path, content in (files | {record: _record(record, files)}).items():
            entry = zipfile.ZipInfo(path)
            entry.external_attr = (stat.S_IFREG | (0o755 if content.startswith(b"\x7fELF") else 0o644)) << 16
            wheel.writestr(entry, content, zipfile.ZIP_DEFLATED)
    return name


def write_sdist(folder: Path) -> str:
    """Returns the name of the archive."""
    name = f"{project.stem()}.tar.gz"
    files = {path: file.read_bytes() for path, file in project.source_files().items()}
    with tarfile.open(folder / name, "w:gz", format=tarfile.PAX_FORMAT) as archive:
        for path, content in (files | {"PKG-INFO": project.metadata()}).items():
            entry = tarfile.TarInfo(f"{project.stem()}/{path}")
            entry.size = len(content)
            entry.mtime = int((project.PYTHON / "keel/__init__.py").stat().st_mtime)
            archive.addfile(entry, io.BytesIO(content))
    return name
