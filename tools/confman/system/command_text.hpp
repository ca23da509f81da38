// Windows gives a program one line of text, not words. No I/O, and the same on every system.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace confman::cli {

// The line that the C library of a program splits into these words again. The first is the program.
[[nodiscard]] std::string program_line(const std::vector<std::string>& words);

// The line for cmd.exe that runs a batch file, the first word, with the others. Nothing: a word has a
// character that no quotes keep cmd.exe from acting on, which are ", % and line ends.
[[nodiscard]] std::optional<std::string> batch_line(const std::vector<std::string>& words);

}  // namespace confman::cli
