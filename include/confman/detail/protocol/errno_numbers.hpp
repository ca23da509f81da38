// The client protocol sends system errors with Linux's numbers, because each system has its own: 11 is EAGAIN
// on Linux, and EDEADLK on macOS.
#pragma once

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <iterator>
#include <system_error>

namespace confman::detail {

struct errno_number {
  int here;
  std::int32_t on_wire;
};

// The errors of std::errc, without the deprecated ones. Where Linux has one number for two, the first counts.
inline constexpr errno_number errno_numbers[] = {
    // clang-format off
    {EPERM, 1}, {ENOENT, 2}, {ESRCH, 3}, {EINTR, 4}, {EIO, 5}, {ENXIO, 6}, {E2BIG, 7}, {ENOEXEC, 8},
    {EBADF, 9}, {ECHILD, 10}, {EAGAIN, 11}, {ENOMEM, 12}, {EACCES, 13}, {EFAULT, 14}, {EBUSY, 16},
    {EEXIST, 17}, {EXDEV, 18}, {ENODEV, 19}, {ENOTDIR, 20}, {EISDIR, 21}, {EINVAL, 22}, {ENFILE, 23},
    {EMFILE, 24}, {ENOTTY, 25}, {ETXTBSY, 26}, {EFBIG, 27}, {ENOSPC, 28}, {ESPIPE, 29}, {EROFS, 30},
    {EMLINK, 31}, {EPIPE, 32}, {EDOM, 33}, {ERANGE, 34}, {EDEADLK, 35}, {ENAMETOOLONG, 36}, {ENOLCK, 37},
    {ENOSYS, 38}, {ENOTEMPTY, 39}, {ELOOP, 40}, {ENOMSG, 42}, {EIDRM, 43}, {ENOLINK, 67}, {EPROTO, 71},
    {EBADMSG, 74}, {EOVERFLOW, 75}, {EILSEQ, 84}, {ENOTSOCK, 88}, {EDESTADDRREQ, 89}, {EMSGSIZE, 90},
    {ENOPROTOOPT, 92}, {EPROTONOSUPPORT, 93}, {EAFNOSUPPORT, 97}, {EADDRINUSE, 98}, {EADDRNOTAVAIL, 99},
    {ENETDOWN, 100}, {ENETUNREACH, 101}, {ENETRESET, 102}, {ECONNABORTED, 103}, {ECONNRESET, 104},
    {ENOBUFS, 105}, {EISCONN, 106}, {ENOTCONN, 107}, {ETIMEDOUT, 110}, {ECONNREFUSED, 111},
    {EHOSTUNREACH, 113}, {EALREADY, 114}, {EINPROGRESS, 115}, {ECANCELED, 125}, {EOWNERDEAD, 130},
    {ENOTRECOVERABLE, 131}, {EWOULDBLOCK, 11}, {ENOTSUP, 95}, {EOPNOTSUPP, 95},
    // clang-format on
};

// With the numbers of Linux, errors that std::errc lacks keep theirs, too. Elsewhere they become EIO, and
// the error's text says what they were.
inline constexpr bool errno_as_on_wire = std::all_of(std::begin(errno_numbers), std::end(errno_numbers),
                                                     [](errno_number n) { return n.here == n.on_wire; });

// A code of Windows stands for the errno that the standard library gives it.
[[nodiscard]] inline std::int32_t to_wire_errno(std::error_code code) noexcept {
  if (errno_as_on_wire) return code.value();
  const std::error_condition portable = code.default_error_condition();
  for (const errno_number n : errno_numbers)
    if (portable == std::error_condition(n.here, std::generic_category())) return n.on_wire;
  return 5;  // EIO
}

[[nodiscard]] inline std::error_code from_wire_errno(std::int32_t number) noexcept {
  if (errno_as_on_wire) return {number, std::generic_category()};
  for (const errno_number n : errno_numbers)
    if (n.on_wire == number) return {n.here, std::generic_category()};
  return std::make_error_code(std::errc::io_error);
}

}  // namespace confman::detail
