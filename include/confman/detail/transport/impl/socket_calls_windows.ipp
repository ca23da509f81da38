#pragma once

#include "confman/detail/transport/socket_calls.hpp"

#if defined(_WIN32)

#include <mstcpip.h>

#include <cstring>
#include <iterator>
#include <memory>
#include <string_view>

#include "confman/detail/platform/path.hpp"
#include "confman/detail/platform/windows.hpp"

namespace confman::detail {

[[nodiscard]] inline std::error_code socket_error(int number) noexcept {
  return {number, asio::error::get_system_category()};
}

inline bool set_socket_option(SOCKET socket, int level, int name, int value) noexcept {
  return ::setsockopt(socket, level, name, reinterpret_cast<const char*>(&value), sizeof value) == 0;
}

template <class Values>
void control_socket(SOCKET socket, DWORD code, Values values) noexcept {
  DWORD returned = 0;
  (void)::WSAIoctl(socket, code, &values, sizeof values, nullptr, 0, &returned, nullptr, nullptr);
}

// --- descriptors ---

CONFMAN_DECL native_socket new_descriptor(int family, int type, int protocol,
                                          std::error_code& error) noexcept {
  const SOCKET made =
      ::WSASocketW(family, type, protocol, nullptr, 0, WSA_FLAG_OVERLAPPED | WSA_FLAG_NO_HANDLE_INHERIT);
  error = made == INVALID_SOCKET ? socket_error(::WSAGetLastError()) : std::error_code();
  // Elsewhere ::ffff:10.0.0.1 can be called without this.
  if (!error && family == AF_INET6) set_socket_option(made, IPPROTO_IPV6, IPV6_V6ONLY, 0);
  return made;
}

CONFMAN_DECL native_socket accept_descriptor(native_socket listener, std::error_code& error) noexcept {
  const SOCKET accepted = ::accept(listener, nullptr, nullptr);
  if (accepted == INVALID_SOCKET) {
    const int why = ::WSAGetLastError();
    error = socket_error(why == WSAECONNRESET || why == WSAECONNABORTED ? WSAEWOULDBLOCK : why);
    return accepted;
  }
  error.clear();
  // It has the listener's properties, and so would signal the event of the listener's socket_watch.
  (void)::WSAEventSelect(accepted, nullptr, 0);
  (void)::SetHandleInformation(reinterpret_cast<HANDLE>(accepted), HANDLE_FLAG_INHERIT, 0);
  return accepted;
}

CONFMAN_DECL void close_descriptor(native_socket descriptor) noexcept {
  (void)::closesocket(descriptor);
}

CONFMAN_DECL asio::ip::tcp protocol_of(native_socket descriptor) noexcept {
  sockaddr_storage local{};
  int size = sizeof local;
  (void)::getsockname(descriptor, reinterpret_cast<sockaddr*>(&local), &size);  // or its next use fails, too
  return local.ss_family == AF_INET6 ? asio::ip::tcp::v6() : asio::ip::tcp::v4();
}

CONFMAN_DECL std::optional<std::uint64_t> descriptor_limit() noexcept {
  return std::nullopt;
}

CONFMAN_DECL void send_before_close(native_socket descriptor, std::string& bytes) noexcept {
  (void)::send(descriptor, bytes.data(), static_cast<int>(bytes.size()), 0);
  (void)::recv(descriptor, bytes.data(), static_cast<int>(bytes.size()), 0);
}

CONFMAN_DECL void end_for_children(native_socket) noexcept {}  // none has the socket

// --- options ---

// SO_REUSEADDR would take the port from another listener here, and let the next one take it from this.
// SO_EXCLUSIVEADDRUSE may be refused while connections of the last listener linger ("Using SO_REUSEADDR and
// SO_EXCLUSIVEADDRUSE" of Winsock's manual), and a member must be able to start again. A bind without either
// still fails where another socket listens at that address.
CONFMAN_DECL std::error_code take_address(asio::ip::tcp::acceptor& place,
                                          const asio::ip::tcp::endpoint& where) {
  std::error_code error;
  set_socket_option(place.native_handle(), SOL_SOCKET, SO_EXCLUSIVEADDRUSE, 1);
  place.bind(where, error);
  // No port needs a privilege: access is denied where a socket is in the way, or the port is reserved.
  const auto taken = [&] {
    return error == asio::error::address_in_use || error == asio::error::access_denied;
  };
  if (taken() && set_socket_option(place.native_handle(), SOL_SOCKET, SO_EXCLUSIVEADDRUSE, 0))
    place.bind(where, error);
  if (taken()) error = asio::error::address_in_use;
  return error;
}

// Unlike GetVersionEx(), this call doesn't depend on the program's manifest. 0: unknown.
[[nodiscard]] inline DWORD build_of_windows() noexcept {
  const auto ask = system_function<LONG WINAPI(OSVERSIONINFOW*)>(L"ntdll.dll", "RtlGetVersion");
  OSVERSIONINFOW version{};
  version.dwOSVersionInfoSize = sizeof version;
  return ask != nullptr && ask(&version) == 0 ? version.dwBuildNumber : 0;
}

// Windows tries again where a connection is refused, for two seconds: as long as connect_timeout, so that a
// member which isn't running would seem to be silent. Loopback loses no SYN, so it needs no second try.
CONFMAN_DECL void prepare_call(tcp_socket& socket, const asio::ip::tcp::endpoint& to) {
  constexpr UCHAR never_again = 0xfe;  // TCP_INITIAL_RTO_NO_SYN_RETRANSMISSIONS, which older headers lack
  static const bool knows_never = build_of_windows() >= 16299;  // Server 2016 repeats at least once
  // Other machines are tried once more: a refusal then takes half a second, and a lost segment is repeated.
  const UCHAR repeats = knows_never && to.address().is_loopback() ? never_again : UCHAR{1};
  control_socket(socket.native_handle(), SIO_TCP_INITIAL_RTO,
                 TCP_INITIAL_RTO_PARAMETERS{TCP_INITIAL_RTO_UNSPECIFIED_RTT, repeats});
}

// SO_SNDBUF stays unset: then Windows fits the send queue to what the way can hold.
CONFMAN_DECL void tune_socket(tcp_socket& socket, std::chrono::milliseconds dead_peer_timeout) {
  constexpr int resend_seconds = 5;   // TCP_MAXRT, which mingw-w64's headers lack
  constexpr int question_count = 16;  // TCP_KEEPCNT; before Windows 10 1703 it asks ten times
  const SOCKET handle = socket.native_handle();
  set_socket_option(handle, IPPROTO_TCP, TCP_NODELAY, 1);
  const ULONG pause = static_cast<ULONG>(whole_seconds(dead_peer_timeout / questions_for_life)) * 1000;
  control_socket(handle, SIO_KEEPALIVE_VALS, tcp_keepalive{1, pause, pause});
  set_socket_option(handle, IPPROTO_TCP, question_count, questions_for_life);
  set_socket_option(handle, IPPROTO_TCP, resend_seconds, whole_seconds(dead_peer_timeout));
}

// --- names and errors ---

// Asio starts Winsock while static objects live, and a look-up may outlast them.
class winsock_in_use {
 public:
  winsock_in_use() noexcept {
    WSADATA ignored;
    error_ = ::WSAStartup(MAKEWORD(2, 2), &ignored);
  }
  winsock_in_use(const winsock_in_use&) = delete;
  winsock_in_use& operator=(const winsock_in_use&) = delete;
  ~winsock_in_use() {
    if (error_ == 0) (void)::WSACleanup();
  }
  [[nodiscard]] int error() const noexcept { return error_; }

