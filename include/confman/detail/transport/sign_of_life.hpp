// Uses the kernel's TCP state to tell whether the peer of an idle connection is alive.
#pragma once

#include "confman/detail/transport/socket_calls.hpp"

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

#if !defined(_WIN32)
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#endif

// acknowledged(socket, since, resent): whether the peer's system has acknowledged bytes that were written
// `since` ago. `resent`: what resent_segments(socket) said then. True where the kernel tells nothing.

namespace confman::detail {

enum class sign_of_life { given, awaited, missing };

// The counters that Windows and macOS keep for a connection. Neither tells the time of an acknowledgement.
struct send_counts {
  std::uint32_t waiting = 0;  // bytes that aren't acknowledged
  std::uint32_t resent = 0;   // grows when the kernel sends again
};

// On a connection that has become busy some bytes always wait. So the question ends when the kernel would
// long have sent them again: a segment that is lost after that says nothing about the idle time.
[[nodiscard]] inline sign_of_life judge(const send_counts& now, std::chrono::milliseconds since,
                                        std::uint32_t resent) {
  if (now.waiting == 0) return sign_of_life::given;
  if (now.resent != resent) return sign_of_life::missing;
  return since < std::chrono::seconds(2) ? sign_of_life::awaited : sign_of_life::given;
}

#if defined(__linux__)

// `waiting`: bytes that aren't acknowledged, sent or not.
[[nodiscard]] inline sign_of_life judge(const tcp_info& info, int waiting, std::chrono::milliseconds since,
                                        std::uint32_t resent) {
  constexpr std::chrono::milliseconds slack{20};
  if (waiting == 0 || std::chrono::milliseconds(info.tcpi_last_ack_recv) + slack < since)
    return sign_of_life::given;
  // A machine that can't even send asks instead, in vain. Where it could send, one question without an answer
  // may be the keep-alive of the idle connection, which was on its way just then.
  const int usual = info.tcpi_unacked != 0 ? 1 : 0;
  return info.tcpi_total_retrans == resent && info.tcpi_probes <= usual ? sign_of_life::awaited
                                                                        : sign_of_life::missing;
}

[[nodiscard]] inline sign_of_life acknowledged(tcp_socket& socket, std::chrono::milliseconds since,
                                               std::uint32_t resent) {
  tcp_info info{};
  socklen_t size = sizeof info;
  int waiting = 0;
  if (::getsockopt(socket.native_handle(), IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
      ::ioctl(socket.native_handle(), TIOCOUTQ, &waiting) == 0)
    return judge(info, waiting, since, resent);
  return sign_of_life::given;
}

[[nodiscard]] inline std::uint32_t resent_segments(tcp_socket& socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(socket.native_handle(), IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return 0;
  return info.tcpi_total_retrans;
}

#else

#if defined(_WIN32)
// From Windows 10 1703 on. <mstcpip.h> has these names only for programs that need that version.
[[nodiscard]] inline send_counts counts_of(tcp_socket& socket) {
  constexpr DWORD tcp_info_code = 0xd8000027;  // SIO_TCP_INFO
  // TCP_INFO_v0, as words of 32 bits.
  constexpr std::size_t bytes_in_flight = 7;
  constexpr std::size_t timeout_episodes = 20;
  alignas(8) std::array<std::uint32_t, 22> words{};
  DWORD layout = 0;
  DWORD size = 0;
  if (::WSAIoctl(socket.native_handle(), tcp_info_code, &layout, sizeof layout, words.data(), sizeof words,
                 &size, nullptr, nullptr) != 0)
    return {};
  return {words[bytes_in_flight], words[timeout_episodes]};
}
#else
[[nodiscard]] inline send_counts counts_of(tcp_socket& socket) {
  tcp_connection_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(socket.native_handle(), IPPROTO_TCP, TCP_CONNECTION_INFO, &info, &size) != 0) return {};
  return {info.tcpi_snd_sbbytes, static_cast<std::uint32_t>(info.tcpi_txretransmitpackets)};
}
#endif

[[nodiscard]] inline sign_of_life acknowledged(tcp_socket& socket, std::chrono::milliseconds since,
                                               std::uint32_t resent) {
  return judge(counts_of(socket), since, resent);
}

[[nodiscard]] inline std::uint32_t resent_segments(tcp_socket& socket) {
  return counts_of(socket).resent;
}

#endif

}  // namespace confman::detail
