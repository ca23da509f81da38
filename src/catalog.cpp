// This file compiles the checks against catalogs, their store, and their export as JSON Schema.
#include "confman/detail/catalog/catalog_set.hpp"
#include "confman/detail/catalog/checks.hpp"
#include "confman/detail/catalog/json_schema.hpp"
#include "confman/detail/catalog/store.hpp"

#include "confman/detail/catalog/impl/catalog_set.ipp"
#include "confman/detail/catalog/impl/checks.ipp"
#include "confman/detail/catalog/impl/json_schema.ipp"
#include "confman/detail/catalog/impl/store.ipp"
