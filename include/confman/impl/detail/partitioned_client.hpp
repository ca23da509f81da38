// This unit defines confman::partitioned_client.
#pragma once

#include "confman/detail/client/impl/partitioned_client.ipp"
