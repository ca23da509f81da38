// json_schema() exports catalogs for editors.
#pragma once

#include <string>
#include <string_view>

#include "confman/config.hpp"
#include "confman/detail/catalog/catalog_set.hpp"

namespace confman::detail::catalog {

// Returns a JSON Schema (draft 2020-12) for a nested file that is imported into `directory`, which begins and
// ends with '/'. It combines all binding catalogs, and has no final newline. It accepts the spellings that
// the settings accept, and is less strict than check_changes(): it cannot compare "5 s" with a limit, for
// example.
[[nodiscard]] CONFMAN_DECL std::string json_schema(const catalog_set& catalogs,
                                                   std::string_view directory = "/");

}  // namespace confman::detail::catalog

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/catalog/impl/json_schema.ipp"
#endif
