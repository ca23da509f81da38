// One client's connection: reads a request, hands it over, writes the answer, and begins again.
#pragma once

#include "http_server.hpp"
#include "http_wire.hpp"

namespace confmand {

// Lives as long as one of its operations is under way, or an exchange refers to it.
class connection : public std::enable_shared_from_this<connection> {
 public:
  connection(http_server& server, asio::ip::tcp::socket socket, bool spare);
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;
  ~connection();

  void await_request();
  // The server stops: closes now, unless an answer is still to be given.
  void stop();
  // A newer spare connection needs the place.
  void evict();
  void close();

  // --- for its exchange ---
  void send(const request& req, response res);
  void open_stream(const request& req, response res, std::function<void()> gone);
  void write_stream(std::vector<piece> pieces, std::function<void()> written);
  void end_stream(piece last);

 private:
  friend class http_server;

  enum class phase : std::uint8_t {
    head,       // or nothing yet
    body,       // the head was found good
    answering,  // nothing is read meanwhile
    streaming,  // what the client sends is dropped
    leaving,    // all is sent, and what the client sends is dropped
    closed,
  };

  void await_bytes();
  void read();
  void take(std::string_view bytes);
  void begin_body();
  void claim_room();
  [[nodiscard]] bool uploads_slowly(std::chrono::steady_clock::time_point now);
  void hand_over();
  void refuse(const problem& p);
  [[nodiscard]] problem one_too_many();
  [[nodiscard]] std::string finished_head(response& res, framing how);
  void write(std::vector<piece> pieces, std::function<void()> written);
  void write_more();
  void wrote(std::size_t bytes);
  void leave();
  void expire_after(std::chrono::milliseconds time);
  void never_expire();
  void expired();

  http_server& server_;
  asio::ip::tcp::socket socket_;
  asio::steady_timer timer_;
  std::list<connection*>::iterator place_;  // in the server's list
  request_reader reader_;
  share room_;          // of the body that is being read
  std::string unread_;  // of the next request, which was sent before this one was answered
  // When the body had last grown by a good part, and its size then.
  std::chrono::steady_clock::time_point progress_at_;
  std::size_t progress_bytes_ = 0;
  std::vector<piece> unsent_;
  std::function<void()> written_, gone_;
  phase phase_ = phase::head;
  framing framing_ = framing::length;  // of a stream
  const bool spare_;
  bool keeps_alive_ = false;  // after the answer that is being sent
  bool awaits_bytes_ = false;
};

}  // namespace confmand
