#include "ask_leader.hpp"

#include <asio/connect.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/read.hpp>
#include <asio/steady_timer.hpp>
#include <asio/write.hpp>
#include <utility>
#include <vector>

#include "confman/transport/address.hpp"
#include "http_wire.hpp"

namespace confmand {

using asio::ip::tcp;

class leader_asker::question : public std::enable_shared_from_this<question> {
 public:
  question(asio::io_context& io, std::string address)
      : address_(std::move(address)), resolver_(io), socket_(io), deadline_(io) {}

  std::vector<handler> waiting;  // none: it is over

  void begin() {
    const auto self = shared_from_this();
    deadline_.expires_after(std::chrono::seconds(1));
    deadline_.async_wait([self](std::error_code) { self->fail("no answer within a second"); });
    const auto where = confman::parse_address(address_);
    if (!where) return fail(where.error().what);
    resolver_.async_resolve(where->host, std::to_string(where->port),
                            [self](std::error_code error, const tcp::resolver::results_type& found) {
                              if (!self->failed(error)) self->connect(found);
                            });
  }

 private:
  static constexpr std::size_t max_answer_bytes = 1 << 20;

  void connect(const tcp::resolver::results_type& found) {
    asio::async_connect(socket_, found, [self = shared_from_this()](std::error_code error, const auto&) {
      if (!self->failed(error)) self->send();
    });
  }

  void send() {
    bytes_ = get_request(address_, "/v1/lag?local=1");  // local: it must not pass the question on
    asio::async_write(socket_, asio::buffer(bytes_),
                      [self = shared_from_this()](std::error_code error, auto) {
                        if (!self->failed(error)) self->receive();
                      });
  }

  void receive() {
    bytes_.clear();
    asio::async_read(socket_, asio::dynamic_buffer(bytes_, max_answer_bytes),
                     [self = shared_from_this()](std::error_code, auto) {
                       if (auto body = body_of_success(self->bytes_)) return self->finish(*std::move(body));
                       self->fail(
                           "it sent no valid response; check that --http-peers has the leader's HTTP port, "
                           "and that both members run the same version of confmand");
                     });
  }

  bool failed(std::error_code error) {
    if (error) fail(error.message());
    return waiting.empty();
  }

  void fail(const std::string& why) {
    finish(confman::failure(confman::errc::unreachable,
                            "only the leader knows the replication lag, and the request to the leader at " +
                                address_ + " failed: " + why));
  }

  void finish(const confman::result<std::string>& json) {
    std::error_code ignored;
    socket_.close(ignored);
    resolver_.cancel();
    deadline_.cancel();
    for (const handler& done : std::exchange(waiting, {})) done(json);
  }

  const std::string address_;
  tcp::resolver resolver_;
  tcp::socket socket_;
  asio::steady_timer deadline_;
  std::string bytes_;
};

void leader_asker::ask(const std::string& address, handler done) {
  std::shared_ptr<question> asked = under_way_.lock();
  if (asked && !asked->waiting.empty()) return asked->waiting.push_back(std::move(done));
  under_way_ = asked = std::make_shared<question>(io_, address);
  asked->waiting.push_back(std::move(done));
  asked->begin();
}

}  // namespace confmand
