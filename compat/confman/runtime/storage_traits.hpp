// This header keeps an include path of release 0.2.0 working.
#pragma once

#include "confman/storage/storage_traits.hpp"
