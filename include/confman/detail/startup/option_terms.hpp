// The library's messages name the fields of its options. An operator knows flags and variables instead.
#pragma once

#include <cctype>
#include <span>
#include <string>
#include <string_view>

namespace confman::detail::startup {

// confmand takes flags such as --id. A host program takes --confman-id, and its messages name CONFMAN_ID.
enum class program_kind { host, confmand };

// Returns the variable for an option's name: "CONFMAN_TLS_CA" for "tls-ca".
[[nodiscard]] inline std::string variable_of(std::string_view name) {
  std::string variable = "CONFMAN_";
  for (const char c : name)
    variable += c == '-' ? '_' : c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  return variable;
}

// Returns how messages call an option.
[[nodiscard]] inline std::string spelled(std::string_view name, program_kind program) {
  return program == program_kind::host ? variable_of(name) : "--" + std::string(name);
}

struct term {
  std::string_view theirs, ours;
};

// It maps fields to the names of options. The first that fits counts.
inline constexpr term option_terms[] = {
    {"options.self", "id"},
    {"options.members", "members"},
    {"options.directory", "directory"},
    {"options.cluster", "cluster"},
    {"options.listen", "listen"},
    {"options.priorities", "priority"},
    {"options.auto_join", "auto-join"},
    {"options.join", "join"},
    {"options.join_as_learner", "learner"},
    {"options.first_election_by_majority", "first-election-by-majority"},
    {"options.snapshot_log_entries", "snapshot-entries"},
    {"options.snapshot_log_bytes", "snapshot-bytes"},
    {"options.log_tail_entries", "tail-entries"},
    {"options.snapshot_on_stop", "snapshot-on-stop"},
    {"options.compress_snapshots", "compress-snapshots"},
    {"options.election_timeout", "election-ms"},
    {"election_timeout", "election-ms"},
    {"options.request_timeout", "request-timeout-ms"},
    {"options.max_value_bytes", "max-value-bytes"},
    {"options.max_state_bytes", "max-state-bytes"},
    {"options.history_bytes", "history-bytes"},
    {"options.tls", "tls-certificate"},
    {"options.clients.max_connections", "max-clients"},
    {"options.clients.time_percent", "time-percent"},
    {"options.clients.busy_time_percent", "busy-time-percent"},
    {"options.clients.plain->read", "plain-clients"},
    {"options.clients.plain->write", "plain-clients"},
    {"options.clients.plain->administer", "plain-clients"},
    {"options.clients.plain", "plain-clients"},
    {"options.clients.roles", "role"},
    {"options.process.labels", "labels"},
    {"reader_options.addresses", "address"},
    {"reader_options.cluster", "cluster"},
    {"reader_options.prefix", "prefix"},
    {"reader_options.directory", "directory"},
    {"reader_options.listen", "relay"},
    {"reader_options.advertise", "advertise"},
    {"reader_options.tls", "cert"},
    {"reader_options.history_bytes", "history-bytes"},
    {"reader_options.process.labels", "labels"},
    {"client_options.addresses", "address"},
    {"client_options.cluster", "cluster"},
    {"client_options.tls", "cert"},
};

[[nodiscard]] inline bool is_of_name(char c) {
  return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_';
}

[[nodiscard]] inline const term* term_at_front(std::string_view text, std::span<const term> terms) {
  for (const term& t : terms) {
    if (!text.starts_with(t.theirs)) continue;
    const std::string_view rest = text.substr(t.theirs.size());
    if (rest.empty() || !is_of_name(t.theirs.back()) || !is_of_name(rest.front())) return &t;
  }
  return nullptr;
}

// Translates `["billing"].write`, which follows the option of the roles.
inline void name_role(std::string_view& text, std::string& out) {
  const std::size_t end = text.find("\"].");
  if (!text.starts_with("[\"") || end == std::string_view::npos) return;
  out += " " + std::string(text.substr(2, end - 2)) + "=...";
  text.remove_prefix(end + 3);
  while (!text.empty() && is_of_name(text.front())) text.remove_prefix(1);
}

// Replaces the fields in a message by their options, and the phrases in `more` as they are given. Text in
// single quotes stays.
[[nodiscard]] inline std::string reworded(std::string_view text, program_kind program,
                                          std::span<const term> more = {}) {
  std::string out;
  while (!text.empty()) {
    const bool begins_word = out.empty() || out.back() == ' ' || out.back() == '(' || out.back() == '=';
    const term* const phrase = begins_word ? term_at_front(text, more) : nullptr;
    const term* const found = phrase || !begins_word ? phrase : term_at_front(text, option_terms);
    if (found) {
      out += phrase ? std::string(found->ours) : spelled(found->ours, program);
      text.remove_prefix(found->theirs.size());
      name_role(text, out);
      continue;
    }
    const std::size_t end = begins_word && text.front() == '\'' ? text.find('\'', 1) : std::string_view::npos;
    const std::size_t kept = end == std::string_view::npos ? 1 : end + 1;
    out += text.substr(0, kept);
    text.remove_prefix(kept);
  }
  return out;
}

}  // namespace confman::detail::startup
