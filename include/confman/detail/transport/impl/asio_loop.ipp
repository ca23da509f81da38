#pragma once

#include <algorithm>
#include <asio/error.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <deque>
#include <random>
#include <utility>
#include <vector>

#include "confman/detail/platform/this_thread.hpp"
#include "confman/detail/platform/time_since_boot.hpp"
#include "confman/detail/transport/asio_loop.hpp"
#include "confman/detail/transport/socket_calls.hpp"
#include "confman/detail/transport/stream.hpp"

namespace confman::detail {

class asio_loop::timer final : public loop_timer {
 public:
  timer(const asio::io_context::executor_type& on, std::function<void()> due)
      : timer_(on), call_(std::make_shared<call>(call{std::move(due)})) {}

  void set(loop_time when) override {
    timer_.expires_at(when);
    // Asio cannot cancel a handler that is already queued, so each wait has a number.
    timer_.async_wait([weak = std::weak_ptr(call_), wait = ++call_->wait](std::error_code) {
      if (const std::shared_ptr<call> found = weak.lock(); found && found->wait == wait) found->due();
    });
  }
  void cancel() noexcept override {
    ++call_->wait;
    timer_.cancel();
  }

 private:
  struct call {
    std::function<void()> due;
    std::uint64_t wait = 0;
  };

  asio::steady_timer timer_;
  const std::shared_ptr<call> call_;
};

class asio_loop::socket_stream final : public byte_stream {
 public:
  explicit socket_stream(asio_loop& of) : loop_(of), stream_(of.executor_) {}

  [[nodiscard]] bool adopt(native_socket descriptor, std::chrono::milliseconds dead_after) {
    if (stream_.adopt(descriptor) || remote().host.empty()) return false;
    tune_socket(stream_.socket(), dead_after);
    return true;
  }

  void async_connect(const host_port& to, std::size_t first, std::shared_ptr<security> tls,
                     open_handler done) override {
    call_ = std::make_shared<call>(call{std::move(tls), std::move(done), {}});
    if (const auto numeric = numeric_address(to.host)) {
      call_->endpoints.emplace_back(*numeric, to.port);
      return connect_next();
    }
    if (!loop_.names_) loop_.names_ = std::make_shared<name_lookup>(loop_.executor_, loop_.look_up_);
    // An outage of the name server must not cost the connections to members whose addresses are known.
    name_lookup* const names = loop_.names_.get();
    names->ask(to.host, call_,
               [this, asking = call_.get(), names, to, first](const name_lookup::answer& found) {
                 if (asking->resolved) return;
                 const host_addresses all = found ? *found : names->still_good(to.host);
                 // A name may appear together with its member, as in a container.
                 if (all.empty())
                   return std::exchange(call_, nullptr)->done({errc::unreachable, found.error().what});
                 connect_to(all, to.port, first);
               });
    const host_addresses known = names->still_good(to.host);
    if (known.empty()) return;
    call_->slow_lookup =
        std::make_unique<asio::steady_timer>(loop_.executor_, std::chrono::milliseconds(500));
    call_->slow_lookup->async_wait(
        [this, weak = std::weak_ptr(call_), known, port = to.port, first](std::error_code) {
          if (const auto asking = weak.lock(); asking && !asking->resolved) connect_to(known, port, first);
        });
  }
  [[nodiscard]] std::size_t address_count() const noexcept override { return address_count_; }
  void async_accept(std::shared_ptr<security> tls, open_handler done) override {
    stream_.async_accept(std::move(tls), std::move(done));
  }

  [[nodiscard]] const tls_identity* peer() const noexcept override { return stream_.peer(); }
  [[nodiscard]] bool certificate_replaced() const override { return stream_.certificate_replaced(); }
  [[nodiscard]] bool uses_other_authority() const override { return stream_.uses_other_authority(); }
  [[nodiscard]] host_port remote() override {
    std::error_code gone;
    const asio::ip::tcp::endpoint at = stream_.socket().remote_endpoint(gone);
    return gone ? host_port{} : host_port{at.address().to_string(), at.port()};
  }
  [[nodiscard]] bool writable() const noexcept override { return stream_.writable(); }
  [[nodiscard]] bool has_unread_bytes() override {
    std::error_code ignored;
    return stream_.socket().available(ignored) != 0;
  }

  void async_read_some(const read_buffers& into, read_handler done) override {
    stream_.async_read_some(
        {asio::buffer(into[0].data(), into[0].size()), asio::buffer(into[1].data(), into[1].size())},
        std::move(done));
  }
  void async_wait_readable(handler done) override { stream_.async_wait_readable(std::move(done)); }
  [[nodiscard]] std::size_t read_now(std::span<char> into, std::error_code& error) override {
    const std::size_t size = stream_.read_now({asio::buffer(into.data(), into.size()), {}}, error);
    if (error == asio::error::would_block) error.clear();
    return size;
  }

