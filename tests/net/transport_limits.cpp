// What a transport does when others connect without end, and when the process runs out of descriptors or
// memory.
#include <doctest/doctest.h>

#if !defined(_WIN32)
#include <dlfcn.h>
#include <fcntl.h>
#include <netdb.h>
#include <sys/resource.h>
#include <unistd.h>
#endif

#include <algorithm>
#include <asio/ip/tcp.hpp>
#include <atomic>
#include <filesystem>
#include <memory>
#include <set>
#include <vector>

#include "confman/detail/disk/disk_queue.hpp"
#include "confman/detail/transport/framing.hpp"
#include "confman/detail/transport/name_lookup.hpp"
#include "confman/detail/transport/socket_calls.hpp"
#include "confman/detail/transport/tcp_listener.hpp"
#include "lib/check_failure.hpp"
#include "lib/no_threads_left.hpp"
#include "transport_harness.hpp"

using namespace confman_test;

TEST_CASE("connections that say nothing can't keep a member out") {
  asio::io_context io;
  listening a(io, 1, {.max_incoming = 4, .hello_timeout = std::chrono::seconds(60)}), b(io, 2);
  connect(a, b);
  a.start();
  std::vector<asio::ip::tcp::socket> strangers;
  for (int i = 0; i < 20; ++i)
    strangers.emplace_back(io).connect({asio::ip::make_address("127.0.0.1"), a.transport.port()});
  REQUIRE(run_until(io, [&] { return a.reported(errc::busy); }));
  b.start();
  CHECK(run_until(io, [&] { return b.transport.connected(node_id(1)); }));
}

// clang's undefined behaviour sanitizer needs a descriptor to look at an object; without one it calls each a
// wrong one.
#if defined(__has_feature)
#if __has_feature(undefined_behavior_sanitizer)
#define CONFMAN_NEEDS_DESCRIPTORS
#endif
#endif
#if !defined(CONFMAN_NEEDS_DESCRIPTORS) && !defined(_WIN32)  // which has no limit to lower
TEST_CASE("without a free descriptor nothing is accepted for a while, a person is told, and it goes on") {
  asio::io_context io;
  listening a(io, 1), b(io, 2);
  connect(a, b);
  a.start();
  tcp_node late(io, 3);
  asio::ip::tcp::socket stranger(io, asio::ip::tcp::v4());  // its descriptor is there before they run out
  io.poll();
  rlimit before{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &before) == 0);
  const int free = ::dup(0);
  REQUIRE(free >= 0);
  ::close(free);
  rlimit none = before;
  none.rlim_cur = static_cast<rlim_t>(free);
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &none) == 0);
  stranger.connect({asio::ip::make_address("127.0.0.1"), a.transport.port()});
  const auto told = [&] { return std::ranges::any_of(a.events, confman::testing::mentioning("ulimit -n")); };
  const bool said = run_until(io, told);
  const failure no_port = late.transport.listen();
  const std::size_t turns = [&] {
    std::size_t count = 0;
    const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(500);
    while (std::chrono::steady_clock::now() < end) count += io.run_one_for(std::chrono::milliseconds(50));
    return count;
  }();
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &before) == 0);
  CHECK(said);
  CHECK(no_port.code == asio::error::no_descriptors);
  CHECK_HAS(no_port.what, "ulimit -n");
  CHECK(turns < 200);  // it waits, and doesn't spin
  b.start();
  CHECK(connected_both_ways(io, a, b));
}
#endif

namespace {

#if defined(_WIN32)
// Handles are multiples of 4, and freed ones are used again.
std::set<native_socket> open_sockets() {
  std::set<native_socket> all;
  for (SOCKET handle = 4; handle < 2048; handle += 4) {
    DWORD flags = 0;
    int type = 0, size = sizeof type;
    if (::GetHandleInformation(reinterpret_cast<HANDLE>(handle), &flags) &&
        ::getsockopt(handle, SOL_SOCKET, SO_TYPE, reinterpret_cast<char*>(&type), &size) == 0)
      all.insert(handle);
  }
  return all;
}
bool is_inherited(native_socket socket) {
  DWORD flags = 0;
  return ::GetHandleInformation(reinterpret_cast<HANDLE>(socket), &flags) &&
         (flags & HANDLE_FLAG_INHERIT) != 0;
}
#else
std::set<native_socket> open_sockets() {
  std::set<native_socket> all;
  for (const auto& entry : std::filesystem::directory_iterator("/dev/fd"))
    if (std::error_code gone; entry.is_socket(gone)) all.insert(std::stoi(entry.path().filename().string()));
  return all;
}
bool is_inherited(native_socket socket) {
  return (::fcntl(socket, F_GETFD) & FD_CLOEXEC) == 0;
}
#endif

asio::ip::tcp::socket caller_saying(asio::io_context& io, const tcp_node& to, std::string_view first) {
  asio::ip::tcp::socket caller(io);
  caller.connect({asio::ip::make_address("127.0.0.1"), to.transport.port()});
  std::error_code ignored;  // it may have been closed already
  caller.write_some(asio::buffer(first), ignored);
  caller.non_blocking(true);
  return caller;
}

}  // namespace

