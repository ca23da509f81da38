#include "confman/impl/detail/member.hpp"
