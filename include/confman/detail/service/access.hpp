// These functions authenticate a client and authorize its requests. They do no I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/client_access.hpp"
#include "confman/config.hpp"
#include "confman/detail/control/member_control.hpp"
#include "confman/detail/group/cluster_metadata.hpp"
#include "confman/detail/protocol/protocol.hpp"
#include "confman/detail/wire/sip_hash.hpp"
#include "confman/transport/security.hpp"

namespace confman::detail::service {

struct caller {
  std::string role;                     // empty: a plain client
  std::string actor;                    // for notes: "role" or "role/name"; empty: a plain client
  const client_role* rights = nullptr;  // part of the options
};

// `certificate`: null for a plain client. `access` must outlive the result. With `admits_members`, a member's
// certificate has all rights, as it has between members. Errors: not_allowed, bad_certificate.
[[nodiscard]] CONFMAN_DECL result<caller> identify(const client_access& access,
                                                   const tls_identity* certificate,
                                                   bool admits_members = false);

// Nothing if the caller may ask for this. Errors: not_allowed; key_* and bad_command, since rights can be
// judged only of keys that can exist.
[[nodiscard]] CONFMAN_DECL failure authorize(const caller& who, const protocol::request_body& asked);

// Nothing if there is a key that the caller may write. `what` it wants: "have a session". Errors:
// not_allowed.
[[nodiscard]] CONFMAN_DECL failure authorize_any_write(const caller& who, const std::string& what);

// The result refers to the caller's role, but not to `who`.
[[nodiscard]] CONFMAN_DECL control::rights rights_of(const caller& who);

// Whether the caller may know about all keys together, as their hash does.
[[nodiscard]] CONFMAN_DECL bool sees_everything(const caller& who);

// A session's id is a revision, which anybody can guess. So a client gets a proof with it: a keyed hash of id
// and role. The key is a member's incarnation, a random number that all members know and clients don't. So
// any member can check the proof, if that member belongs to the cluster or is among the `former` ones.
[[nodiscard]] CONFMAN_DECL std::uint64_t prove_session(const configuration& members, std::string_view role,
                                                       std::uint64_t id);
[[nodiscard]] CONFMAN_DECL bool is_proven(const configuration& members, std::string_view role,
                                          const protocol::session_name& session,
                                          const std::vector<former_member>& former = {});

// Returns what takes the place of the role in the proof of a session. Partitions reuse each other's ids.
[[nodiscard]] inline std::string session_owner(const std::string& role,
                                               std::optional<partition_id> partition) {
  return partition ? role + '\0' + std::to_string(*partition) : role;
}

// Returns the number that a lease's row stores. It is never 0, and reveals nothing of the secret.
[[nodiscard]] CONFMAN_DECL std::uint64_t lease_verifier(const protocol::lease_secret& secret,
                                                        std::string_view role) noexcept;

}  // namespace confman::detail::service

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/service/impl/access.ipp"
#endif
