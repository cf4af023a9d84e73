"""The default name of a release changes with the program, and with nothing that differs between its nodes."""
import compileall
import os
import subprocess
import sys
import tempfile
import types
import unittest
import zipfile
from pathlib import Path

import keel
from keel._release import release_of

MAIN = """#!/usr/bin/python3
import os, sys, time
import keel
from keel._release import release_of
from shop import app

NODE_ID, PID, STARTED = int(sys.argv[1]), os.getpid(), time.time()
BONUS = 1
if NODE_ID == 2:
    import decimal, shop.late, shop.debug, tracer
    __import__("shop." + "unrelated")
    app.SEEN["node"] = app.CALLS = app.verbose = NODE_ID
plugin = __import__("plug" + "in")

class Shop(app.Base):
    file = f"{os.getcwd()}/state.db"
    def __init__(self): self.log = f"node {NODE_ID}"
    @keel.query
    def node(self) -> int: return NODE_ID

class Other(Shop): pass

print(release_of((Other if "OTHER" in os.environ else Shop)()))
"""
APP = """
import os, keel
from . import (rules,  # a comment
               tables as numbers)
from pricing import PRICES
from ledger import Book
from limits import FIRST

LIMIT, HOME = int(os.environ.get("LIMIT", 5)), os.path.dirname(__file__)
CALLS, SEEN, verbose, handlers = 0, {}, 0, {}

class Base(keel.TypedMachine):
    FEE = os.environ.get("FEE")
    def __init__(self): self.total_so_far = FIRST
    @keel.command
    def buy(self, item: str) -> int:
        global CALLS
        from . import late
        CALLS += 1
        print(HOME, SEEN, verbose, handlers, item in {"a", "b", "c"})
        return self.total(PRICES[item]) + numbers.SIZES[0] + late.EXTRA
    def total(self, price): return min(rules.taxed(price), LIMIT) + rules.ROUNDING + self.FEE
"""
RULES = """
import functools, os
TAXES, ROUNDING = frozenset(os.environ.get("TAXES", "a b c").split()), os.environ.get("ROUNDING")
@functools.cache
def taxed(price): return price + len(TAXES)
"""
FILES = {"main.py": MAIN, "settings.py": "import os\nPORT = 1", "limits.py": "FIRST = 1",
         "ledger/__init__.py": "from .book import Book", "ledger/book.py": "class Book:\n  def add(self): return 1",
         "shop/__init__.py": "", "shop/app.py": APP, "shop/rules.py": RULES,
         "shop/tables.py": "SIZES = [1]", "shop/late.py": "EXTRA = 1", "shop/debug.py": "", "shop/unrelated.py": "",
         "plugin.py": "from shop import app\napp.handlers['x'] = lambda: 1",
         "site-packages/pricing.py": "PRICES = {'tea': 1}", "site-packages/tracer.py": "LEVEL = 1"}


def name(*change, node=1, how="script", **variables):
    """Runs the program in a new folder. Each change is a file, a text in it, and the replacement."""
    with tempfile.TemporaryDirectory() as folder:
        files, root = dict(FILES), Path(folder)
        for file, text, replacement in zip(change[::3], change[1::3], change[2::3]):
            assert text in files[file]
            files[file] = files[file].replace(text, replacement)
        for file, text in files.items():
            path = root / ("site-packages" if how == "installed" and file.startswith("shop/") else "") / file
            path.parent.mkdir(parents=True, exist_ok=True)
            if how == "zipped" and file.startswith("shop/"):
                with zipfile.ZipFile(root / "shop.zip", "a") as archive:
                    archive.writestr(file, text)
            else:
                path.write_text(text)
        if how in ("cached", "compiled"):
            compileall.compile_dir(root / "shop", quiet=1, legacy=how == "compiled")
        for source in (root / "shop").glob("*.py") if how == "compiled" else ():
            source.unlink()
        paths = os.pathsep.join(map(str, (Path(keel.__file__).parents[1], root / "site-packages", root / "shop.zip")))
        program = {"command": ["-Bc", files["main.py"]], "module": ["-m", "main"]}.get(how, ["main.py"])
        return subprocess.check_output([sys.executable, *program, str(node)], cwd=root, env={
            **os.environ, "PYTHONPATH": paths, "PYTHONHASHSEED": str(node), **variables})


