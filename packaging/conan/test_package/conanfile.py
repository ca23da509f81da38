"""Builds and runs a program with the package: the last part of conan create."""

import os

from conan import ConanFile
from conan.tools.build import can_run
from conan.tools.cmake import CMake, cmake_layout


class ConfmanTestConan(ConanFile):
    settings = 'os', 'arch', 'compiler', 'build_type'
    generators = 'CMakeDeps', 'CMakeToolchain'

    @property
    def _parts(self):
        options = self.dependencies['confman'].options
        files = options.with_files or options.with_cli or options.with_daemon
        wanted = {'node': True, 'tls': options.with_tls, 'files': files, 'c': options.with_c}
        return [part for part in wanted if wanted[part]]

    def requirements(self):
        self.requires(self.tested_reference_str)

    def layout(self):
        cmake_layout(self)

    def build(self):
        cmake = CMake(self)
        cmake.configure(variables={'PARTS': ';'.join(self._parts)})
        cmake.build()

    def test(self):
        if can_run(self):
            for program in ('compiled', 'header_only', *self._parts):
                self.run(os.path.join(self.cpp.build.bindir, program), env='conanrun')
            if self.dependencies['confman'].options.with_cli:
                self.run('confman --version', env='conanrun')
            if self.dependencies['confman'].options.with_daemon:
                self.run('confmand --version', env='conanrun')
