# Writes the files of the page as C++: cmake -DFILES=a.html;b.css -DOUTPUT=page_files.cpp -P embed_page.cmake

set(rows "")
foreach(path IN LISTS FILES)
  get_filename_component(name "${path}" NAME)
  file(READ "${path}" digits HEX)
  file(SIZE "${path}" size)
  string(REGEX REPLACE "(..)" "\\\\x\\1" escaped "${digits}")
  string(APPEND rows "      {\"${name}\", {\"${escaped}\", ${size}}},\n")
endforeach()
file(WRITE "${OUTPUT}" "#include \"page_files.hpp\"

#include <vector>

std::span<const confmand::page_file> confmand::page_files() {
  static const std::vector<page_file> files{
${rows}  };
  return files;
}
")
