// confmand's log on stderr: a line for each event, of the map or of its own.
#pragma once

#include <cstdint>
#include <string>

#include "confman/event.hpp"

namespace demo {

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

}  // namespace demo
