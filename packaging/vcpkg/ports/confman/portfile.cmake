if(VCPKG_TARGET_IS_WINDOWS)
    vcpkg_check_linkage(ONLY_STATIC_LIBRARY)
endif()

# For a registry: SHA512 is that of the release's archive. ../../overlay builds the tree that it lies in.
vcpkg_from_github(
    OUT_SOURCE_PATH SOURCE_PATH
    REPO confman-authors/confman
    REF "v${VERSION}"
    SHA512 0
    HEAD_REF main
)

vcpkg_check_features(OUT_FEATURE_OPTIONS FEATURE_OPTIONS
    FEATURES
        c         CONFMAN_C
        cli       CONFMAN_CLI
        daemon    CONFMAN_DAEMON
        files     CONFMAN_FILES
        rapidjson CONFMAN_RAPIDJSON
        tls       CONFMAN_TLS
        zstd      CONFMAN_ZSTD
)

vcpkg_cmake_configure(
    SOURCE_PATH "${SOURCE_PATH}"
    OPTIONS
        ${FEATURE_OPTIONS}
        -DCONFMAN_BUILD_TESTS=OFF
        -DCONFMAN_BUILD_EXAMPLES=OFF
        -DCONFMAN_BUILD_BENCHMARKS=OFF
        -DCONFMAN_SIM=OFF
        -DCONFMAN_CHECK=OFF
        -DCONFMAN_WARNINGS_AS_ERRORS=OFF
    OPTIONS_DEBUG
        -DCONFMAN_CLI=OFF
        -DCONFMAN_DAEMON=OFF
)
vcpkg_cmake_install()
vcpkg_cmake_config_fixup(CONFIG_PATH lib/cmake/confman)
vcpkg_fixup_pkgconfig()

if("cli" IN_LIST FEATURES)
    vcpkg_copy_tools(TOOL_NAMES confman)
endif()
if("daemon" IN_LIST FEATURES)
    vcpkg_copy_tools(TOOL_NAMES confmand)
    # systemd does not look into vcpkg's tree, and the unit names the directory of this build.
    file(REMOVE_RECURSE "${CURRENT_PACKAGES_DIR}/lib/systemd" "${CURRENT_PACKAGES_DIR}/lib/sysusers.d")
endif()
if("tls" IN_LIST FEATURES)
    file(COPY "${CURRENT_PACKAGES_DIR}/bin/confman-make-certificates"
         DESTINATION "${CURRENT_PACKAGES_DIR}/tools/${PORT}")
endif()
file(REMOVE_RECURSE "${CURRENT_PACKAGES_DIR}/bin" "${CURRENT_PACKAGES_DIR}/debug/bin")
file(REMOVE_RECURSE "${CURRENT_PACKAGES_DIR}/debug/include" "${CURRENT_PACKAGES_DIR}/debug/share")
file(INSTALL "${CMAKE_CURRENT_LIST_DIR}/usage" DESTINATION "${CURRENT_PACKAGES_DIR}/share/${PORT}")
vcpkg_install_copyright(FILE_LIST "${SOURCE_PATH}/LICENSE")
