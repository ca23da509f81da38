"""Replaces ConanCenter's recipe of one dependency, with the same package type, components and target names.

It packs the files that tests/lib/registry_packages.sh has prepared:

    conan create tests/consumer/conan --name fmt --version 12.2.0 -c user.confman:packages=FOLDER
"""

import os

from conan import ConanFile
from conan.tools.files import copy

# Each entry has the names of the CMake package, the CMake target and the pkg-config package.
NAMES = {
    'asio': ('asio', 'asio::asio', 'asio'),
    'boost': ('Boost', 'Boost::headers', 'boost'),
    'cereal': ('cereal', 'cereal::cereal', 'cereal'),
    'cli11': ('CLI11', 'CLI11::CLI11', 'CLI11'),
    'fmt': ('fmt', 'fmt::fmt', 'fmt'),
    'libyaml': ('yaml', 'yaml', 'libyaml'),
    'openssl': ('OpenSSL', 'openssl::openssl', 'openssl'),
    'rapidjson': ('RapidJSON', 'rapidjson', 'rapidjson'),
    'tomlplusplus': ('tomlplusplus', 'tomlplusplus::tomlplusplus', 'tomlplusplus'),
    'uriparser': ('uriparser', 'uriparser::uriparser', 'liburiparser'),
    'zstd': ('zstd', 'zstd::libzstd_static', 'libzstd'),
}
# Each component has a name, a library, a CMake target, a pkg-config package and required components.
COMPONENTS = {
    'fmt': [('_fmt', 'fmt', 'fmt::fmt', None, [])],
    'openssl': [('crypto', 'crypto', 'OpenSSL::Crypto', 'libcrypto', []),
                ('ssl', 'ssl', 'OpenSSL::SSL', 'libssl', ['crypto'])],
    'zstd': [('zstdlib', 'zstd', 'zstd::libzstd_static', 'libzstd', [])],
}


class DependencyConan(ConanFile):
    settings = 'os', 'arch', 'compiler', 'build_type'
    options = {'header_only': [True]}  # confman sets this option of Boost.
    default_options = {'header_only': True}

    @property
    def _has_library(self):
        return self.name in COMPONENTS or self.name in ('libyaml', 'uriparser')

    def config_options(self):
        if self.name != 'boost':
            del self.options.header_only

    def configure(self):
        self.package_type = 'static-library' if self._has_library else 'header-library'
        if self.name == 'uriparser':
            self.package_type = 'shared-library'  # conda-forge has no static one.

    def package(self):
        files = os.path.join(self.conf.get('user.confman:packages'), self.name, 'files')
        copy(self, '*', files, self.package_folder, excludes='*.pc')

    def package_info(self):
        for name, value in zip(('cmake_file_name', 'cmake_target_name', 'pkg_config_name'), NAMES[self.name]):
            self.cpp_info.set_property(name, value)
        for name, library, target, pkg_config, requires in COMPONENTS.get(self.name, ()):
            component = self.cpp_info.components[name]
            component.libs = [library]
            component.requires = requires
            component.set_property('cmake_target_name', target)
            if pkg_config:
                component.set_property('pkg_config_name', pkg_config)
        if not self._has_library:
            self.cpp_info.libdirs = []
        if self.name == 'asio':
            self.cpp_info.defines = ['ASIO_STANDALONE']
        elif self.name == 'libyaml':
            self.cpp_info.libs = ['yaml']
        elif self.name == 'uriparser':
            self.cpp_info.libs = ['uriparser']
        elif self.name == 'openssl':
            self.cpp_info.set_property('cmake_find_mode', 'both')
