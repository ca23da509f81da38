#include "confman/impl/detail/reader.hpp"
