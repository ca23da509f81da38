// What the transport asks of TLS, without I/O and without OpenSSL. confman/tls.hpp makes one.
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

// Whom a certificate names: confman://CLUSTER/member/ID, or confman://CLUSTER/client/ROLE[/NAME]. Each text
// has at most 128 bytes, and no control characters.
struct tls_identity {
  std::string cluster{};
  node_id member{};    // 0: a client
  std::string role{};  // of a client
  std::string name{};  // of a client, for "who changed what"; may be empty

  friend bool operator==(const tls_identity&, const tls_identity&) = default;
};

// For messages: "node 2 of cluster 'shop'", "client 'ann' with role 'admin' of cluster 'shop'".
[[nodiscard]] inline std::string to_string(const tls_identity& who) {
  const std::string of = " of cluster '" + who.cluster + "'";
  if (who.member) return detail::one_line("node " + std::to_string(who.member.value()) + of);
  return detail::one_line((who.name.empty() ? "a client" : "client '" + who.name + "'") + " with role '" +
                          who.role + "'" + of);
}

// The steps by which a running cluster changes from plain text to TLS. All members take one step before any
// takes the next. No member ever tries plain text after TLS has failed.
enum class tls_stage : std::uint8_t {
  accept,  // accepts both, and dials in plain text
  dial,    // accepts both, and dials with TLS
  only,    // refuses plain text, of members and of clients
};

// One end of one TLS connection. It takes bytes from the front of `received`, and appends what the other end
// has to get to `to_send`, after a failure too: that tells the other end why. Not thread-safe.
//
// Errors: bad_certificate (either side's; also later, when the peer's has expired or its authority was
// withdrawn); tls_mismatch (the other end speaks no TLS 1.3); bad_frame (damaged bytes). Their texts call the
// other end "it". After a failure every call fails in the same way.
class secure_channel {
 public:
  virtual ~secure_channel() = default;

  // True: the handshake is over, and the peer has a valid certificate of this cluster. False: it needs more
  // bytes. The side that dials learns that it was refused only from its first read().
  [[nodiscard]] virtual result<bool> handshake(std::string_view& received, std::string& to_send) = 0;
  // Precondition of all that follow: the handshake is over.
  [[nodiscard]] virtual const tls_identity& peer() const noexcept = 0;

  // Decrypts into `plain`, and returns how many bytes. Fewer than fit: `received` is used up, or ended().
  // With an empty `plain` it only looks whether a failure comes next.
  [[nodiscard]] virtual result<std::size_t> read(std::string_view& received, std::span<char> plain,
                                                 std::string& to_send) = 0;
  // read() has something without further bytes.
  [[nodiscard]] virtual bool pending() const noexcept = 0;
  // The other end has said that nothing follows.
  [[nodiscard]] virtual bool ended() const noexcept = 0;

  // Encrypts all of `plain`.
  [[nodiscard]] virtual failure write(std::string_view plain, std::string& to_send) = 0;
  // Says that nothing follows, unless it has said so.
  virtual void end(std::string& to_send) noexcept = 0;
};

// A certificate, its key, and the authorities that are trusted. Thread safety: any thread, at any time.
// Lifetime: each map or client that has it in its options shares it.
class security {
 public:
  enum class side : std::uint8_t {
    dials,    // the peer must be a member
    accepts,  // the peer may be a member or a client
    // As dials, for a reader: the peer may also be a relay, a client whose certificate allows it to serve.
    dials_source,
  };
  // In seconds since 1970.
  struct expiry_times {
    std::int64_t certificate = 0;
    std::int64_t authority = 0;  // the first to expire of those that vouch for the certificate
  };

  virtual ~security() = default;

  // For a new connection, with the certificate of this moment. May outlive this object. Throws
  // std::bad_alloc.
  [[nodiscard]] virtual std::unique_ptr<secure_channel> make_channel(side which) = 0;

  // Whom the own certificate names. Of a member that never changes, nor does a client's cluster.
  [[nodiscard]] virtual tls_identity self() const = 0;
  // What tls_options::stage said.
  [[nodiscard]] virtual tls_stage stage() const noexcept = 0;
  // When the certificates that are in use now end.
  [[nodiscard]] virtual expiry_times expiry() const = 0;

  // Reads the files again, on the calling thread; new connections use what they hold. Errors:
  // bad_certificate, and then nothing has changed.
  virtual failure reload() = 0;

  // Tells `observer` of renewals, of files that can't be used, and of a certificate that expires soon, until
  // the returned pointer is dropped; that waits for a call under way. The observer runs on any thread, must
  // not block, and may call nothing of this object but self(), stage() and expiry().
  [[nodiscard]] virtual std::shared_ptr<void> observe(std::function<void(const event&)> observer) = 0;
};

}  // namespace confman
