#include "wording.hpp"

#include <cctype>

namespace demo {

namespace {

struct term {
  std::string_view theirs, ours;
};

// The first that fits counts.
constexpr term terms[] = {
    {"restore_options.replaces", "--replaces"},
    {"restore_options.keep_revisions", "--keep-revisions"},
    {"restore_options.above", "--revisions-above"},
    {"options.self", "--id"},
    {"options.members", "--members"},
    {"options.directory", "--directory"},
    {"options.cluster", "--cluster"},
    {"options.listen", "--listen"},
    {"options.priorities", "--priority"},
    {"options.join", "--join"},
    {"options.join_as_learner", "--learner"},
    {"options.first_election_by_majority", "--first-election-by-majority"},
    {"options.snapshot_log_entries", "--snapshot-entries"},
    {"options.snapshot_log_bytes", "--snapshot-bytes"},
    {"options.log_tail_entries", "--tail-entries"},
    {"options.snapshot_on_stop", "--snapshot-on-stop"},
    {"options.compress_snapshots", "--compress-snapshots"},
    {"options.election_timeout", "--election-ms"},
    {"election_timeout", "--election-ms"},
    {"options.request_timeout", "--request-timeout-ms"},
    {"options.max_value_bytes", "--max-value-bytes"},
    {"options.max_state_bytes", "--max-state-bytes"},
    {"options.history_bytes", "--history-bytes"},
    {"options.tls", "--tls-certificate"},
    {"options.clients.max_connections", "--max-clients"},
    {"options.clients.plain->read", "--plain-clients"},
    {"options.clients.plain->write", "--plain-clients"},
    {"options.clients.plain->administer", "--plain-clients"},
    {"options.clients.plain", "--plain-clients"},
    {"options.clients.roles", "--role"},
    {"set options.clients.enabled", "leave --no-clients out"},
    {"lost_writes::i_know_that_acknowledged_writes_may_be_lost",
     "the flag --acknowledged-writes-may-be-lost"},
    {"recover_lost_majority() (confman/restore.hpp)", "--recover-from"},
    {"recover_lost_majority()", "--recover-from"},
    {"members()", "GET /v1/members"},
    {"status()", "GET /v1/status"},
    {"diff()", "GET /v1/diff"},
    {"last_failure()", "the log"},
    {"use --now instead of --stages", "write the key without a rollout (now=1)"},
    {"checks with --force", "checks with force=1"},
    {"note(", "actor or comment ("},
    {"revert(", "roll back ("},
};

bool is_of_name(char c) {
  return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_';
}

const term* term_at_front(std::string_view text) {
  for (const term& t : terms) {
    if (!text.starts_with(t.theirs)) continue;
    const std::string_view rest = text.substr(t.theirs.size());
    if (rest.empty() || !is_of_name(t.theirs.back()) || !is_of_name(rest.front())) return &t;
  }
  return nullptr;
}

// Of `["billing"].write`, which follows the option of the roles.
void name_role(std::string_view& text, std::string& out) {
  const std::size_t end = text.find("\"].");
  if (!text.starts_with("[\"") || end == std::string_view::npos) return;
  out += " " + std::string(text.substr(2, end - 2)) + "=...";
  text.remove_prefix(end + 3);
  while (!text.empty() && is_of_name(text.front())) text.remove_prefix(1);
}

}  // namespace

std::string in_terms_of_flags(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const bool begins_word = out.empty() || out.back() == ' ' || out.back() == '(' || out.back() == '=';
    std::size_t kept = 1;
    if (begins_word && text.front() == '\'') {
      const std::size_t end = text.find('\'', 1);
      if (end != std::string_view::npos) kept = end + 1;
    } else if (const term* const found = begins_word ? term_at_front(text) : nullptr) {
      out += found->ours;
      text.remove_prefix(found->theirs.size());
      name_role(text, out);
      continue;
    }
    out += text.substr(0, kept);
    text.remove_prefix(kept);
  }
  return out;
}

}  // namespace demo
