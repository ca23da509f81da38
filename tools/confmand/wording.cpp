#include "wording.hpp"

#include "confman/detail/startup/option_terms.hpp"

namespace confmand {

namespace {

// The library knows the options that confmand shares with other programs. The first that fits counts.
constexpr confman::detail::startup::term terms[] = {
    {"restore_options.replaces", "--replaces"},
    {"restore_options.keep_revisions", "--keep-revisions"},
    {"restore_options.revisions_above", "--revisions-above"},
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

}  // namespace

std::string in_terms_of_flags(std::string_view text) {
  return reworded(text, confman::detail::startup::program_kind::confmand, terms);
}

}  // namespace confmand