  void async_write(std::string_view bytes, handler done) override {
    stream_.async_write(asio::const_buffer(bytes.data(), bytes.size()), std::move(done));
  }
  [[nodiscard]] bool write_now(std::string_view& bytes, std::error_code& error) override {
    unwritten_.assign(1, asio::const_buffer(bytes.data(), bytes.size()));
    error = stream_.write_now(unwritten_);
    if (error != asio::error::would_block) return !error;
    error.clear();
    bytes.remove_prefix(bytes.size() - asio::buffer_size(unwritten_));
    return false;
  }

  void async_finish(handler done) override { stream_.async_finish(std::move(done)); }
  void close() noexcept override {
    stream_.close();
    const std::shared_ptr<call> dropped = std::move(call_);  // Its handler may own this stream.
  }
  void abort() noexcept override {
    std::error_code ignored;
    stream_.socket().set_option(asio::socket_base::linger(true, 0), ignored);
    close();
  }

  [[nodiscard]] failure explain(std::error_code error) const override { return stream_.explain(error); }

 private:
  struct call {
    std::shared_ptr<security> tls;
    open_handler done;
    std::deque<asio::ip::tcp::endpoint> endpoints;  // These are still to be tried.
    bool resolved = false;                          // Until then, only call_ owns this object.
    std::unique_ptr<asio::steady_timer> slow_lookup{};
  };

  void connect_to(host_addresses all, std::uint16_t port, std::size_t first) {
    call_->resolved = true;
    // A name server may shuffle its answers, but successive values of `first` must reach every address.
    if (first != 0) std::sort(all.begin(), all.end());
    address_count_ = all.size();
    for (std::size_t i = 0; i < all.size(); ++i)
      call_->endpoints.emplace_back(all[(first + i) % all.size()], port);
    connect_next();
  }

  void connect_next() {
    const asio::ip::tcp::endpoint to = call_->endpoints.front();
    call_->endpoints.pop_front();
    std::error_code ignored;  // async_connect() meets the same error.
    stream_.socket().close(ignored);
    ignored = open_socket(stream_.socket(), to.protocol());
    prepare_call(stream_.socket(), to);
    stream_.socket().async_connect(to, [this, to, kept = call_](std::error_code error) {
      if (call_) connected(to, error);
    });
  }
  void connected(const asio::ip::tcp::endpoint& to, std::error_code error) {
    // If nobody listens at a port of this machine, TCP may connect the socket to itself.
    if (std::error_code none; !error && stream_.socket().local_endpoint(none) == to)
      error = asio::error::connection_refused;
    if (error && !call_->endpoints.empty()) return connect_next();
    const std::shared_ptr<call> ended = std::move(call_);
    if (error) return ended->done({errc::unreachable, socket_error_text(error)});
    stream_.socket().set_option(asio::ip::tcp::no_delay(true), error);
    stream_.async_open(ended->tls, client_preamble, std::move(ended->done));
  }

  asio_loop& loop_;
  stream stream_;
  std::shared_ptr<call> call_;  // It is set while the stream resolves or connects.
  std::size_t address_count_ = 1;
  std::vector<asio::const_buffer> unwritten_;
};

CONFMAN_DECL std::chrono::nanoseconds asio_loop::boot_now() const noexcept {
  return time_since_boot();
}

CONFMAN_DECL bool asio_loop::post(std::function<void()> work) noexcept {
  try {
    asio::post(executor_, std::move(work));
    return true;
  } catch (const std::exception&) {
    return false;
  }
}

CONFMAN_DECL std::chrono::nanoseconds asio_loop::cpu_time() const noexcept {
  return processor_time_of_this_thread();
}

CONFMAN_DECL std::uint64_t asio_loop::random() {
  std::random_device device;
  return std::uniform_int_distribution<std::uint64_t>()(device);
}

CONFMAN_DECL std::unique_ptr<loop_timer> asio_loop::make_timer(std::function<void()> due) {
  return std::make_unique<timer>(executor_, std::move(due));
}

CONFMAN_DECL std::unique_ptr<byte_stream> asio_loop::make_stream() {
  return std::make_unique<socket_stream>(*this);
}

CONFMAN_DECL std::unique_ptr<byte_stream> asio_loop::adopt(native_socket descriptor,
                                                           std::chrono::milliseconds dead_after) {
  auto made = std::make_unique<socket_stream>(*this);
  return made->adopt(descriptor, dead_after) ? std::move(made) : nullptr;
}

CONFMAN_DECL void asio_loop::stop() {
  if (names_) names_->stop();
}

}  // namespace confman::detail
