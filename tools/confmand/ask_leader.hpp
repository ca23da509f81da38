// Fetches the followers' lag from the leader: only that knows it, and a page may ask its own server alone.
#pragma once

#include "confman/config.hpp"  // before Asio, as in config_map.hpp

#include <asio/io_context.hpp>
#include <functional>
#include <memory>
#include <string>

#include "confman/error.hpp"

namespace confmand {

// Belongs to the io_context's thread.
class leader_asker {
 public:
  using handler = std::function<void(const confman::result<std::string>& json)>;

  explicit leader_asker(asio::io_context& io) : io_(io) {}

  // Calls `done` within a second. Callers that come while a question is under way share its answer.
  void ask(const std::string& address, handler done);

 private:
  class question;

  asio::io_context& io_;
  std::weak_ptr<question> under_way_;
};

}  // namespace confmand
