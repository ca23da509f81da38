// This unit defines confman::reader.
#pragma once

#include "confman/reader.hpp"

#include "confman/detail/node/reader/impl/reader.ipp"
#include "confman/detail/node/reader/impl/reader_links.ipp"
#include "confman/detail/node/reader/impl/reader_node.ipp"
#include "confman/detail/node/reader/impl/reader_requests.ipp"
#include "confman/detail/node/reader/impl/reader_runtime.ipp"
#include "confman/detail/node/reader/impl/relay_port.ipp"
