// Maps in one process for tests: temporary directories, clusters on sockets or in memory.
#pragma once

// Before Asio: see config_map.hpp.
#include "confman/config.hpp"

#if !defined(_WIN32)
#include <sys/wait.h>
#include <unistd.h>
#endif

#include <algorithm>
#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "confman/confman.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/transport/socket_kinds.hpp"
#include "confman/storage/memory_storage.hpp"
#include "confman/transport/loopback_transport.hpp"
#include "free_ports.hpp"
#include "lib/temporary_directory.hpp"

// What the thread sanitizer can't follow is left out there: exceptions that go from one thread to another
// (the reference count of exception_ptr is inside libstdc++.so), threads after a fork.
#if defined(__SANITIZE_THREAD__)
#define CONFMAN_THREAD_SANITIZER 1
#elif defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define CONFMAN_THREAD_SANITIZER 1
#endif
#endif
#if !defined(CONFMAN_THREAD_SANITIZER)
#define CONFMAN_THREAD_SANITIZER 0
#endif

// With a sanitizer everything takes several times as long: a busy machine would see elections that nobody
// meant.
#if CONFMAN_THREAD_SANITIZER || defined(__SANITIZE_ADDRESS__)
#define CONFMAN_SLOWED_DOWN 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define CONFMAN_SLOWED_DOWN 1
#endif
#endif
#if !defined(CONFMAN_SLOWED_DOWN)
#define CONFMAN_SLOWED_DOWN 0
#endif

// Whether a test may fork, and whether its child may go on to start threads.
#if defined(_WIN32)
#define CONFMAN_HAS_FORK 0
#else
#define CONFMAN_HAS_FORK 1
#endif
#define CONFMAN_THREADS_AFTER_FORK (CONFMAN_HAS_FORK && !CONFMAN_THREAD_SANITIZER)

namespace confman::testing {

// A test derives its storage policy from this class, and replaces some of the operations.
template <class Derived>
struct memory_storage_for : memory_storage {
  static result<std::unique_ptr<Derived>> open(const std::string& directory, const log_options& o,
                                               recovered_log& found) {
    std::filesystem::create_directories(directory);
    auto opened = std::make_unique<Derived>();
    found = opened->recover(o.cluster, o.fresh_incarnation);
    return opened;
  }
};

using namespace confman::detail;

using namespace std::chrono_literals;

using memory_map = basic_config_map<loopback_transport, memory_storage>;

// The next connection of `place`, which blocks, for stream::adopt(). Windows ties one that Asio has accepted
// to that acceptor's io_context.
inline native_socket accept_untied(asio::ip::tcp::acceptor& place) {
  std::error_code error;
  const native_socket descriptor = detail::accept_descriptor(place.native_handle(), error);
  if (error) throw std::system_error(error);
  return descriptor;
}

// Every file below a directory with its content: equal before and after means that nothing was changed.
inline std::map<std::string, std::string> image_of(const std::string& directory) {
  std::map<std::string, std::string> image;
  const std::filesystem::path top = *detail::to_path(directory);
  if (!std::filesystem::exists(top)) return image;
  image["."] = "exists";
  for (const auto& entry : std::filesystem::recursive_directory_iterator(top)) {
    std::string name = detail::from_path(entry.path().lexically_relative(top));
    std::replace(name.begin(), name.end(), '\\', '/');
    if (entry.is_directory()) {
      image[name] = "<directory>";
      continue;
    }
    std::ifstream file(entry.path(), std::ios::binary);
    image[name] = std::string(std::istreambuf_iterator<char>(file), {});
  }
  return image;
}

// Waits for what another thread does.
inline bool eventually(const std::function<bool()>& done, std::chrono::milliseconds limit = 15s) {
  const auto deadline = std::chrono::steady_clock::now() + limit;
  while (!done()) {
    if (std::chrono::steady_clock::now() > deadline) return done();
    std::this_thread::sleep_for(2ms);
  }
  return true;
}

// What callbacks on other threads have been given.
template <class T>
class collected {
 public:
  void add(T one) {
    const std::lock_guard lock(mutex_);
    all_.push_back(std::move(one));
  }
  [[nodiscard]] std::vector<T> all() const {
    const std::lock_guard lock(mutex_);
    return all_;
  }
  [[nodiscard]] std::size_t size() const {
    const std::lock_guard lock(mutex_);
    return all_.size();
  }
  [[nodiscard]] bool reaches(std::size_t count) const {
    return eventually([&] { return size() >= count; }, 60s);
  }

