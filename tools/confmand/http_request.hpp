// What a request asks for, taken apart and checked. Everything here throws a `problem` when it can't be
// understood.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/core/configuration.hpp"
#include "confman/api/core/ids.hpp"
#include "confman/api/core/joint_change.hpp"
#include "confman/api/node/client_session.hpp"
#include "http_message.hpp"

namespace confmand {

enum class resource {
  key,
  keys,
  watch,
  status,
  members,
  member,
  promote,
  demote,
  leader,
  snapshot,
  backup,
  sessions,
  session,
  tree,
  history,
  diff,
  rollback,
  settings,
  fleet,
  rollouts,
  rollout,
  abort_rollout,
  promote_rollout,
  continue_rollout,
  lag,
  metrics,
  healthz,
  readyz,
  none
};

struct route {
  resource what = resource::none;
  std::string key;       // of key and history; "/v1/kv/a/b" names the key "/a/b"
  std::uint64_t id = 0;  // of a member, session or rollout: "/v1/members/4", "/v1/sessions/17"
};

[[nodiscard]] route find_route(std::string_view target);

// Refuses a misspelt parameter instead of ignoring it.
void allow_parameters(const request& req, std::initializer_list<std::string_view> names);

// An absent parameter gives nothing.
[[nodiscard]] std::optional<std::string> parameter(const request& req, const char* name);
[[nodiscard]] std::optional<std::uint64_t> number_parameter(const request& req, const char* name);
[[nodiscard]] bool flag_parameter(const request& req, const char* name);

// Of a page of a list: 1 to 10000.
[[nodiscard]] std::size_t limit_parameter(const request& req, std::size_t usual);
// ?prefix=, with which a key can begin; "/" without one.
[[nodiscard]] std::string prefix_parameter(const request& req);
// The same where it must name a directory, and so end in '/'.
[[nodiscard]] std::string directory_parameter(const request& req);
// Throws if there can be no such key.
void check_key(std::string_view key);

// The actor and the comment that a request gives for its change: ?actor=&comment=
struct note {
  std::string actor, comment;
};
[[nodiscard]] std::optional<note> wanted_note(const request& req);

// These parameters say how a write is validated.
struct check_wishes {
  bool force = false;       // It skips all checks.
  bool now = false;         // It may change a staged setting.
  bool dry_run = false;     // It is checked, but not made.
  bool skip_trial = false;  // No running process checks it.
};
[[nodiscard]] check_wishes wanted_checks(const request& req);

// Throws if a browser calls this server by a name that is not its own. `names` are its own, in lower case,
// besides numeric addresses and localhost.
void check_name(const request& req, const std::vector<std::string>& names);
// Throws if a browser sends this for a page of another origin.
void check_origin(const request& req);

// "12:3456"
[[nodiscard]] std::string to_string(confman::version v);

// Returns 16 hexadecimal digits, as the command line prints them.
[[nodiscard]] std::string timeline_text(confman::timeline_id id);
// Parses ?timeline=, and returns 0 if it is absent.
[[nodiscard]] confman::timeline_id timeline_parameter(const request& req);

struct freshness {
  bool linearizable = false;
  std::optional<confman::version> at_least;
};
// ?consistency=local|linearizable and ?at_least=TERM:INDEX
[[nodiscard]] freshness wanted_freshness(const request& req);

// Idempotency-Key: SESSION-SEQUENCE[-ACKNOWLEDGED]; nothing without the header.
[[nodiscard]] std::optional<confman::once> wanted_once(const request& req);

// ?add=4,host:port, learner=, remove=4, promote=4, demote=2, address=4,host:port, priority=4,2; each as often
// as wanted. `now`: what a change of address or priority leaves as it is.
[[nodiscard]] std::vector<confman::member_change> wanted_changes(const request& req,
                                                                 const confman::configuration& now);

// The name of a file, and nothing that could lead out of its directory.
[[nodiscard]] std::string file_name_parameter(const request& req, const char* name);

// The revision of the last event that a reconnecting client has seen.
[[nodiscard]] std::optional<std::uint64_t> last_event_id(const request& req);

}  // namespace confmand
