# What `cpack -G DEB` makes of a build. libconfman-dev has the library with the optional parts that were
# built, its headers and its CMake and pkg-config files. It depends on what it was built with: a compiled
# library and its caller must see the same Asio and fmt. The other packages are for machines without a
# compiler: libconfman-c0 has the shared library of the C API, confman the command line, and confmand the
# server.

# A dependency on `version` or later, below the next that may have another ABI: that with another of the first
# `numbers` numbers.
function(_confman_debian_range out package epoch version numbers)
  string(REPLACE "." ";" parts "${version}")
  list(SUBLIST parts 0 ${numbers} parts)
  list(POP_BACK parts last)
  math(EXPR last "${last} + 1")
  list(APPEND parts ${last})
  list(JOIN parts "." next)
  set(${out} "${package} (>= ${epoch}${version}), ${package} (<< ${epoch}${next}~)" PARENT_SCOPE)
endfunction()

# Defines the package `name`, which CPack makes of a group of components.
macro(_confman_debian_package group name section description)  # component...
  set(CPACK_DEBIAN_${group}_PACKAGE_NAME ${name})
  set(CPACK_DEBIAN_${group}_PACKAGE_SECTION ${section})
  set(CPACK_DEBIAN_${group}_DESCRIPTION "${description}")
  # Debian wants the licence there.
  install(FILES LICENSE DESTINATION share/doc/${name} RENAME copyright
          COMPONENT debian_${group} EXCLUDE_FROM_ALL)
  foreach(component ${ARGN} debian_${group})
    list(APPEND CPACK_COMPONENTS_ALL ${component})
    string(TOUPPER "CPACK_COMPONENT_${component}_GROUP" variable)
    set(${variable} ${group})
  endforeach()
endmacro()

set(confman_deb_version "${PROJECT_VERSION}-1")
set(confman_deb_control "${PROJECT_SOURCE_DIR}/packaging/debian")
set(CPACK_COMPONENTS_ALL "")
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
# procps is not essential, and has the /bin/kill of the unit's ExecReload.
set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS "procps, systemd | systemd-standalone-sysusers | systemd-sysusers")
if(BUILD_SHARED_LIBS)
  # The two programs then load the C++ library, which is in the development package.
  set(CPACK_DEBIAN_PROGRAM_PACKAGE_DEPENDS "libconfman-dev (= ${confman_deb_version})")
  string(APPEND CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS ", ${CPACK_DEBIAN_PROGRAM_PACKAGE_DEPENDS}")
  set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS "${PROJECT_BINARY_DIR}")
else()
  set(CPACK_DEBIAN_DEV_PACKAGE_SHLIBDEPS OFF)
endif()

_confman_debian_range(confman_deb_fmt libfmt-dev "" "${fmt_VERSION}" 1)
set(confman_deb_asio "libasio-dev (>= 1:1.22.1)")
if(ASIO_INCLUDE_DIR)
  file(STRINGS "${ASIO_INCLUDE_DIR}/asio/version.hpp" line REGEX "#define ASIO_VERSION [0-9]+")
  string(REGEX MATCH "[0-9]+" number "${line}")  # 102201 is 1.22.1
  math(EXPR major "${number} / 100000")
  math(EXPR minor "${number} / 100 % 1000")
  math(EXPR patch "${number} % 100")
  _confman_debian_range(confman_deb_asio libasio-dev "1:" "${major}.${minor}.${patch}" 2)
endif()
set(CPACK_DEBIAN_DEV_PACKAGE_DEPENDS "${confman_deb_asio}, ${confman_deb_fmt}, libcereal-dev (>= 1.3.2)")
set(CPACK_DEBIAN_DEV_PACKAGE_SUGGESTS "cmake, pkg-config, rapidjson-dev")
set(confman_deb_dev library node)
if(TARGET confman_isolated)
  list(APPEND confman_deb_dev isolated)
endif()
if(CONFMAN_HAS_ZSTD)
  string(APPEND CPACK_DEBIAN_DEV_PACKAGE_DEPENDS ", libzstd-dev")
endif()
if(CONFMAN_TLS)
  list(APPEND confman_deb_dev tls)
  string(APPEND CPACK_DEBIAN_DEV_PACKAGE_DEPENDS ", libssl-dev (>= 3)")
  set(CPACK_DEBIAN_DEV_PACKAGE_RECOMMENDS openssl)  # for confman-make-certificates
endif()
if(CONFMAN_FILES)
  list(APPEND confman_deb_dev files)
  string(APPEND CPACK_DEBIAN_DEV_PACKAGE_DEPENDS ", libyaml-dev")
endif()
if(CONFMAN_C)
  list(APPEND confman_deb_dev c)
  string(APPEND CPACK_DEBIAN_DEV_PACKAGE_DEPENDS ", libconfman-c0 (= ${confman_deb_version})")
endif()
_confman_debian_package(DEV libconfman-dev libdevel "This package has the library and its headers."
                        ${confman_deb_dev})

if(CONFMAN_C)
  _confman_debian_package(RUNTIME libconfman-c0 libs "This package has the shared library of the C API."
                          c_runtime)
  # A later version may add functions, so a program needs at least the version that it was built with.
  file(CONFIGURE OUTPUT debian/shlibs CONTENT "libconfman-c 0 libconfman-c0 (>= ${PROJECT_VERSION})\n")
  set(CPACK_DEBIAN_RUNTIME_PACKAGE_CONTROL_EXTRA "${PROJECT_BINARY_DIR}/debian/shlibs")
  foreach(name triggers postinst postrm)
    list(APPEND CPACK_DEBIAN_RUNTIME_PACKAGE_CONTROL_EXTRA "${confman_deb_control}/libconfman-c0/${name}")
  endforeach()
endif()

if(CONFMAN_CLI)
  _confman_debian_package(PROGRAM confman admin "This package has the command line." cli)
endif()

if(CONFMAN_DAEMON)
  _confman_debian_package(SERVER confmand admin "This package has a member with an HTTP API and a web UI."
                          daemon)
  set(CPACK_DEBIAN_SERVER_PACKAGE_RECOMMENDS confman)
  foreach(name postinst prerm postrm)
    list(APPEND CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA "${confman_deb_control}/confmand/${name}")
  endforeach()
endif()

set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_RELEASE 1)
set(CPACK_PACKAGE_CONTACT "The confman authors <confman@localhost>" CACHE STRING "Maintainer of the package")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "replicated configuration map inside your C++ process, over Raft")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)  # programs and shared libraries, not the static ones
set(CPACK_GENERATOR DEB)
include(CPack)
