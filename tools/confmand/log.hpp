// confmand's log on stderr: a line for each event, of the map or of its own.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "confman/event.hpp"

namespace confmand {

// Has '?' for what would begin a line, steer a terminal or turn the direction of writing, and for bytes that
// aren't UTF-8.
[[nodiscard]] std::string printable(std::string_view text);

class logger {
 public:
  logger(std::uint64_t node, confman::severity least);

  // As options.on_log. Any thread.
  void operator()(const confman::event& e) const { (*this)(e.severity, e.kind, e.what); }
  void operator()(confman::severity how, confman::event_kind kind, const std::string& what) const;

 private:
  std::uint64_t node_;
  confman::severity least_;
  bool to_journal_;
};

}  // namespace confmand
