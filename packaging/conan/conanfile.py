"""Conan recipe for Keel: conan create packaging/conan -s compiler.cppstd=23 --build=missing"""
import os
import re

from conan import ConanFile
from conan.errors import ConanInvalidConfiguration
from conan.tools.build import check_min_cppstd
from conan.tools.cmake import CMake, CMakeDeps, CMakeToolchain, cmake_layout
from conan.tools.files import copy, load, rmdir

required_conan_version = ">=2.0"


class KeelConan(ConanFile):
    name = "keel"
    description = "Raft consensus engine for C++ programs"
    license = "MIT"
    topics = ("raft", "consensus", "replication", "distributed-systems")
    package_type = "library"
    settings = "os", "arch", "compiler", "build_type"
    options = {"shared": [True, False], "with_sim": [True, False]}
    default_options = {"shared": False, "with_sim": True}

    def set_version(self):
        header = load(self, os.path.join(self.recipe_folder, "../../include/keel/base/version.hpp"))
        self.version = ".".join(re.findall(r"#define KEEL_VERSION_\w+ (\d+)", header))

    def export_sources(self):
        for part in ("CMakeLists.txt", "LICENSE", "cmake/*", "include/*", "src/*"):
            copy(self, part, src=os.path.join(self.recipe_folder, "../.."), dst=self.export_sources_folder)

    def layout(self):
        cmake_layout(self)

    def requirements(self):
        self.requires("boost/[>=1.81 <2]", transitive_headers=True)
        self.requires("cereal/[>=1.3.2 <2]", transitive_headers=True)
        self.requires("fmt/[>=9 <13]")
        self.requires("openssl/[>=3 <4]")
        self.requires("xxhash/[>=0.8 <1]", libs=False, visible=False)  # compiled into Keel

    def validate(self):
        if self.settings.os != "Linux":
            raise ConanInvalidConfiguration("Keel needs Linux")
        check_min_cppstd(self, 23)

    def generate(self):
        CMakeDeps(self).generate()
        toolchain = CMakeToolchain(self)
        toolchain.cache_variables.update({
            "KEEL_BUILD_APPS": False,
            "KEEL_BUILD_TESTS": False,
            "KEEL_WERROR": False,
            "KEEL_WITH_SQLITE": False,
            "KEEL_WITH_TLS": "ON",
            "KEEL_WITH_SIM": bool(self.options.with_sim),
        })
        toolchain.generate()

    def build(self):
        cmake = CMake(self)
        cmake.configure()
        cmake.build()

    def package(self):
        CMake(self).install()
        copy(self, "LICENSE", src=self.source_folder, dst=os.path.join(self.package_folder, "licenses"))
        rmdir(self, os.path.join(self.package_folder, "lib", "cmake"))  # Conan generates its own from package_info
        rmdir(self, os.path.join(self.package_folder, "lib", "pkgconfig"))

    def package_info(self):
        self._layer("base")
        self._layer("raft", "base")
        self._layer("wire", "raft", "fmt::fmt")
        self._layer("port", "wire")
        self._layer("node", "port")
        self._layer("storage", "port")
        self._layer("transport", "port")
        self._layer("asio", "node", "storage", "transport", "boost::headers")
        self._layer("client", "asio", "openssl::ssl", "openssl::crypto")
        self._layer("replica", "client")
        self._layer("recipes", "replica")
        self._layer("typed", "replica", "cereal::cereal")
        groups = {"keel": ["typed"], "one_group": ["typed"], "one_group_recipes": ["typed", "recipes"]}
        for name, requires in groups.items():
            self.cpp_info.components[name].requires = requires
            self.cpp_info.components[name].set_property("cmake_target_name", f"keel::{name}")
        if self.options.with_sim:
            self._layer("trace", "port")
            self._layer("sim", "replica", "trace")
        self.cpp_info.components["conformance"].requires = ["storage"]
        self.cpp_info.components["conformance"].set_property("cmake_target_name", "keel::conformance")
        self.cpp_info.components["c"].libs = ["keel-c"]
        self.cpp_info.components["c"].set_property("cmake_target_name", "keel::c")

    def _layer(self, name, *requires):
        component = self.cpp_info.components[name]
        component.libs = [f"keel_{name}"]
        component.requires = list(requires)
        component.system_libs = ["pthread"]
        component.set_property("cmake_target_name", f"keel::{name}")
