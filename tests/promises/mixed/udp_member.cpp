// A member whose custom transport sends each message as one UDP datagram, and passes no format to the codec.
// It uses only the API of 0.1.0, except for the command `commit`. custom_transport.py controls it through
// standard input, as the other scenarios control peer.cpp.
#include <array>
#include <asio/any_io_executor.hpp>
#include <asio/buffer.hpp>
#include <asio/ip/udp.hpp>
#include <asio/thread_pool.hpp>
#include <chrono>
#include <confman/confman.hpp>
#include <confman/wire/message_codec.hpp>
#include <cstdint>
#include <cstdlib>
#include <exception>
#include <future>
#include <iostream>
#include <map>
#include <memory>
#include <sstream>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

namespace {

using asio::ip::udp;
using address_book = std::map<confman::node_id, udp::endpoint>;

class udp_transport {
 public:
  udp_transport(const address_book& members, confman::node_id self, const asio::any_io_executor& executor)
      : members_(members), inbox_(std::make_shared<inbox>(udp::socket(executor, members.at(self)))) {}

  void start(confman::transport_handlers handlers) {
    inbox_->handlers = std::move(handlers);
    receive(inbox_);
  }
  void stop() { inbox_->socket.close(); }
  void send(confman::message&& m) {
    const confman::message sent = std::move(m);
    confman::gather_buffer bytes;
    confman::encode_message(sent, bytes);
    std::error_code lost;  // Raft repeats what is lost.
    inbox_->socket.send_to(asio::buffer(bytes.str()), members_.at(sent.to), 0, lost);
  }

 private:
  struct inbox {
    explicit inbox(udp::socket bound) : socket(std::move(bound)) {}
    udp::socket socket;
    confman::transport_handlers handlers;
    std::array<char, 65536> bytes{};
  };

  static void receive(const std::shared_ptr<inbox>& in) {
    in->socket.async_receive(asio::buffer(in->bytes), [in](std::error_code error, std::size_t size) {
      if (!error && in->socket.is_open()) deliver(*in, {in->bytes.data(), size});
      if (in->socket.is_open()) receive(in);
    });
  }
  static void deliver(inbox& in, std::string_view bytes) {
    auto m = confman::decode_message(bytes);
    if (!m) {
      std::cerr << "a message was rejected: " << m.error().what << '\n';
      return;
    }
    in.handlers.on_message(std::move(*m));
    if (in.socket.is_open()) in.handlers.on_batch_end();
  }

  address_book members_;
  std::shared_ptr<inbox> inbox_;
};

using udp_map = confman::basic_config_map<udp_transport, confman::file_storage>;

// Calls start(handler), and waits for the handler. This compiles much faster than asio::use_future.
template <class Start>
void complete(Start start) {
  const auto outcome = std::make_shared<std::promise<std::error_code>>();
  start([outcome](std::error_code error, const auto&...) { outcome->set_value(error); });
  if (const std::error_code error = outcome->get_future().get()) throw std::system_error(error);
}

// Returns the words that follow "ok" in the answer.
std::string perform(udp_map& map, const std::string& line) {
  std::string command, key, value;
  std::istringstream(line) >> command >> key >> value;
  if (command == "status") return "leader=" + std::to_string(map.status().leader.value());
  if (command == "get") {
    complete([&](auto done) { map.async_read_barrier(confman::linearizable, done); });
    const auto found = map.get(key);
    return found ? std::string(found->value()) : "";
  }
  if (command == "put") {
    complete([&](auto done) { map.async_put(key, value, done); });
  } else if (command == "transfer") {
    complete([&](auto done) { map.async_transfer_leadership(std::stoull(key), done); });
#if CONFMAN_VERSION_MAJOR > 0 || CONFMAN_VERSION_MINOR >= 2
  } else if (command == "commit") {
    confman::transaction both;
    both.put(key + "/1", value).put(key + "/2", value);
    complete([&](auto done) { map.async_commit(both, done); });
#endif
  } else {
    throw std::system_error(std::make_error_code(std::errc::invalid_argument), line);
  }
  return "";
}

std::string answer(udp_map& map, const std::string& line) try {
  return "ok " + perform(map, line);
} catch (const std::system_error& failed) {
  return std::string("error failed ") + failed.what();
}

}  // namespace

int main(int argc, char** argv) try {
  std::map<std::string, std::string> named;
  for (int i = 1; i < argc; ++i) {
    const std::string word = argv[i];
    named[word.substr(0, word.find('='))] = word.substr(word.find('=') + 1);
  }
  confman::options options;
  options.self = std::stoull(named.at("id"));
  options.directory = named.at("directory");
  options.request_timeout = std::chrono::seconds(30);
  address_book members;
  std::istringstream addresses(named.at("members"));
  for (std::string address; addresses >> address;) {
    const std::uint64_t id = members.size() + 1;
    const auto port = static_cast<std::uint16_t>(std::stoul(address.substr(address.find(':') + 1)));
    members[confman::node_id(id)] = {asio::ip::address_v4::loopback(), port};
    options.members[id] = address;
  }
  asio::thread_pool pool(2);
  udp_map map(pool.get_executor(), options, members);
  map.async_run(
      [](std::error_code error) { std::cerr << "the member stopped: " << error.message() << '\n'; });
  std::cout << "ok\n" << std::flush;
  for (std::string line; std::getline(std::cin, line);) std::cout << answer(map, line) << '\n' << std::flush;
  std::_Exit(0);
} catch (const std::exception& failed) {
  std::cout << "error fatal " << failed.what() << '\n';
  return 1;
}
