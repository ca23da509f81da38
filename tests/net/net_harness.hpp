// Maps in one process for tests: temporary directories, clusters on sockets or in memory.
#pragma once

// Before Asio: see config_map.hpp.
#include "confman/config.hpp"

#include <doctest/doctest.h>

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
#include <optional>
#include <sstream>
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

// `text` is evaluated once, and outside of doctest's reporter, where a failing assertion would deadlock.
#define CHECK_HAS(text, part)                                              \
  do {                                                                     \
    const std::string whole_text = std::string(text);                      \
    CHECK_MESSAGE(whole_text.find(part) != std::string::npos, whole_text); \
  } while (false)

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
    const std::ifstream file(entry.path(), std::ios::binary);
    std::ostringstream content;
    content << file.rdbuf();
    image[name] = content.str();
  }
  return image;
}

inline std::string value_of(const std::optional<map_entry>& entry) {
  return entry ? std::string(entry->value()) : "(none)";
}

inline edit one_more(std::optional<std::string_view> now) {
  return edit::put(std::to_string(now ? std::stoi(std::string(*now)) + 1 : 1));
}

// What `call` throws; nothing if it doesn't.
inline failure thrown_by(const std::function<void()>& call) {
  try {
    call();
  } catch (const failure_exception& thrown) {
    return {thrown.code(), thrown.what()};
  }
  return {};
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

// Repeats a put until it succeeds.
inline bool put_eventually(any_config_map& map, std::string_view key, std::string_view value) {
  return eventually([&] {
    std::error_code error;
    (void)map.put(key, value, error);
    return !error;
  });
}

// Runs a linearizable read barrier, and returns its error.
inline std::error_code barrier_error(any_config_map& map) {
  std::error_code error;
  map.read_barrier(linearizable, error);
  return error;
}

// Starts a member, a reader or a host, and waits until it is ready. Returns the first failure.
template <class Map>
failure start_until_ready(Map& map, std::chrono::milliseconds limit) {
  if (failure refused = map.start()) return refused;
  return map.wait_until_ready(limit);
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
  // Returns a callback that adds its argument.
  [[nodiscard]] std::function<void(const T&)> sink() {
    return [this](const T& one) { add(one); };
  }
  [[nodiscard]] std::size_t count(const std::function<bool(const T&)>& matches) const {
    const std::lock_guard lock(mutex_);
    return static_cast<std::size_t>(std::count_if(all_.begin(), all_.end(), matches));
  }
  // Waits for an element that matches.
  [[nodiscard]] bool gets(const std::function<bool(const T&)>& matches,
                          std::chrono::milliseconds limit = 15s) const {
    return eventually([&] { return count(matches) != 0; }, limit);
  }

 private:
  mutable std::mutex mutex_;
  std::vector<T> all_;
};

// These return predicates for events and failures.
inline auto mentioning(std::string part) {
  return [part = std::move(part)](const auto& one) { return one.what.find(part) != std::string::npos; };
}
inline auto having_code(errc code) {
  return [code](const auto& one) { return one.code == code; };
}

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

inline void run_a_while(asio::io_context& io, std::chrono::milliseconds time) {
  const auto never = [] { return false; };
  (void)run_until(io, never, time);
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

// Returns free addresses for the members 1 to `count`.
inline std::map<std::uint64_t, std::string> free_members(std::uint64_t count) {
  std::map<std::uint64_t, std::string> members;
  for (const std::uint16_t port : free_ports(static_cast<std::size_t>(count)))
    members.emplace(members.size() + 1, "127.0.0.1:" + std::to_string(port));
  return members;
}

// Returns the options of a cluster's only member, whose election timeout is three heartbeats.
inline options lone_options(std::string directory, std::chrono::milliseconds heartbeat) {
  options o = quick_options(1, free_members(1), std::move(directory));
  o.heartbeat_interval = heartbeat;
  o.election_timeout = 3 * heartbeat;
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

// A member in memory, run on the test's own thread.
struct polled_member {
  explicit polled_member(std::uint64_t members = 1)
      : map(io.get_executor(), memory_options(1, members), network) {
    map.async_run([this](std::error_code code) { ended = code; });
    (void)run_until(io, [this] { return map.status().running; });
  }
  ~polled_member() {
    map.stop();
    (void)run_until(io, [this] { return ended.has_value(); });
  }

  loopback_network network;
  asio::io_context io;
  std::optional<std::error_code> ended;
  memory_map map;
};

// Three members in memory that share two threads.
struct memory_cluster {
  explicit memory_cluster(const std::function<void(options&)>& change = {}) {
    for (std::uint64_t id = 1; id <= 3; ++id) {
      options o = memory_options(id, 3);
      if (change) change(o);
      maps.push_back(std::make_unique<memory_map>(context.io().get_executor(), o, network));
      maps.back()->async_run([](std::error_code) {});
    }
  }

  loopback_network network;
  running_context context{2};
  std::vector<std::unique_ptr<memory_map>> maps;
};

// Maps with sockets, log files and a thread of their own each.
class tcp_cluster {
 public:
  // `count` members found the cluster; `spare` more have addresses, and may join it.
  explicit tcp_cluster(std::uint64_t count = 3, std::function<void(options&)> change = {},
                       std::uint64_t spare = 0)
      : count_(count), change_(std::move(change)), addresses_(free_members(count + spare)) {
    members_.insert(addresses_.begin(), addresses_.upper_bound(count));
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
  failure start(std::uint64_t id) { return start(options_of(id)); }
  // Starts a member, and waits until it is ready. Returns the first failure.
  failure start_ready(const options& o, std::chrono::milliseconds limit) {
    slot(o.self) = std::make_unique<config_map>(o);
    return start_until_ready(*slot(o.self), limit);
  }
  failure start_ready(std::uint64_t id, std::chrono::milliseconds limit) {
    return start_ready(options_of(id), limit);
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
  void wipe(std::uint64_t id) {
    destroy(id);
    std::filesystem::remove_all(directory(id));
  }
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

// Starts a member, passes it to `use`, and then stops it in order.
inline void run_once(const options& o, const std::function<void(config_map&)>& use) {
  config_map map(o);
  const failure refused = map.start();
  REQUIRE_MESSAGE(!refused, refused.what);
  use(map);
  map.stop();
  REQUIRE_FALSE(map.wait());
}

// A cluster whose founders have started. They may have no leader yet.
class started_cluster : public tcp_cluster {
 public:
  explicit started_cluster(std::uint64_t count = 3, std::function<void(options&)> change = {},
                           std::uint64_t spare = 0)
      : tcp_cluster(count, std::move(change), spare) {
    const failure refused = start_all();
    REQUIRE_MESSAGE(!refused, refused.what);
  }
};

// Three that run, one of them leads.
struct led_cluster {
  led_cluster() { REQUIRE(leader != 0); }
  started_cluster c{3};
  std::uint64_t leader = c.leader(), follower = c.follower();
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
