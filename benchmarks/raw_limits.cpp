#include "raw_limits.hpp"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <thread>

#include "route.hpp"

namespace bench {
namespace {

[[noreturn]] void die(const char* what) {
  std::perror(what);
  std::exit(1);
}

bool transfer_all(int fd, char* data, std::size_t size, bool sending) {
  for (std::size_t done = 0; done < size;) {
    const ssize_t n =
        sending ? ::send(fd, data + done, size - done, 0) : ::recv(fd, data + done, size - done, 0);
    if (n <= 0) return false;
    done += static_cast<std::size_t>(n);
  }
  return true;
}

void set_no_delay(int fd) {
  const int on = 1;
  ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

[[noreturn]] void respond(int listener, std::string& buffer, std::size_t response_bytes) {
  const int fd = ::accept(listener, nullptr, nullptr);
  if (fd < 0) ::_exit(1);
  set_no_delay(fd);
  while (transfer_all(fd, buffer.data(), buffer.size(), false) &&
         transfer_all(fd, buffer.data(), response_bytes, true)) {
  }
  ::_exit(0);
}

// A connection to another process, which answers each request with at most as many bytes.
class raw_connection {
 public:
  raw_connection(std::size_t request_bytes, std::size_t response_bytes)
      : buffer_(request_bytes, 'x'), response_bytes_(response_bytes) {
    const int listener = ::socket(AF_INET, SOCK_STREAM, 0);
    if (listener < 0) die("socket");
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = ::inet_addr(listen_host().c_str());
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    socklen_t length = sizeof address;
    if (::bind(listener, generic, length) != 0 || ::listen(listener, 1) != 0) die("listen");
    ::getsockname(listener, generic, &length);
    responder_ = ::fork();
    if (responder_ < 0) die("fork");
    if (responder_ == 0) respond(listener, buffer_, response_bytes);
    ::close(listener);
    address.sin_addr.s_addr = ::inet_addr(dial_host().c_str());
    dialed_ = clock::now();
    fd_ = ::socket(AF_INET, SOCK_STREAM, 0);
    if (fd_ < 0 || ::connect(fd_, generic, length) != 0) die("connect");
    set_no_delay(fd_);
  }
  raw_connection(const raw_connection&) = delete;
  raw_connection& operator=(const raw_connection&) = delete;
  ~raw_connection() {
    ::close(fd_);
    ::waitpid(responder_, nullptr, 0);
  }

  [[nodiscard]] clock::time_point dialed() const { return dialed_; }
  void exchange() {
    if (!transfer_all(fd_, buffer_.data(), buffer_.size(), true) ||
        !transfer_all(fd_, buffer_.data(), response_bytes_, false))
      die("exchange");
  }

 private:
  std::string buffer_;
  std::size_t response_bytes_;
  pid_t responder_ = 0;
  int fd_ = -1;
  clock::time_point dialed_;
};

// A file that is removed with this.
class raw_file {
 public:
  explicit raw_file(const std::string& directory)
      : path_(fmt::format("{}/raw-{}", directory, ::gettid())),
        fd_(::open(path_.c_str(), O_CREAT | O_RDWR | O_TRUNC, 0644)) {
    if (fd_ < 0) die(path_.c_str());
  }
  raw_file(const raw_file&) = delete;
  raw_file& operator=(const raw_file&) = delete;
  ~raw_file() {
    ::close(fd_);
    ::unlink(path_.c_str());
  }

  // In small writes: large ones make large folios in the page cache, which slow every later append and sync.
  void fill(std::size_t size) {
    const std::string zeros(16 << 10, '\0');
    for (std::size_t at = 0; at < size; at += zeros.size())
      if (::pwrite(fd_, zeros.data(), zeros.size(), static_cast<off_t>(at)) < 0) die("pwrite");
    if (::fsync(fd_) != 0) die("fsync");
  }
  void write(const std::string& record, std::size_t at) {
    if (::pwrite(fd_, record.data(), record.size(), static_cast<off_t>(at)) < 0 || ::fdatasync(fd_) != 0)
      die("append");
  }

 private:
  std::string path_;
  int fd_;
};

}  // namespace

samples sync_appends(const std::string& directory, std::size_t bytes, bool zero_filled, double seconds) {
  raw_file file(directory);
  const std::size_t size = std::min<std::size_t>(bytes << 16, 64 << 20);
  if (zero_filled) file.fill(size);
  const std::string record(bytes, 'x');
  samples result;
  std::size_t at = 0;
  for (const auto begin = clock::now(); microseconds_since(begin) < seconds * 1e6 && at + bytes <= size;
       at += bytes) {
    const auto start = clock::now();
    file.write(record, at);
    result.values.push_back(microseconds_since(start));
  }
  return result;
}

void sync_appends_each(const std::string& directory, std::size_t bytes, std::chrono::microseconds pause,
                       const std::function<bool(double took)>& took) {
  raw_file file(directory);
  constexpr std::size_t size = 1 << 20;
  file.fill(size);
  const std::string record(bytes, 'x');
  std::size_t at = 0;
  for (auto due = clock::now();; due += pause) {
    std::this_thread::sleep_until(due);
    file.write(record, at);
    if (!took(microseconds_since(due))) return;
    at = at + 2 * bytes <= size ? at + bytes : 0;
  }
}

samples sync_appends_beside_others(const std::string& directory, std::size_t bytes, double seconds) {
  samples all[3];
  std::vector<std::thread> threads;
  for (samples& s : all)
    threads.emplace_back([&, seconds] { s = sync_appends(directory, bytes, true, seconds); });
  for (std::thread& t : threads) t.join();
  return all[0];
}

double synced_bytes_per_second(const std::string& directory, std::size_t bytes, double seconds) {
  raw_file file(directory);
  constexpr std::size_t places = 6;
  const std::string record(bytes, 'x');
  for (std::size_t i = 0; i < places; ++i) file.write(record, i * bytes);
  std::size_t writes = 0;
  const auto begin = clock::now();
  while (microseconds_since(begin) < seconds * 1e6) file.write(record, writes++ % places * bytes);
  return static_cast<double>(writes * bytes) / microseconds_since(begin) * 1e6;
}

samples tcp_round_trips(std::size_t bytes, double seconds) {
  raw_connection connection(bytes, bytes);
  return latencies_of(seconds, [&] { connection.exchange(); });
}

std::vector<double> tcp_transfers(std::size_t bytes, int count) {
  raw_connection connection(bytes, 1);
  std::vector<double> times(static_cast<std::size_t>(count));
  auto start = connection.dialed();
  for (double& took : times) {
    connection.exchange();
    took = microseconds_since(start);
    start = clock::now();
  }
  return times;
}

}  // namespace bench