def machine_without_source(source):
    module = types.ModuleType(f"unnamed_{len(sys.modules)}")
    sys.modules[module.__name__] = module
    exec("import keel\n" + source, vars(module))
    return module.App()


class ReleaseName(unittest.TestCase):
    def test_all_nodes_of_a_release_have_one_name(self):
        first = name()
        for how in ("script", "command", "module", "cached", "installed", "zipped"):
            with self.subTest(how):
                self.assertEqual(name("main.py", "/usr/bin", "/opt/bin", node=2, how=how), first)
        self.assertEqual(name(node=2, how="compiled"), name(how="compiled"))

    def test_each_module_of_the_program_counts(self):
        for how, *change in [("script", "main.py", "BONUS = 1", "BONUS = 2"), ("script", "plugin.py", "1", "2"),
                             ("command", "main.py", "BONUS = 1", "BONUS = 2"), ("script", "shop/late.py", "1", "2"),
                             ("script", "shop/rules.py", "price +", "price -"), ("script", "limits.py", "1", "2"),
                             ("script", "ledger/book.py", "1", "2"),
                             *((how, "shop/tables.py", "1", "2") for how in ("installed", "zipped", "compiled"))]:
            with self.subTest(how=how, change=change):
                self.assertNotEqual(name(*change, how=how), name(how=how))

    def test_a_main_program_without_the_machine_may_differ_between_nodes(self):
        def with_port(port):
            main = f"import settings, shop.app, keel._release as r\nPORT = {port}\nprint(r.release_of(shop.app.Base()))"
            return name("main.py", MAIN, main, "settings.py", "1", port)
        self.assertEqual(with_port("1"), with_port("2"))

    def test_an_installed_package_counts_only_if_commands_use_it(self):
        first = name()
        self.assertNotEqual(name("site-packages/pricing.py", "1", "2"), first)
        self.assertEqual(name("site-packages/tracer.py", "1", "2"), first)

    def test_the_class_and_the_constants_that_commands_use_count(self):
        first = name()
        for variable in ("OTHER", "LIMIT", "FEE", "TAXES", "ROUNDING"):
            with self.subTest(variable):
                self.assertNotEqual(name(**{variable: "7"}), first)

    def test_the_interpreter_counts_without_its_patch_level(self):
        def running(version):
            return name("main.py", "BONUS = 1", "sys.version_info = eval(os.environ['VERSION'])", VERSION=version)
        self.assertEqual(running("3, 30, 1"), running("3, 30, 2"))
        self.assertNotEqual(running("3, 30, 1"), running("3, 31, 1"))

    def test_code_without_a_file_counts(self):
        source = ("A = 1\ndef helper(x=2): return x + A\n"
                  "class App(keel.Machine):\n  step = 3\n  def execute(self, command): return helper() * 4\n"
                  "  def load(self, state): return 5")
        sources = [source, source, *(source.replace(digit, "9") for digit in "12345")]
        self.assertEqual(len({release_of(machine_without_source(each)) for each in sources}), 6)

    def test_a_class_that_a_call_has_made_counts(self):
        kinds = [type("App", (keel.Machine,), {"execute": each}) for each in (lambda *_: b"a", lambda *_: b"b")]
        self.assertNotEqual(*(release_of(kind()) for kind in kinds))

    def test_odd_objects_neither_run_nor_fail(self):
        machine = machine_without_source(
            "class Odd:\n  def __getattribute__(self, name): raise SystemExit\n"
            "ODD, HUGE, TEXT, DEEP, __file__ = Odd(), 10**9999, '\\ud800', (), 5\n"
            "for _ in range(5000): DEEP = (DEEP,)\n"
            "class App(keel.Machine):\n  def execute(self, command): return ODD, HUGE, TEXT, DEEP")
        self.assertEqual(release_of(machine), release_of(machine))