 private:
  mutable std::mutex mutex_;
  std::vector<T> all_;
};

// Runs handlers on this thread until `done()`.
inline bool run_until(asio::io_context& io, const std::function<bool()>& done,
                      std::chrono::milliseconds limit = 15s) {
  const auto deadline = std::chrono::steady_clock::now() + limit;
  while (!done()) {
    if (std::chrono::steady_clock::now() >= deadline) return false;
    if (io.stopped()) io.restart();
    io.run_one_for(20ms);
  }
  return true;
}

// An event loop with threads of its own.
class running_context {
 public:
  explicit running_context(int threads = 1) : work_(asio::make_work_guard(io_)) {
    for (int i = 0; i < threads; ++i) threads_.emplace_back([this] { io_.run(); });
  }
  ~running_context() { join(); }
  // Lets everything end by itself. Hangs if somebody forgot a completion.
  void join() {
    work_.reset();
    for (std::thread& t : threads_)
      if (t.joinable()) t.join();
  }
  [[nodiscard]] asio::io_context& io() noexcept { return io_; }

 private:
  asio::io_context io_;
  asio::executor_work_guard<asio::io_context::executor_type> work_;
  std::vector<std::thread> threads_;
};

// Options of a member that elects quickly and keeps little on disk.
inline options quick_options(std::uint64_t self, std::map<std::uint64_t, std::string> members,
                             std::string directory) {
  options o;
  o.self = self;
  o.members = std::move(members);
  o.directory = std::move(directory);
  o.cluster = "test";
  o.heartbeat_interval = CONFMAN_SLOWED_DOWN ? 100ms : 30ms;
  o.election_timeout = CONFMAN_SLOWED_DOWN ? 800ms : 200ms;
  o.request_timeout = CONFMAN_SLOWED_DOWN ? 20s : 8s;
  o.segment_bytes = 1 << 20;
  return o;
}

inline std::map<std::uint64_t, std::string> loopback_members(std::uint64_t count) {
  std::map<std::uint64_t, std::string> members;
  for (std::uint64_t i = 1; i <= count; ++i) members[i] = "127.0.0.1:" + std::to_string(i);
  return members;
}

// One member in memory on loopback; with count 1 it leads within some milliseconds, with more it never does.
inline options memory_options(std::uint64_t self = 1, std::uint64_t count = 1) {
  options o = quick_options(self, loopback_members(count), "unused");
  if (count == 1) {
    o.heartbeat_interval = 2ms;
    o.election_timeout = 6ms;
  }
  return o;
}

// Maps with sockets, log files and a thread of their own each.
class tcp_cluster {
 public:
  // `count` members found the cluster; `spare` more have addresses, and may join it.
  explicit tcp_cluster(std::uint64_t count = 3, std::function<void(options&)> change = {},
                       std::uint64_t spare = 0)
      : count_(count), change_(std::move(change)) {
    const std::vector<std::uint16_t> ports = free_ports(static_cast<std::size_t>(count + spare));
    for (std::uint64_t i = 1; i <= count + spare; ++i) {
      addresses_[i] = "127.0.0.1:" + std::to_string(ports[static_cast<std::size_t>(i - 1)]);
      if (i <= count) members_[i] = addresses_[i];
    }
    maps_.resize(static_cast<std::size_t>(count + spare));
  }
  // Of a node that is to join, and knows `contact` only.
  [[nodiscard]] options joining_options(std::uint64_t id, std::uint64_t contact) const {
    options o =
        quick_options(id, {{id, address(id)}, {contact, address(contact)}}, directory_ / std::to_string(id));
    o.join = true;
    if (change_) change_(o);
    return o;
  }
  failure start(const options& o) {
    slot(o.self) = std::make_unique<config_map>(o);
    return slot(o.self)->start();
  }
  [[nodiscard]] options options_of(std::uint64_t id) const {
    options o = quick_options(id, members_, directory_ / std::to_string(id));
    if (change_) change_(o);
    return o;
  }
  failure start(std::uint64_t id) {
    slot(id) = std::make_unique<config_map>(options_of(id));
    return slot(id)->start();
  }
  // The first failure, if any.
  failure start_all() {
    for (std::uint64_t id = 1; id <= count_; ++id)
      if (failure f = start(id)) return f;
    return {};
  }
  failure stop(std::uint64_t id) {
    slot(id)->stop();
    const failure f = slot(id)->wait();
    slot(id).reset();
    return f;
  }
  void stop_all() {
    for (auto& m : maps_)
      if (m) m->stop();
    for (auto& m : maps_) {
      if (m) (void)m->wait();
      m.reset();
    }
  }
  [[nodiscard]] config_map& operator[](std::uint64_t id) { return *slot(id); }
  [[nodiscard]] const std::string& address(std::uint64_t id) const { return addresses_.at(id); }
  [[nodiscard]] std::string directory(std::uint64_t id) const { return directory_ / std::to_string(id); }