 private:
  int error_;
};

CONFMAN_DECL result<host_addresses> ask_system_for(const std::string& host) {
  // For an empty name Windows gives this machine's addresses.
  const std::optional<std::wstring> name = to_utf16(host);
  if (!name || name->empty()) return failure(errc::bad_address, "it is empty, or not UTF-8");
  const winsock_in_use winsock;
  ADDRINFOW wanted{};
  wanted.ai_family = AF_UNSPEC;
  wanted.ai_socktype = SOCK_STREAM;
  ADDRINFOW* list = nullptr;
  const int error =
      winsock.error() != 0 ? winsock.error() : ::GetAddrInfoW(name->c_str(), nullptr, &wanted, &list);
  if (error == WSATRY_AGAIN)
    return failure(std::make_error_code(std::errc::resource_unavailable_try_again),
                   socket_error_text(socket_error(error)));
  if (error != 0) return failure(errc::bad_address, socket_error_text(socket_error(error)));
  const std::unique_ptr<ADDRINFOW, decltype(&::FreeAddrInfoW)> owned(list, ::FreeAddrInfoW);
  host_addresses found;
  for (const ADDRINFOW* one = list; one; one = one->ai_next) {
    asio::ip::tcp::endpoint endpoint;
    if (one->ai_addrlen > endpoint.capacity()) continue;
    std::memcpy(endpoint.data(), one->ai_addr, one->ai_addrlen);
    found.push_back(endpoint.address());
  }
  return found;
}

// The guides quote these words. An operation that ends at a completion port has the ERROR_ form of a number.
[[nodiscard]] inline const char* usual_words(int error) noexcept {
  switch (error) {
    case WSAECONNREFUSED:
    case ERROR_CONNECTION_REFUSED:
      return "Connection refused";
    case WSAECONNRESET:
    case ERROR_NETNAME_DELETED:
      return "Connection reset by peer";
    case WSAECONNABORTED:
    case ERROR_CONNECTION_ABORTED:
      return "Software caused connection abort";
    case WSAETIMEDOUT:
    case ERROR_SEM_TIMEOUT:
      return "Connection timed out";
    case WSAEHOSTUNREACH:
    case ERROR_HOST_UNREACHABLE:
      return "No route to host";
    case WSAENETUNREACH:
    case ERROR_NETWORK_UNREACHABLE:
      return "Network is unreachable";
    case WSAHOST_NOT_FOUND:
      return "Name or service not known";
    case WSATRY_AGAIN:
      return "Temporary failure in name resolution";
    default:
      return nullptr;
  }
}

// Asio's text is in the machine's code page, and these texts go to clients and into JSON.
CONFMAN_DECL std::string socket_error_text(std::error_code error) {
  if (error.category() != asio::error::get_system_category() && error.category() != std::system_category())
    return error.message();
  if (const char* const words = usual_words(error.value())) return words;
  wchar_t buffer[512];
  const DWORD size = ::FormatMessageW(
      FORMAT_MESSAGE_FROM_SYSTEM | FORMAT_MESSAGE_IGNORE_INSERTS | FORMAT_MESSAGE_MAX_WIDTH_MASK, nullptr,
      static_cast<DWORD>(error.value()), 0, buffer, static_cast<DWORD>(std::size(buffer)), nullptr);
  const std::wstring_view text(buffer, size);
  return "Windows error " + std::to_string(error.value()) + (size == 0 ? "" : ", ") +
         from_utf16(text.substr(0, text.find_last_not_of(L". \r\n") + 1));
}

CONFMAN_DECL bool out_of_sockets(std::error_code error) noexcept {
  return error == socket_error(WSAEMFILE) || error == socket_error(WSAENOBUFS);
}

CONFMAN_DECL bool foreign_address(std::error_code error) noexcept {
  return error == socket_error(WSAEADDRNOTAVAIL);
}

}  // namespace confman::detail

#endif
