// This file assigns a severity and a kind to each failure that on_event receives, and counts events.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <system_error>

#include "confman/error.hpp"
#include "confman/event.hpp"
#include "confman/metrics.hpp"

namespace confman::detail {

// The source of a failure is needed because its code is ambiguous. For example, bad_address may mean a peer
// that cannot be dialled, or an address that the leader has corrected.
enum class event_source : std::uint8_t {
  transport,
  group,
  disk,
  application,  // It covers options, settings, locks and callbacks.
  end,          // The failure stops the member.
};

[[nodiscard]] inline event_kind kind_of(event_source source, std::error_code code) noexcept {
  if (source == event_source::end) return event_kind::life;
  if (source == event_source::application) return event_kind::host;
  if (source == event_source::disk) return event_kind::disk;
  if (code == errc::bad_certificate || code == errc::tls_mismatch || code == errc::not_allowed)
    return event_kind::security;
  if (code == errc::busy || code == errc::state_full || code == errc::value_too_large ||
      code == std::errc::not_enough_memory || code == std::errc::resource_unavailable_try_again)
    return event_kind::bound;
  if (code == errc::wrong_incarnation) return event_kind::members;
  if (source == event_source::transport) return event_kind::peer;
  if (code == errc::no_leader || code == errc::two_leaders) return event_kind::leader;
  if (code == errc::storage_failed || code == errc::log_damaged) return event_kind::disk;
  if (code == errc::snapshot_damaged) return event_kind::snapshot;
  return event_kind::members;
}

[[nodiscard]] inline event event_of(event_source source, const failure& what) {
  const std::error_code code = what.code;
  // The group reports these codes only if an operator must act.
  const bool stuck =
      source == event_source::group &&
      (code == errc::no_leader || code == errc::two_leaders || code == errc::wrong_incarnation ||
       code == errc::already_a_member || code == errc::log_damaged || code == errc::wrong_cluster);
  return {stuck || source == event_source::end ? severity::error : severity::warning, kind_of(source, code),
          code, what.what};
}

// Thread safety: any thread may call any function.
class event_counts {
 public:
  void count(const event& e) noexcept {
    const auto how = static_cast<std::size_t>(e.severity), kind = static_cast<std::size_t>(e.kind);
    if (how < severity_count && kind < event_kind_count)
      counts_[how][kind].fetch_add(1, std::memory_order_relaxed);
  }
  void add_to(metrics& m) const noexcept {
    for (std::size_t how = 0; how < severity_count; ++how)
      for (std::size_t kind = 0; kind < event_kind_count; ++kind)
        m.events[how][kind] += counts_[how][kind].load(std::memory_order_relaxed);
  }

 private:
  std::array<std::array<std::atomic<std::uint64_t>, event_kind_count>, severity_count> counts_{};
};

}  // namespace confman::detail