  // The member that leads; 0 if none does in time.
  std::uint64_t leader() {
    std::uint64_t found = 0;
    (void)eventually([&] {
      for (auto& m : maps_)
        if (m && m->status().running && m->status().role == role::leader) found = m->status().id.value();
      return found != 0;
    });
    return found;
  }
  std::uint64_t follower() {
    const std::uint64_t leads = leader();
    for (std::uint64_t id = 1; id <= maps_.size(); ++id)
      if (id != leads && slot(id) && slot(id)->members().is_voter(node_id(id))) return id;
    return 0;
  }
  [[nodiscard]] bool running(std::uint64_t id) { return slot(id) != nullptr; }
  void destroy(std::uint64_t id) { slot(id).reset(); }
  // Every running member has applied what this one has.
  bool converge(std::uint64_t id) {
    const std::uint64_t revision = slot(id)->read().revision();
    return eventually([&] {
      for (auto& m : maps_)
        if (m && m->read().revision() < revision) return false;
      return true;
    });
  }

 private:
  std::unique_ptr<config_map>& slot(std::uint64_t id) { return maps_[static_cast<std::size_t>(id - 1)]; }

  temporary_directory directory_{place_without_stalls()};
  std::uint64_t count_;
  std::function<void(options&)> change_;
  std::map<std::uint64_t, std::string> members_, addresses_;
  std::vector<std::unique_ptr<config_map>> maps_;
};

#if CONFMAN_HAS_FORK
// fork(), when all other threads sleep. The address sanitizer's allocator, unlike the C library's, stays
// locked for ever in a child if another thread was inside it.
inline pid_t fork_when_quiet() {
#if CONFMAN_SLOWED_DOWN
  const auto running_threads = [] {
    int running = 0;
    for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
      std::string line;
      std::getline(std::ifstream(task.path() / "stat"), line);
      const std::size_t name_ends = line.rfind(')');
      if (name_ends != std::string::npos && line[name_ends + 2] != 'S') ++running;
    }
    return running;
  };
  (void)eventually([&] { return running_threads() == 1 && running_threads() == 1; }, 1s);
#endif
  return ::fork();
}

// Runs `child` in a child process. Returns its result, or -1 if it hangs.
inline int in_child(const std::function<int()>& child) {
  const pid_t pid = fork_when_quiet();
  if (pid == 0) ::_exit(child());
  int status = 0;
  const bool ended = eventually([&] { return ::waitpid(pid, &status, WNOHANG) == pid; }, 30s);
  if (!ended) {
    ::kill(pid, SIGKILL);
    ::waitpid(pid, &status, 0);
    return -1;
  }
  return WIFEXITED(status) ? WEXITSTATUS(status) : 100 + WTERMSIG(status);
}
#endif

}  // namespace confman::testing