TEST_CASE("between any two handlers, a program that the host starts would inherit no socket") {
  asio::io_context io;
  std::set<native_socket> others = open_sockets();
  listening a(io, 1), b(io, 2);
  std::vector<asio::ip::tcp::socket> callers;
  for (int i = 0; i < 3; ++i) others.insert(callers.emplace_back(caller_saying(io, a, "C")).native_handle());
  connect_and_start(a, b);
  std::set<native_socket> inherited;
  const auto look = [&] {
    for (const native_socket socket : open_sockets())
      if (!others.contains(socket) && is_inherited(socket)) inherited.insert(socket);
    return a.transport.connected(node_id(2)) && b.transport.connected(node_id(1));
  };
  CHECK(run_until(io, look, std::chrono::seconds(60)));
  CHECK(open_sockets().size() >= others.size() + 6);  // two that listen, and both ends of two connections
  CHECK(inherited.empty());
}

TEST_CASE("calls out of turn end no process: listen twice, and listen or start after stop") {
  asio::io_context io;
  tcp_options options;
  SUBCASE("on the executor") {}
  SUBCASE("with a thread for the port") {
    options.on_client = [](native_socket descriptor) { detail::close_descriptor(descriptor); };
  }
  tcp_node fresh(io, 1, options), used(io, 2, options);
  REQUIRE_FALSE(used.transport.listen());
  CHECK(used.transport.listen().code == errc::bad_option);
  for (tcp_node* n : {&fresh, &used}) {
    n->transport.stop();
    CHECK(n->transport.listen().code == errc::stopped);
    n->start();
  }
  std::error_code error;
  asio::ip::tcp::socket(io).connect({asio::ip::make_address("127.0.0.1"), used.transport.port()}, error);
  CHECK(error == asio::error::connection_refused);
}

TEST_CASE("tcp_transport: listen() refuses limits that are out of range") {
  asio::io_context io;
  const auto refused = [&](std::size_t tcp_options::*limit, std::size_t value, const char* says) {
    tcp_options options;
    options.*limit = value;
    check_failure(tcp_node(io, 1, options).transport.listen(), errc::bad_option, says);
  };
  refused(&tcp_options::max_frame_bytes, 4095, "max_frame_bytes is 4095: it must be from 4096 to 2^31");
  refused(&tcp_options::max_handshakes, 0, "must be from 1 to 100,000,000");
  refused(&tcp_options::accepts_per_second, 100'000'001, "must be from 1 to 100,000,000");
}

TEST_CASE("tcp_listener: a member that no peer has reached for long is told what to check") {
  asio::io_context io;
  const auto context = std::make_shared<detail::tcp_context>(io.get_executor(), tcp_node::prepare({}, 1));
  const auto listener = std::make_shared<detail::tcp_listener>(context);
  REQUIRE_FALSE(listener->listen());
  CHECK_FALSE(listener->unreached(asio::ip::address_v4::loopback(), false));
  const failure why = listener->unreached(asio::ip::address_v4::loopback(), true);
  check_failure(why, errc::bad_address,
                "the address " + context->advertised + ". Check that the other members can reach");
  listener->stop();
}

#if defined(__linux__)
TEST_CASE("tcp_transport: listen() explains a port that needs privileges") {
  asio::io_context io;
  tcp_options options;
  options.listen = "127.0.0.1:1023";
  const bool was_root = ::geteuid() == 0 && ::seteuid(65534) == 0;
  const failure f = tcp_node(io, 1, options).transport.listen();
  if (was_root) REQUIRE(::seteuid(0) == 0);
  if (!f || f.code == errc::address_in_use) {
    MESSAGE("skipped: this system lets every user listen on port 1023");
    return;
  }
  check_failure(f, errc::bad_address, "permission denied; choose a port from 1024 up");
}
#endif

