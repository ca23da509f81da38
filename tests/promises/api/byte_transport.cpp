// This program is written against 0.1.0, where config_map.hpp alone is enough for a map with custom policies.
// Its transport calls the codec with the default arguments. It delivers the heartbeat of an old leader, and
// the map must answer with the only bytes that this leader accepts.
#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <confman/config_map.hpp>
#include <mutex>
#include <string>
#include <variant>

#include "job.hpp"

struct old_leader {
  bool has_clock = false;  // The heartbeats of 0.2.0 and their answers end with eight bytes more.
  std::mutex mutex;
  std::string answer;
};

class byte_transport {
 public:
  byte_transport(old_leader& leader, confman::node_id /*self*/, asio::any_io_executor executor)
      : leader_(leader), executor_(std::move(executor)) {}
  void start(confman::transport_handlers handlers) { *handlers_ = std::move(handlers); }
  void stop() { *open_ = false; }
  void send(confman::message&& m) {
    if (std::holds_alternative<confman::heartbeat_response>(m.body)) {
      const std::lock_guard lock(leader_.mutex);
      leader_.answer = bytes_of(m);
    } else if (m.to == confman::node_id(2)) {
      asio::post(executor_, [handlers = handlers_, open = open_, bytes = heartbeat_for(m)] {
        if (!*open) return;
        auto decoded = confman::decode_message(std::string_view(bytes));
        job::expect(static_cast<bool>(decoded), "the heartbeat of an old leader is rejected");
        handlers->on_message(std::move(*decoded));
        if (*open) handlers->on_batch_end();
      });
    }
  }

 private:
  static std::string bytes_of(const confman::message& m) {
    confman::gather_buffer out;
    confman::encode_message(m, out);
    return out.str();
  }
  [[nodiscard]] std::string heartbeat_for(const confman::message& m) const {
    const std::string bytes = bytes_of({m.cluster, m.group, m.to, m.from, confman::incarnation_id(5),
                                        confman::term_t(1), confman::heartbeat{confman::log_index(0), 9}});
    return leader_.has_clock ? bytes + std::string(8, '\0') : bytes;
  }

  old_leader& leader_;
  asio::any_io_executor executor_;
  std::shared_ptr<confman::transport_handlers> handlers_ = std::make_shared<confman::transport_handlers>();
  std::shared_ptr<bool> open_ = std::make_shared<bool>(true);
};

static void answer(bool has_clock) {
  constexpr std::size_t envelope = 49;
  asio::io_context io;
  old_leader leader;
  leader.has_clock = has_clock;
  confman::options o;
  o.self = 1;
  o.members = {{1, "127.0.0.1:1"}, {2, "127.0.0.1:2"}};
  o.directory = "nowhere";
  confman::basic_config_map<byte_transport, confman::memory_storage> map(io.get_executor(), o, leader);
  map.async_run([](std::error_code) {});
  std::string bytes;
  job::wait_for("the answer to a heartbeat", [&] {
    io.poll();
    const std::lock_guard lock(leader.mutex);
    bytes = leader.answer;
    return !bytes.empty();
  });
  job::expect(bytes.size() == envelope + (has_clock ? 16 : 8),
              "the answer has a format that the leader rejects");
  job::expect(bytes.substr(envelope, 8) == std::string("\x09\0\0\0\0\0\0\0", 8),
              "the answer has another round");
}

int main() {
  job::within(120);
  answer(false);
#if CONFMAN_VERSION_MAJOR > 0 || CONFMAN_VERSION_MINOR >= 2
  answer(true);
#endif
}
