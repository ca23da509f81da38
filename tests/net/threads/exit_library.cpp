// Windows ends all other threads before it destroys the static objects of a DLL, so their destructors must
// wait for none. The last one prints "all destroyed".
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <future>
#include <string>

#include "confman/confman.hpp"
#include "confman/lock.hpp"
#include "confman/setting.hpp"

namespace {

using namespace std::chrono_literals;

bool refused = false;

struct last_words {
  ~last_words() {
    std::puts(refused ? "all destroyed" : "a write was not refused");
    std::fflush(stdout);
  }
};

struct late_writer {
  confman::config_map& map;
  ~late_writer() {
    std::error_code error;
    map.put("/late", "1", error);
    refused = error == confman::errc::process_forked;
  }
};

std::string free_address() {
  asio::io_context io;
  const asio::ip::tcp::acceptor probe(io, {asio::ip::address_v4::loopback(), 0});
  return "127.0.0.1:" + std::to_string(probe.local_endpoint().port());
}

confman::options alone(const char* directory) {
  confman::options options;
  options.cluster = "exit";
  options.self = 1;
  options.members = {{1, free_address()}};
  options.directory = directory;
  return options;
}

}  // namespace

__declspec(dllexport) bool start_static_objects(const char* directory) {
  std::filesystem::remove_all(directory);
  static const last_words words;
  static confman::settings all;
  static const confman::setting<std::string> colour{all, "/colour", "red"};
  static confman::config_map map(alone(directory));
  confman::failure failed = map.attach(all);
  if (!failed) failed = map.start();
  if (failed) return std::puts(failed.what.c_str()), false;
  map.put("/colour", "blue");
  static const auto watch = map.watch("/", [](const confman::change_batch&) {});
  static const confman::held_lock lock = map.lock("/lock");
  static std::promise<void> in_office;
  static const confman::elected job(map, "/job", 10s, [](const confman::term_of_office& office) {
    in_office.set_value();
    while (office.wait_for(1s)) {
    }
  });
  in_office.get_future().wait();
  static const late_writer writer{map};
  return true;
}
