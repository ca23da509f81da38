#include "invocation.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "exit_code.hpp"
#include "text/amounts.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

// Returns whether `next`, which follows a flag whose value is optional, is that value. A mistyped plan or a
// time without its unit counts too, so that the error is about the flag.
bool is_optional_value(const flag_usage& flag, std::string_view next, const command_words& found) {
  if (next.empty() || next[0] == '/' || next[0] == '-' || next[0] == '.' || next[0] == '{' || next[0] == '[')
    return false;
  if (found.command && found.arguments.size() >= found.command->most_arguments()) return true;
  if (flag.name == "wait") return parse_time(next).has_value();
  return parse_number(next) || next.find_first_of(",%=") != next.npos;
}

// The command decides what a flag means, and a flag may precede it.
const command_usage* first_command(const std::vector<std::string>& words) {
  for (auto w = words.begin(); w != words.end() && *w != "--"; ++w) {
    const flag_usage* const before = w == words.begin() ? nullptr : find_flag(w[-1]);
    const bool is_value =
        before && !before->value.empty() && !before->value_is_optional() && w[-1] != "--wait";
    if (const command_usage* const command = is_value ? nullptr : find_command(*w)) return command;
  }
  return nullptr;
}

// Programs read CONFMAN_ADDRESS too, and take a host alone for one with the default port.
std::string with_default_port(std::string_view address) {
  const auto fits_name = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '.' || c == '_';
  };
  const bool is_name =
      std::ranges::all_of(address, fits_name) && address.find_first_not_of("0123456789") != address.npos;
  const bool is_ipv6 =
      address.starts_with("[") && address.ends_with(']') && std::ranges::count(address, ':') >= 2;
  return fmt::format("{}{}", address,
                     is_name || is_ipv6 ? default_address.substr(default_address.rfind(':')) : "");
}

}  // namespace

std::string invocation::text(std::string_view flag) const {
  const auto found = flags.find(flag);
  return found == flags.end() ? std::string() : found->second;
}

std::optional<std::uint64_t> invocation::number(std::string_view flag) const {
  if (!has(flag)) return std::nullopt;
  return checked_number(text(flag), fmt::format("--{}", flag));
}

std::optional<std::chrono::milliseconds> invocation::time(std::string_view flag) const {
  if (!has(flag)) return std::nullopt;
  const auto parsed = parse_time(text(flag));
  if (!parsed)
    wrong_usage(
        fmt::format("--{} needs a time with its unit, such as 500ms, 10s or 2m, and of at most 366d, not {}",
                    flag, excerpt(text(flag))));
  return parsed;
}

std::vector<std::string> invocation::addresses() const {
  std::string given = has("address") ? text("address") : std::string(default_address);
  std::ranges::replace_if(
      given, [](char c) { return c == '\n' || c == '\r' || c == '\t'; }, ' ');
  std::vector<std::string> all;
  for (const std::string_view part : split(given, ',')) {
    for (std::string_view one : split(part, ' ')) {
      // Servers are often given their members as 1=host:port,2=host:port.
      if (const std::size_t sign = one.find('='); sign != one.npos && parse_number(one.substr(0, sign)))
        one.remove_prefix(sign + 1);
      all.push_back(checked_address(with_default_port(one)));
    }
  }
  if (all.empty()) wrong_usage("--address is empty: specify a member's address, such as 10.0.0.1:7401");
  return all;
}

std::string invocation::directory(std::size_t index) const {
  if (index >= arguments.size()) return "/";
  // A file name here usually means that the arguments are in the wrong order.
  if (command && command->argument(index).starts_with("DIRECTORY") && !arguments[index].starts_with('/') &&
      arguments[index].find('.') != std::string::npos)
    wrong_usage(
        fmt::format("{} is not a directory of keys, because keys begin with a slash. Usage: confman {} {}, "
                    "as in: confman {}",
                    excerpt(arguments[index]), command->name, command->arguments,
                    split(command->examples, '\n').front()));
  const std::string name = checked_key(arguments[index]);
  return name.ends_with('/') ? name : name + '/';
}

std::string checked_key(std::string_view key) {
  if (!key.empty() && key[0] != '/')
    wrong_usage(fmt::format("keys begin with a slash: did you mean {}?", excerpt('/' + std::string(key))));
  require_success(validate_key(key));
  return std::string(key);
}

std::string checked_address(std::string_view address) {
  if (address.find('/') != address.npos)
    wrong_usage(
        fmt::format("{} is a URL or a path. confman connects to the port that members use to reach each "
                    "other, not to an HTTP port: write HOST:PORT, such as {}",
                    word(address), default_address));
  const std::size_t colon = address.rfind(':');
  const std::string_view host = address.substr(0, colon);
  const std::uint64_t port = colon == address.npos ? 0 : parse_number(address.substr(colon + 1)).value_or(0);
  const bool bare_ipv6 = host.find(':') != host.npos && !(host.starts_with('[') && host.ends_with(']'));
  if (host.empty() || bare_ipv6 || port == 0 || port > 65535)
    wrong_usage(fmt::format("{} isn't an address: write HOST:PORT, such as {} or [::1]:7401", word(address),
                            default_address));
  return std::string(address);
}

std::uint64_t checked_number(std::string_view text, std::string_view what) {
  const std::optional<std::uint64_t> number = parse_number(text);
  if (!number) wrong_usage(fmt::format("{} must be a whole number, not {}", what, excerpt(text)));
  return *number;
}

command_words find_command_words(const std::vector<std::string>& words) {
  command_words found;
  bool dashes = false;
  const command_usage* const expected = first_command(words);
  const flag_usage* optional = nullptr;
  for (const std::string& w : words) {
    if (const flag_usage* const flag = std::exchange(optional, nullptr);
        flag && is_optional_value(*flag, w, found)) {
      found.rest.back() += w;
      found.greedy_flag = flag;
      continue;
    }
    if (std::exchange(found.open_flag, nullptr) || dashes) {
      found.rest.push_back(w);
      continue;
    }
    dashes = w == "--";
    if (w.size() > 1 && w[0] == '-' && (w[1] < '0' || w[1] > '9')) {
      // Of "-ym", the last letter may take a value.
      const bool letters =
          w[1] != '-' && find_flag(w.substr(0, 2)) && find_flag(w.substr(0, 2))->value.empty();
      const flag_usage* const flag = find_flag(letters ? std::string{'-', w.back()} : w, expected);
      if (flag && !flag->value.empty()) (flag->value_is_optional() ? optional : found.open_flag) = flag;
      found.rest.push_back(optional ? w + '=' : w);
      continue;
    }
    const std::string name = found.command ? fmt::format("{} {}", found.command->name, w) : w;
    if (found.arguments.empty() && find_command(name)) {
      found.command = find_command(name);
      continue;
    }
    found.arguments.push_back(w);
    found.rest.push_back(w);
  }
  return found;
}

}  // namespace confman::cli
