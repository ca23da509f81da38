// The headers that most tests, examples and tools include (cmake/confman-pch.cmake).
#pragma once

#include <fmt/format.h>

#include <asio/bind_cancellation_slot.hpp>
#include <asio/bind_executor.hpp>
#include <asio/detached.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/use_future.hpp>
#include <filesystem>
#include <fstream>
#include <future>
#include <iostream>
#include <random>
#include <sstream>
#include <thread>

#include "confman/client.hpp"
#include "confman/confman.hpp"
#include "confman/lock.hpp"
#include "confman/setting.hpp"
#include "confman/storage/memory_storage.hpp"
#include "confman/wire/message_codec.hpp"
