// These functions read and write histories as JSON lines (docs/format/history.md). They need RapidJSON.
// Without it, the confman::check library omits them, and this header does not compile in header-only mode.
#pragma once

#include <iosfwd>
#include <string>
#include <string_view>

#include "confman/check/operation.hpp"
#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman::check {

// Parses one line, given without its newline, and ignores unknown JSON members. Fails with
// std::errc::bad_message and a message that explains how to correct the line.
[[nodiscard]] CONFMAN_DECL result<operation> read_operation(std::string_view line);

// Parses every line of `in` that is not blank. Lines are numbered from `first_line` + 1, in operation::line
// and in error messages. Fails with std::errc::bad_message for an invalid line, or std::errc::io_error.
[[nodiscard]] CONFMAN_DECL result<history> read_history(std::istream& in, std::size_t first_line = 0);

// Returns `op` as one line without a newline. read_operation() restores every field except `line`.
[[nodiscard]] CONFMAN_DECL std::string write_operation(const operation& op);

}  // namespace confman::check

#if !defined(CONFMAN_COMPILED)
#include "confman/check/detail/impl/history_file.ipp"
#endif
