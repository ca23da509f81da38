#pragma once

#include <fmt/format.h>

#include "confman/check/operation.hpp"

namespace confman::check {

CONFMAN_DECL const char* name_of(operation_kind kind) noexcept {
  switch (kind) {
    case operation_kind::put:
      return "put";
    case operation_kind::erase:
      return "erase";
    case operation_kind::cas:
      return "cas";
    case operation_kind::get:
      return "get";
    case operation_kind::list:
      return "list";
    case operation_kind::watch:
      return "watch";
    case operation_kind::transaction:
      return "transaction";
  }
  return "?";
}

namespace detail {

// Abbreviates a long value, but keeps enough to tell values apart.
inline std::string shown(const std::string& value) {
  return value.size() <= 40 ? '"' + value + '"'
                            : fmt::format("\"{}...\" ({} bytes)", value.substr(0, 40), value.size());
}

inline std::string shown(const transaction_branch& branch) {
  std::string text;
  for (const expectation& e : branch.expected) {
    text += (text.empty() ? "if " : " and ") + e.key;
    text += e.what == expectation::kind::revision ? fmt::format(" at revision {}", e.revision)
            : e.what == expectation::kind::value  ? " = " + shown(e.value)
                                                  : " is there";
  }
  if (!text.empty()) text += ": ";
  for (const edit& e : branch.edits) {
    if (&e != branch.edits.data()) text += ", ";
    text += e.what == edit::kind::put     ? e.key + " = " + shown(e.value)
            : e.what == edit::kind::erase ? "erase " + e.key
                                          : "erase all below " + e.key;
  }
  return text;
}

inline std::string asked(const operation& op) {
  switch (op.kind) {
    case operation_kind::transaction: {
      std::string text;
      for (const transaction_branch& branch : op.branches)
        text += (text.empty() ? "{" : " or {") + shown(branch) + '}';
      return text;
    }
    case operation_kind::put:
      return " = " + shown(op.value);
    case operation_kind::cas:
      return fmt::format(" = {} if at revision {}", shown(op.value), op.expect);
    case operation_kind::watch:
      return fmt::format(" after {}", op.after);
    case operation_kind::get:
    case operation_kind::list:
      if (op.mode == read_mode::at_least) return fmt::format(" at least {}", op.at_least);
      return op.mode == read_mode::local ? " local" : "";
    case operation_kind::erase:
      break;
  }
  return {};
}

inline std::string answered(const operation& op) {
  if (op.end == outcome::refused) return "refused";
  if (op.end == outcome::unknown) return "outcome unknown";
  const std::string at = fmt::format(" at {}:{}", op.version.term, op.version.index);
  switch (op.kind) {
    case operation_kind::transaction: {
      const std::string why = op.unmet == 0 ? "" : fmt::format(", expectation {} didn't hold", op.unmet);
      return (op.failed ? "failed" + at : fmt::format("revision {}, branch {}", op.revision, op.applied)) +
             why;
    }
    case operation_kind::cas:
      if (op.failed) return fmt::format("failed, current revision {}{}", op.revision, at);
      [[fallthrough]];
    case operation_kind::put:
    case operation_kind::erase:
      return fmt::format("revision {}, previous {}", op.revision, op.previous_revision);
    case operation_kind::get:
      if (op.revision == 0) return "no key" + at;
      return fmt::format("revision {}, {}{}", op.revision, shown(op.found), at);
    case operation_kind::list:
      return fmt::format("{} entries{}", op.entries.size(), at);
    case operation_kind::watch:
      return fmt::format("{} events, until {}{}", op.events.size(), op.until,
                         op.compacted ? ", compacted" : "");
  }
  return {};
}

}  // namespace detail

CONFMAN_DECL std::string describe(const operation& op) {
  const std::string session =
      op.session == 0 ? std::string{} : fmt::format(" (session {}, sequence {})", op.session, op.sequence);
  const std::string end = op.returned == never ? std::string{"..."} : fmt::format("{}", op.returned);
  return fmt::format("line {}: client {}{} [{}, {}] {} {}{} -> {}", op.line, op.client, session, op.called,
                     end, name_of(op.kind), op.key, detail::asked(op), detail::answered(op));
}

}  // namespace confman::check