#if defined(CONFMAN_TESTS_LIMIT_THREADS)
TEST_CASE("tcp_transport: a name is not looked up if the process can start no thread") {
  asio::io_context io;
  tcp_options options;
  options.listen = "a.example:0";
  options.look_up = [](const std::string&) -> result<host_addresses> { return host_addresses{}; };
  const no_threads_left none;
  const failure f = tcp_node(io, 1, options).transport.listen();
  check_failure(f, errc::bad_address, "'a.example' can't be looked up, because no thread could be started");
}
#endif

TEST_CASE("an address that is padded with zeros doesn't lead to another machine") {
  for (const char* padded : {"127.0.0.010", "127.000.020.001", "127.0.0.09"})
    CHECK(detail::look_up_host(padded).error().what.find("octal") != std::string::npos);
  for (const char* loose : {"127.0.0.010", "127.1", "0x7f.0.0.1", "127.0.0.1:80"})
    CHECK_FALSE(detail::numeric_address(loose));
  for (const char* same : {"127.000.000.001", "127.1"}) {
    const result<host_addresses> found = detail::look_up_host(same);
    REQUIRE(found);
    CHECK(found->front().to_string() == "127.0.0.1");
  }
}

// Sanitizers have allocators of their own.
#if defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define CONFMAN_OTHER_ALLOCATOR
#endif
#endif
#if defined(__GLIBC__) && !defined(CONFMAN_OTHER_ALLOCATOR) && !defined(__SANITIZE_ADDRESS__) && \
    !defined(__SANITIZE_THREAD__)
namespace {

// A thread that is short of memory gets `allocations_left` more blocks, is refused `refusals_left` times, and
// then gets all that it asks for again.
thread_local bool short_of_memory = false;
std::atomic<int> allocations_left{0}, refusals_left{0};

bool refuses_memory() noexcept {
  if (!short_of_memory || refusals_left <= 0) return false;
  const bool refuses = allocations_left-- <= 0 && refusals_left-- > 0;
  if (refuses) errno = ENOMEM;
  return refuses;
}

// Returns work(), whose first `refusals` allocations fail.
template <class Work>
failure with_refusals(int refusals, const Work& work) {
  allocations_left = 0;
  refusals_left = refusals;
  short_of_memory = true;
  failure outcome = work();
  short_of_memory = false;
  refusals_left = 0;
  return outcome;
}

}  // namespace

// Not operator new, since Asio takes the memory of its operations from aligned_alloc().
// NOLINTBEGIN(bugprone-reserved-identifier,readability-identifier-naming): the names are glibc's
extern "C" {
void* __libc_malloc(std::size_t size);
void* __libc_memalign(std::size_t alignment, std::size_t size);
void* malloc(std::size_t size) noexcept {
  return refuses_memory() ? nullptr : __libc_malloc(size);
}
void* aligned_alloc(std::size_t alignment, std::size_t size) noexcept {
  return refuses_memory() ? nullptr : __libc_memalign(alignment, size);
}
}
// NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming)

TEST_CASE(
    "wherever the thread of the port gets no memory, it goes on when there is some, and loses no socket") {
  constexpr int refusals = 3;  // so that making up for the first one fails, too
  const std::set<native_socket> before = open_sockets();
  int allowed = 0;
  for (bool was_refused = true; was_refused; ++allowed) {
    CAPTURE(allowed);
    asio::io_context io;
    std::atomic<int> clients{0};
    tcp_options options;
    options.hello_timeout = options.backoff_max = std::chrono::milliseconds(50);
    options.max_handshakes = options.max_incoming = 1;  // so that there are turns, and one lost place shows
    options.on_client = [&clients](native_socket descriptor) {
      short_of_memory = true;
      detail::close_descriptor(descriptor);
      ++clients;
    };
    tcp_node a(io.get_executor(), 1, options), b(io, 2, options);  // without a strand, as in a map
    for (tcp_node* n : {&a, &b}) REQUIRE_FALSE(n->transport.listen());
    REQUIRE_FALSE(b.transport.add_peer(node_id(1), a.address()));
    a.start();
    const auto is_closed = [](asio::ip::tcp::socket& caller) {
      char byte = 0;
      std::error_code error;
      caller.read_some(asio::buffer(&byte, 1), error);
      return error && error != asio::error::would_block;
    };
    asio::ip::tcp::socket client = caller_saying(io, a, "CFMC");
    REQUIRE(run_until(io, [&] { return clients == 1; }));
    allocations_left = allowed;
    refusals_left = refusals;
    const std::string_view like_a_member("\x40\0\0\0", 4);
    std::vector<asio::ip::tcp::socket> callers;
    for (const std::string_view first :
         {std::string_view("C"), like_a_member, like_a_member, std::string_view("GET ")})
      callers.push_back(caller_saying(io, a, first));
    const bool all_closed =
        run_until(io, [&] { return std::all_of(callers.begin(), callers.end(), is_closed); });
    was_refused = refusals_left.exchange(0) != refusals;
    REQUIRE(all_closed);
    b.start();
    REQUIRE(run_until(io, [&] { return a.reported(errc::unknown_peer); }));  // its hello has got through
  }
  CHECK(allowed > 10);
  for (const native_socket socket : open_sockets()) CHECK(before.contains(socket));
}

