# Installs confmand.service with the program's path. This runs during the installation, because CPack and
# `cmake --install --prefix` choose the prefix only then. The caller sets confmand_bindir and confmand_unit.

get_filename_component(confmand_prefix "${CMAKE_INSTALL_PREFIX}/" ABSOLUTE)
get_filename_component(confmand_program "${confmand_bindir}/confmand" ABSOLUTE BASE_DIR "${confmand_prefix}")
string(REPLACE "%" "%%" confmand_program "${confmand_program}")  # systemd would read a specifier
if(confmand_program MATCHES " ")
  set(confmand_program "\"${confmand_program}\"")
endif()
file(READ "${CMAKE_CURRENT_LIST_DIR}/confmand.service" confmand_text)
string(REPLACE "/usr/local/bin/confmand" "${confmand_program}" confmand_text "${confmand_text}")
file(WRITE "${confmand_unit}" "${confmand_text}")
file(INSTALL "${confmand_unit}" DESTINATION "${CMAKE_INSTALL_PREFIX}/lib/systemd/system")
