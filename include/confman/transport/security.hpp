// The transport uses TLS through this interface, which is free of I/O and OpenSSL. load_tls() implements it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "confman/api/core/ids.hpp"
#include "confman/error.hpp"
#include "confman/event.hpp"

namespace confman {

// A certificate names its owner as confman://CLUSTER/member/ID, confman://CLUSTER/member/HOST or
// confman://CLUSTER/client/ROLE[/NAME]. Each string has at most 128 bytes and no control characters.
// Lifetime: It is a plain value. Threads: Any number may read it.
struct tls_identity {
  std::string cluster{};      // It is "*" if a secret has issued the certificate, which suits any name.
  node_id member{};           // A member has this id, unless one of the last two fields is set.
  std::string role{};         // A client has this role.
  std::string name{};         // Audit metadata records a client under this name, which may be empty.
  std::string host{};         // The certificate serves the member at this host, whatever its id is.
  bool holds_secret = false;  // The owner has the cluster's secret, and so may be any member or client.

  // Returns whether the owner may run a member.
  [[nodiscard]] bool may_be_member() const noexcept { return member || !host.empty() || holds_secret; }
  // Returns whether the certificate serves the cluster with this name. An empty name matches every cluster.
  [[nodiscard]] bool suits(std::string_view cluster_name) const noexcept {
    return cluster == "*" || cluster_name.empty() || cluster == cluster_name;
  }

  friend bool operator==(const tls_identity&, const tls_identity&) = default;
};

// Formats an identity as "node 2 of cluster 'shop'" or "client 'ann' with role 'admin' of cluster 'shop'".
[[nodiscard]] inline std::string to_string(const tls_identity& who) {
  if (who.holds_secret) return "a holder of the secret";
  const std::string of = who.cluster == "*" ? "" : " of cluster '" + who.cluster + "'";
  if (!who.host.empty()) return detail::one_line("the member at '" + who.host + "'" + of);
  if (who.member) return detail::one_line("node " + std::to_string(who.member.value()) + of);
  return detail::one_line((who.name.empty() ? "a client" : "client '" + who.name + "'") + " with role '" +
                          who.role + "'" + of);
}

// A running cluster migrates from plain text to TLS in these stages. All members must reach one stage before
// any enters the next. A member never falls back to plain text after TLS has failed.
enum class tls_stage : std::uint8_t {
  accept,  // The member accepts plain text and TLS, and dials in plain text.
  dial,    // The member accepts plain text and TLS, and dials with TLS.
  only,    // The member refuses plain text from members and clients.
};

// A secure_channel is one end of a TLS connection. Each call consumes bytes from the front of `received` and
// appends output to `to_send`. Send that output even after a failure, because it tells the peer why. Threads:
// one at a time. Lifetime: it may outlive the `security` object that created it.
//
// Errors: bad_certificate (for either side, and also later if the peer's certificate expires or its CA is
// withdrawn); tls_mismatch (the peer does not speak TLS 1.3); bad_frame (damaged bytes). The messages call
// the peer "it". After a failure, every call fails in the same way.
class secure_channel {
 public:
  virtual ~secure_channel() = default;

  // Returns true once the handshake is complete and the peer has a valid certificate of this cluster, or
  // false if it needs more bytes. The dialing side learns of a refusal only from its first read().
  [[nodiscard]] virtual result<bool> handshake(std::string_view& received, std::string& to_send) = 0;
  // Returns the peer's identity. This function and all following ones require a complete handshake.
  [[nodiscard]] virtual const tls_identity& peer() const noexcept = 0;

  // Decrypts into `plain` and returns the byte count. A short count means that `received` is used up or
  // ended() is true. With an empty `plain`, it only checks whether a failure comes next.
  [[nodiscard]] virtual result<std::size_t> read(std::string_view& received, std::span<char> plain,
                                                 std::string& to_send) = 0;
  // Returns whether read() has data without further input.
  [[nodiscard]] virtual bool pending() const noexcept = 0;
  // Returns whether the peer has announced the end of its data.
  [[nodiscard]] virtual bool ended() const noexcept = 0;

  // Encrypts all of `plain`.
  [[nodiscard]] virtual failure write(std::string_view plain, std::string& to_send) = 0;
  // Announces the end of this side's data, unless it has already done so.
  virtual void end(std::string& to_send) noexcept = 0;

  // The next two functions are internal.

  // Returns whether this side has loaded another certificate than the one that this channel presented.
  [[nodiscard]] virtual bool certificate_replaced() const { return false; }
  // Returns whether a certificate of the handshake has another CA than this side's current certificate.
  [[nodiscard]] virtual bool uses_other_authority() const { return false; }
};

// A security object holds a certificate, its key and the trusted CAs. Thread safety: any thread may call any
// function at any time. Lifetime: each map or client that has it in its options shares ownership.
class security {
 public:
  enum class side : std::uint8_t {
    dials,    // The peer must be a member.
    accepts,  // The peer may be a member or a client.
    // A reader dials. The peer may also be a relay: a client whose certificate allows it to serve.
    dials_source,
  };
  // The expiry times are in seconds since 1970. They are 0 with a secret, which does not expire.
  struct expiry_times {
    std::int64_t certificate = 0;
    std::int64_t authority = 0;  // The first CA in the certificate's chain to expire does so at this time.
  };

  virtual ~security() = default;

  // Creates a channel with the current certificate. It may outlive this object. A reader or client dials in
  // plain text if the result is null. Throws std::bad_alloc.
  [[nodiscard]] virtual std::unique_ptr<secure_channel> make_channel(side which) = 0;

  // Returns the identity in this side's certificate. A member's identity never changes. A client's cluster
  // changes if the client loads a certificate for a restored cluster.
  [[nodiscard]] virtual tls_identity self() const = 0;
  // Returns tls_options::stage.
  [[nodiscard]] virtual tls_stage stage() const noexcept = 0;
  // Returns when the certificates that are now in use expire.
  [[nodiscard]] virtual expiry_times expiry() const = 0;

  // The next three functions are internal: `confman check` uses them.

  // These return when this side's current certificate, and the CA that expiry() refers to, became valid. The
  // result is in seconds since 1970, or 0 if it is unknown.
  [[nodiscard]] virtual std::int64_t valid_from() const { return 0; }
  [[nodiscard]] virtual std::int64_t authority_valid_from() const { return 0; }
  // Returns a number that identifies the trusted CA of this side's current certificate, or 0 if it is
  // unknown.
  [[nodiscard]] virtual std::uint64_t authority_id() const { return 0; }

  // Rereads the files on the calling thread, for new connections. Errors: bad_certificate (nothing changes).
  virtual failure reload() = 0;

  // Reports renewals, unusable files and an approaching expiry to `observer`, until the returned pointer is
  // destroyed. Its destruction waits for a running call. The observer runs on any thread, must not block, and
  // may call only self(), stage() and expiry() on this object.
  [[nodiscard]] virtual std::shared_ptr<void> observe(std::function<void(const event&)> observer) = 0;
};

}  // namespace confman
