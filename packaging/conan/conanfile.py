"""Builds the tree that this file lies in: conan create packaging/conan"""

import os
import re

from conan import ConanFile
from conan.errors import ConanInvalidConfiguration
from conan.tools.build import check_min_cppstd
from conan.tools.cmake import CMake, CMakeDeps, CMakeToolchain, cmake_layout
from conan.tools.files import copy, load, rmdir
from conan.tools.microsoft import is_msvc

required_conan_version = '>=2.0'


class ConfmanConan(ConanFile):
    name = 'confman'
    license = 'MIT'
    description = 'A replicated configuration map inside your C++ process, over Raft'
    topics = 'raft', 'consensus', 'configuration', 'replication', 'asio'
    package_type = 'library'
    settings = 'os', 'arch', 'compiler', 'build_type'
    # with_zstd: snapshots may be compressed; all members of a cluster need it then.
    # with_tls, with_files: confman::tls and confman::files. with_cli: the command line, and confman::files.
    # with_c: confman::c, the C API, which is always a shared library. with_daemon: confmand, and
    # confman::files.
    options = {name: [True, False]
               for name in ('shared', 'fPIC', 'with_zstd', 'with_tls', 'with_files', 'with_cli', 'with_c',
                            'with_daemon')}
    default_options = {name: name == 'fPIC' for name in options}
    implements = ['auto_shared_fpic']

    @property
    def _root(self):
        return os.path.join(self.recipe_folder, '..', '..')

    @property
    def _with_files(self):
        return bool(self.options.with_files or self.options.with_cli or self.options.with_daemon)

    def set_version(self):
        if self.version:
            return  # given by --version
        config = load(self, os.path.join(self._root, 'include', 'confman', 'config.hpp'))
        self.version = re.search(r'#define CONFMAN_VERSION_STRING "(.*)"', config).group(1)

    def export_sources(self):
        for pattern in ('CMakeLists.txt', 'LICENSE', 'cmake/*', 'compat/*', 'include/*', 'src/*',
                        'tools/confman/*', 'tools/make-certificates.sh', 'tools/confmand/*',
                        'tools/common/*'):
            copy(self, pattern, self._root, self.export_sources_folder)

    def requirements(self):
        self.requires('asio/[>=1.22.1 <2]', transitive_headers=True)
        self.requires('cereal/[>=1.3.2 <2]', transitive_headers=True)
        # Whoever uses confman::header_only links these, too, beside a shared library.
        self.requires('fmt/[>=9.1 <13]', transitive_headers=True, transitive_libs=True)
        if self.options.with_zstd:
            self.requires('zstd/[>=1.5 <2]', transitive_headers=True, transitive_libs=True)
        # The optional parts are static also beside a shared library, so their users link what they need.
        if self.options.with_tls:
            self.requires('openssl/[>=3 <4]', transitive_libs=True)
        if self._with_files:
            self.requires('libyaml/[>=0.2.5 <1]', transitive_libs=True)
            # Headers that only confman's own sources read: a server may have other versions of them.
            self.requires('rapidjson/[>=1.1.0]', visible=False)
            self.requires('tomlplusplus/[>=3.3 <4]', visible=False)
        if self.options.with_cli:
            self.requires('cli11/[>=2.1 <3]', visible=False)
        if self.options.with_daemon:
            self.requires('boost/[>=1.74 <2]', visible=False, libs=False, options={'header_only': True})
            # It is visible, so that confmand finds a shared uriparser in the consumer's run environment.
            self.requires('uriparser/[>=0.9.7 <2]')

    def build_requirements(self):
        self.tool_requires('cmake/[>=4.4 <5]')

    def validate(self):
        check_min_cppstd(self, 20)
        # docs/reference/platforms.md tells which of these are tested.
        if self.settings.os not in ('Linux', 'Macos', 'Windows'):
            raise ConanInvalidConfiguration(f'confman needs Linux, macOS or Windows, not {self.settings.os}')
        if not str(self.settings.arch).startswith(('x86_64', 'armv8')) or self.settings.arch == 'armv8_32':
            raise ConanInvalidConfiguration(f'confman needs x86_64 or armv8, not {self.settings.arch}')
        if self.settings.os == 'Windows' and self.options.shared:
            raise ConanInvalidConfiguration('on Windows confman is a static library: set shared=False')
        if self.options.with_daemon and self.settings.os != 'Linux':
            raise ConanInvalidConfiguration('confmand runs only on Linux: set with_daemon=False')
        if is_msvc(self):
            self.output.warning('confman has not been tried with Visual C++')

    def layout(self):
        cmake_layout(self)

    def generate(self):
        toolchain = CMakeToolchain(self)
        for part in ('BUILD_TESTS', 'BUILD_EXAMPLES', 'BUILD_BENCHMARKS', 'SIM', 'CHECK',
                     'WARNINGS_AS_ERRORS'):
            toolchain.cache_variables[f'CONFMAN_{part}'] = False
        toolchain.cache_variables['CONFMAN_ZSTD'] = 'ON' if self.options.with_zstd else 'OFF'
        toolchain.cache_variables['CONFMAN_RAPIDJSON'] = 'OFF'
        toolchain.cache_variables['CONFMAN_TLS'] = bool(self.options.with_tls)
        toolchain.cache_variables['CONFMAN_FILES'] = self._with_files
        toolchain.cache_variables['CONFMAN_CLI'] = bool(self.options.with_cli)
        toolchain.cache_variables['CONFMAN_ISOLATED'] = False  # Conan builds with the consumer's Asio.
        toolchain.cache_variables['CONFMAN_C'] = bool(self.options.with_c)
        toolchain.cache_variables['CONFMAN_DAEMON'] = bool(self.options.with_daemon)
        toolchain.generate()
        CMakeDeps(self).generate()

    def build(self):
        cmake = CMake(self)
        cmake.configure()
        cmake.build()

    def package(self):
        CMake(self).install()
        copy(self, 'LICENSE', self.source_folder, os.path.join(self.package_folder, 'licenses'))
        # systemd does not look into Conan's cache, and the unit names a path of this machine.
        for folder in ('systemd', 'sysusers.d'):
            rmdir(self, os.path.join(self.package_folder, 'lib', folder))

    def package_info(self):
        # CMake uses the package's own files, which also have confman::header_only, ::sim and ::check; what
        # stands below is for every other build system.
        self.cpp_info.set_property('cmake_find_mode', 'none')
        library = self._component('confman', 'confman', ['asio::asio', 'cereal::cereal', 'fmt::fmt'])
        library.builddirs.append(os.path.join('lib', 'cmake', 'confman'))
        library.defines = ['CONFMAN_COMPILED', 'ASIO_STANDALONE']
        self._add_platform(library)
        if self.options.with_zstd:
            library.requires.append('zstd::zstd')
        if self.options.with_tls:
            self._component('tls', 'confman_tls', ['confman', 'openssl::ssl', 'openssl::crypto'])
        if self._with_files:
            files = self._component('files', 'confman_files', ['confman', 'libyaml::libyaml'])
            files.system_libs = ['iconv'] if self.settings.os == 'Macos' else []
        parts = [part for part in ('tls', 'files') if part in self.cpp_info.components]
        self._component('node', 'confman_node', ['confman', *parts])
        if self.options.with_c:
            self._component('c', 'confman-c', [])  # It contains the other parts.
        if self.options.with_daemon:
            self.cpp_info.components['daemon'].requires = ['uriparser::uriparser']
        self._add_run_environment()

    def _add_run_environment(self):
        """Conan itself adds these paths only if the option `shared` is on."""
        if self.options.with_tls or self.options.with_cli or self.options.with_c or self.options.with_daemon:
            self.runenv_info.prepend_path('PATH', os.path.join(self.package_folder, 'bin'))
        if self.options.with_c and self.settings.os != 'Windows':
            variable = 'DYLD_LIBRARY_PATH' if self.settings.os == 'Macos' else 'LD_LIBRARY_PATH'
            self.runenv_info.prepend_path(variable, os.path.join(self.package_folder, 'lib'))

    def _add_platform(self, library):
        """As _confman_add_platform() in cmake/confman-dependencies.cmake."""
        if self.settings.os != 'Windows':
            library.defines.append('ASIO_HAS_STD_ALIGNED_ALLOC=1')
            library.system_libs = ['pthread']
            return
        library.system_libs = ['ws2_32', 'mswsock', 'synchronization', 'advapi32']
        library.defines.append('_WIN32_WINNT=0x0A00')
        if is_msvc(self):
            library.cxxflags = ['/bigobj']
        elif self.settings.compiler == 'gcc':
            library.cxxflags = ['-Wa,-mbig-obj']
            library.defines.append('ASIO_HAS_PTHREADS=1')

    def _component(self, name, library, requires):
        component = self.cpp_info.components[name]
        component.set_property('pkg_config_name', library.replace('_', '-'))
        component.libs = [library]
        component.requires = requires
        return component
