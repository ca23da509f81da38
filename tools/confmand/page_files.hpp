// The files of page/, which the build puts into the program: see embed_page.cmake.
#pragma once

#include <span>
#include <string_view>

namespace confmand {

struct page_file {
  std::string_view name;  // "page.css"
  std::string_view bytes;
};

[[nodiscard]] std::span<const page_file> page_files();

}  // namespace confmand