TEST_CASE("wherever the thread of a look-up gets no memory, an answer comes") {
  for (int allowed = 0; allowed < 6; ++allowed) {
    asio::io_context io;
    const auto work = asio::make_work_guard(io);
    allocations_left = allowed;
    refusals_left = 3;
    const auto names = std::make_shared<detail::name_lookup>(io.get_executor(), [](const std::string&) {
      short_of_memory = true;
      return result<host_addresses>(host_addresses{asio::ip::address_v4::loopback()});
    });
    bool answered = false;
    names->ask("somewhere", names, [&](const result<host_addresses>&) { answered = true; });
    CHECK(run_until(io, [&] { return answered; }));
    names->stop();
    refusals_left = 0;
  }
}

TEST_CASE("out of memory: a large frame, a directory listing and a write fail with the cause") {
  frame_reader reader(1 << 20, 512);
  const std::string_view header("\0\0\1\0\4crc!", frame_header_bytes);
  reader.commit(header.copy(reader.prepare()[0].data(), header.size()));
  frame none;
  const failure received = with_refusals(1, [&] { return reader.next(none) ? failure() : reader.error(); });
  check_failure(received, errc::bad_frame, "no memory left to receive a message of 65536 bytes");
  native_file_system fs;
  const failure listed = with_refusals(1, [&] { return fs.list_directory(".").error(); });
  check_failure(listed, errc::storage_failed, "list directory .: Cannot allocate memory");
  disk_queue<memory_storage> closed;  // Even the message that it is closed needs memory.
  const failure written = with_refusals(1000, [&] { return closed.write_here({}); });
  CHECK(written.code == errc::storage_failed);
  CHECK(written.what == "out of memory");
}

#if __GLIBC_PREREQ(2, 34)  // Earlier versions have dlsym() in another library.
namespace {
std::atomic<int> error_of_changing_name{0};
}  // namespace

// Three names get their answers without a question to any name server.
extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* req, addrinfo** pai) {
  static const auto real = reinterpret_cast<decltype(&getaddrinfo)>(::dlsym(RTLD_NEXT, "getaddrinfo"));
  const std::string_view host = name ? name : "";
  if (host == "changing.invalid") {
    errno = EMFILE;
    return error_of_changing_name != 0 ? error_of_changing_name.load() : real("127.0.0.1", service, req, pai);
  }
  if (host == "busy.invalid") return EAI_AGAIN;
  if (host != "full.invalid") return real(name, service, req, pai);
  errno = EMFILE;
  return EAI_SYSTEM;
}

TEST_CASE("name lookup: a temporary failure and an error of the system keep their codes") {
  const failure busy = look_up_host("busy.invalid").error(), full = look_up_host("full.invalid").error();
  CHECK(busy.code == std::errc::resource_unavailable_try_again);
  CHECK_HAS(busy.what, "(Temporary failure in name resolution): check its spelling and that a name server");
  CHECK(full.code == std::errc::too_many_files_open);
  CHECK_HAS(full.what, "'full.invalid' can't be looked up (Too many open files)");
}

TEST_CASE("name lookup: the process remembers a name during an outage, until the name is withdrawn") {
  const auto known_to_a_new_loop = [](int error) {
    error_of_changing_name = error;
    asio::io_context io;
    const auto waiting = asio::make_work_guard(io);
    const auto names = std::make_shared<name_lookup>(io.get_executor(), confman::host_lookup());
    names->ask("changing.invalid", names, [&io](const name_lookup::answer&) { io.stop(); });
    io.run();
    const std::size_t known = names->still_good("changing.invalid").size();
    names->stop();
    return known;
  };
  CHECK(known_to_a_new_loop(0) == 1);
  (void)known_to_a_new_loop(EAI_SYSTEM);
  CHECK(known_to_a_new_loop(EAI_AGAIN) == 1);
  CHECK(known_to_a_new_loop(EAI_NONAME) == 0);
  CHECK(known_to_a_new_loop(EAI_AGAIN) == 0);
}
#endif
#endif
