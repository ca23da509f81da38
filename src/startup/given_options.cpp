#include "confman/detail/startup/given_options.hpp"

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <optional>
#include <utility>

#include "config_file.hpp"
#include "confman/detail/base/secret_text.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/settings/value_names.hpp"
#include "confman/detail/settings/value_spellings.hpp"
#include "confman/detail/startup/member_options.hpp"
#include "confman/settings/value_text.hpp"
#include "unknown_variables.hpp"

namespace confman::detail::startup {

namespace {

constexpr std::string_view host_prefix = "--confman-", variable_prefix = "CONFMAN_";

// Returns the option that `name` resembles, or "".
std::string meant_by(std::string_view name, program_kind program) {
  nearest_name nearest(name, typing_errors_in(name));
  for (const known_option& known : known_options)
    if (known.serves(program)) nearest.consider(known.name);
  return nearest.name();
}

// Returns the option that is nearest to `name`, however far that is.
std::string nearest_option(std::string_view name, bool protects) {
  nearest_name nearest(name);
  for (const known_option& known : known_options)
    if (!protects || known.protects()) nearest.consider(known.name);
  return nearest.name();
}

// Returns "tls-ca" for CONFMAN_TLS_CA, and for near misses such as -confman.tls.ca. Without the prefix it
// returns nothing.
std::optional<std::string> name_after_prefix(std::string_view word) {
  constexpr std::string_view prefix = "confman-";
  std::string name = with_dashes(lower_case(word.substr(0, word.find('='))));
  std::replace(name.begin(), name.end(), '.', '-');
  name.erase(0, name.find_first_not_of('-'));
  return name.starts_with(prefix) ? std::optional(name.substr(prefix.size())) : std::nullopt;
}

// A server may ignore unknown arguments, so a security flag must not be left to it because of its spelling.
bool resembles_security_flag(std::string_view word) {
  const std::string name = name_after_prefix(word).value_or("");
  const known_option* const known = find_known(name);
  return known != nullptr ? known->protects() : protection_asked_by(name, "true") != protection::none;
}

// Returns whether the path has a part such as ~ or ${HOME} that is not the name of an existing file.
bool needs_a_shell(const std::string& path) {
  const result<std::filesystem::path> whole = to_path(path);
  std::filesystem::path place;
  for (const std::filesystem::path& part : whole ? *whole : std::filesystem::path()) {
    place /= part;
    const std::string name = from_path(part);
    const bool is_reference =
        name.starts_with('$') || name.find("${") != std::string::npos || name.find("$(") != std::string::npos;
    std::error_code unknown;
    if ((name == "~" || is_reference) && !std::filesystem::exists(place, unknown)) return true;
  }
  return false;
}

std::optional<std::uint64_t> whole_number(std::string_view text) {
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (text.empty() || error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

[[noreturn]] void refuse_secret_in(const std::string& place) {
  refuse(place +
         " must not hold the secret, because others could read it there: put it into CONFMAN_SECRET, "
         "or into the file that CONFMAN_SECRET_FILE names");
}

// A daemon changes its working directory between take_flags() and the start of its node.
std::string with_absolute_path(const known_option* option, std::string_view value) {
  const bool is_file = option != nullptr && (option->has(is_path) || option->name == "config");
  return is_file && !value.empty() ? absolute_path(std::string(value)) : std::string(value);
}

}  // namespace

std::string with_dashes(std::string_view name) {
  std::string dashed(name);
  std::replace(dashed.begin(), dashed.end(), '_', '-');
  return dashed;
}

std::vector<std::string> take_flags(int& argc, const char** argv) {
  std::vector<std::string> taken;
  if (argc < 2 || !argv) return taken;
  int kept = 1;
  bool ended = false;
  for (int i = 1; i < argc; ++i) {
    const std::string word = with_dashes(argv[i]);
    ended = ended || std::string_view(argv[i]) == "--";
    if (ended || argv[i][0] != '-' || !(word.starts_with(host_prefix) || resembles_security_flag(word))) {
      argv[kept++] = argv[i];
      continue;
    }
    const std::size_t equals = word.find('=');
    const known_option* const known = find_known(name_after_prefix(word).value_or(""));
    std::string& flag = taken.emplace_back(argv[i]);
    if (equals != word.npos)
      flag.replace(equals + 1, flag.npos, with_absolute_path(known, argv[i] + equals + 1));
    if (!known || equals != word.npos || i + 1 == argc) continue;
    // add_flags() refuses `--confman-dev false`, which would otherwise turn the switch on.
    const std::string_view next = argv[i + 1];
    const bool is_value = !next.starts_with('-') || next.starts_with("-----");  // A server might print a key.
    if (known->has(is_switch) ? is_one_of_words(next, "true false 0 no off") : is_value)
      taken.push_back(with_absolute_path(known, argv[++i]));
    // add_flags() also refuses `--confman-members a b c`, with which `a` would bootstrap a cluster of one.
    if (known->name == "members" && !next.starts_with('-') && next.find(',') == next.npos && i + 1 < argc &&
        argv[i + 1][0] != '-')
      taken.emplace_back(argv[++i]);
  }
  if (kept != argc) argv[kept] = nullptr;
  argc = kept;
  return taken;
}

// A short flag or --version may have a value, as in `-h db1`, so these count only at the end.
bool asks_for_help(int argc, const char* const* argv) {
  for (int i = 1; i < argc && argv != nullptr; ++i) {
    const std::string_view word = argv[i];
    if (word == "--") return false;
    const std::string_view name = word.substr(std::min(word.find_first_not_of('-'), word.size()));
    if (name.size() == word.size() || is_one_of_words(name.substr(name.find('=') + 1), "false 0 no"))
      continue;
    if (is_one_of_words(name.substr(0, name.find('=')), "help helpfull helpshort helpon helpmatch helpxml") ||
        (i + 1 == argc && is_one_of_words(name, "h ? version")))
      return true;
  }
  return false;
}

std::string describe_flags(program_kind program) {
  const bool is_host = program == program_kind::host;
  const std::size_t indent = is_host ? 33 : 25, width = 80;
  const std::string prefix(is_host ? host_prefix : "--");
  std::string text;
  for (const known_option& option : known_options) {
    if (option.has(begins_group)) text += '\n';
    if (!option.serves(program) || option.help.empty()) continue;
    std::string line = "  " + prefix + std::string(option.name) + (option.value.empty() ? "" : " ");
    line += option.value;
    if (line.size() >= indent) text += std::exchange(line, {}) + '\n';
    for (std::string_view rest = option.help; !rest.empty();) {
      std::string word(rest.substr(0, rest.find(' ')));
      rest.remove_prefix(std::min(rest.size(), word.size() + 1));
      if (word.starts_with("--")) word.replace(0, 2, prefix);
      if (line.size() + word.size() >= width) text += std::exchange(line, {}) + '\n';
      line.resize(std::max(line.size(), indent), ' ');
      line += ' ' + word;
    }
    text += line + '\n';
  }
  return text.erase(text.find_last_not_of('\n') + 2);
}

void refuse(std::string what) {
  throw failure_exception({errc::bad_option, std::move(what)});
}

void given_option::refuse(std::string_view part, std::string_view wanted) const {
  startup::refuse(source + ": " + detail::quoted(part, 256) + " is not " + std::string(wanted));
}

std::uint64_t given_option::number(std::string_view part, std::uint64_t least, std::uint64_t most) const {
  std::optional<std::uint64_t> found = whole_number(part);
  bytes size;
  std::string why;
  if (!found && name.ends_with("-bytes") && read_text(part, size, why)) found = size.count;
  if (!found || *found < least || *found > most)
    refuse(part, "a number from " + std::to_string(least) + " to " + std::to_string(most) +
                     (why.empty() ? "" : ", or a size such as 64MiB"));
  return *found;
}

std::uint64_t given_option::number() const {
  const known_option& known = *find_known(name);
  return number(value, known.least, known.most);
}

std::vector<std::string> given_option::items() const {
  std::vector<std::string> all;
  for (std::string_view rest = strip_spaces(value); !rest.empty();) {
    const std::string_view item = rest.substr(0, rest.find(','));
    rest.remove_prefix(std::min(rest.size(), item.size() + 1));
    all.emplace_back(strip_spaces(item));
  }
  return all;
}

given_options::given_options(const option_sources& from, program_kind program) : program_(program) {
  for (const auto& [written, value] : from.defaults) {
    const std::string name = with_dashes(written);
    const known_option* const known = find_known(name);
    if (!known || !known->serves(program)) refuse_name("the program's defaults: ", "", written);
    add_unrepeatable({name, value, "the program's default for " + name, option_layer::defaults});
  }
  add_flags(from.flags);
  for (const given_option& config : all("config"))
    if (config.layer == option_layer::flags) add_file(config);
  const auto unknown = add_environment(from.environment ? *from.environment : own_variables());
  for (const given_option& config : all("config"))
    if (config.layer != option_layer::flags) add_file(config);
  for (const given_option& variable : unknown) report_unknown(variable);
  if (const given_option* const one = find("read-only");
      one && program == program_kind::host && !means_off(one->value))
    warnings_.push_back(one->source +
                        " is ignored, because it applies only to the HTTP port of confmand: to "
                        "keep clients from writing, set CONFMAN_PLAIN_CLIENTS=read:/ or CONFMAN_ROLE");
  for (const given_option& one : options_)
    if (one.value.empty() && find_known(one.name)->has(is_secure))
      refuse(one.source + " is empty: give it a value, or leave it out");
  for (const given_option& one : options_) {
    if (!find_known(one.name)->has(is_path) || !needs_a_shell(one.value)) continue;
    std::string text = one.source + ": " + detail::quoted(one.value, 256) +
                       " has a ~ or a variable, which only a shell expands: write the full path";
    if (program == program_kind::host) refuse(std::move(text));
    warnings_.push_back(std::move(text));  // confmand 0.2.0 took such a path literally.
  }
}

void given_options::add(given_option one) {
  // Later messages quote the value.
  if (one.value.find("PRIVATE KEY-----") != std::string::npos)
    refuse(one.source + " contains a private key: save the key in a file, and give that file's path");
  const bool is_private = one.layer == option_layer::environment || one.layer == option_layer::defaults;
  if (one.name == "secret" ? !is_private : contains_secret(one.value)) refuse_secret_in(one.source);
  if (const given_option* const before = find(one.name); before && before->layer > one.layer) return;
  std::erase_if(options_, [&one](const given_option& other) {
    return other.name == one.name && other.layer < one.layer;
  });
  options_.push_back(std::move(one));
}

// A variable or a default can't be repeated, so semicolons separate the roles.
void given_options::add_unrepeatable(const given_option& one) {
  const std::string& value = one.value;
  for (std::size_t begin = 0, end = 0; begin == 0 || begin < value.size(); begin = end + 1) {
    end = std::min(one.name == "role" ? value.find(';', begin) : std::string::npos, value.size());
    add({one.name, value.substr(begin, end - begin), one.source, one.layer});
  }
}

void given_options::add_flags(const std::vector<std::string>& words) {
  const bool is_host = program_ == program_kind::host;
  const std::string prefix(is_host ? host_prefix : "--");
  if (std::any_of(words.begin(), words.end(), contains_secret)) refuse_secret_in("the command line");
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::size_t equals = words[i].find('=');
    const std::string flag = words[i].substr(0, equals);
    const std::string dashed = with_dashes(flag);
    if (!dashed.starts_with(prefix))
      refuse(detail::quoted(is_host ? flag : words[i]) + " is not a flag or a flag's value. " +
             (is_host ? "Each flag begins with --confman-, and a boolean flag takes no separate value"
                      : "A boolean flag takes no separate value: write, for example, --read-only or "
                        "--read-only=false. --help lists the flags"));
    const std::string name = dashed.substr(prefix.size());
    const known_option* const known = find_known(name);
    if (!known || !known->serves(program_)) refuse_name("", prefix, flag.substr(prefix.size()));
    std::string value = "true";
    // A variable that is not set must not make the next flag a value: `--cluster $NAME --read-only`.
    if (equals != std::string::npos)
      value = words[i].substr(equals + 1);
    else if (!known->has(is_switch) && (i + 1 == words.size() || words[i + 1].starts_with("--")))
      refuse(flag + " needs a value; if the value begins with a dash, write " + flag + "=VALUE");
    else if (!known->has(is_switch))
      value = words[++i];
    // The shell splits `a, b, c`. The server would get the rest, and `a` would bootstrap a cluster of one.
    if (is_host && (name == "members" || name == "address") && value.ends_with(','))
      refuse(flag + " ends with a comma: remove the spaces from the list, or put the list in quotes");
    if (is_host && name == "members" && i + 1 < words.size() && !words[i + 1].starts_with('-'))
      refuse(detail::quoted(words[i + 1]) + " follows " + flag + " " + detail::quoted(value) +
             ": separate members with commas. If it is an argument of the server, write " + flag + "=MEMBER");
    add({name, std::move(value), flag, option_layer::flags});
  }
}

void given_options::drop_flag_prefix() {
  for (given_option& one : options_)
    if (one.layer == option_layer::flags) one.source = "--" + one.name;
}

std::vector<given_option> given_options::add_environment(
    const std::map<std::string, std::string>& variables) {
  const auto is_set = [&variables](const char* variable) {
    const auto found = variables.find(variable);
    return found != variables.end() && !found->second.empty();
  };
  const bool is_confmand = program_ == program_kind::confmand;
  // confmand 0.2.0 required these options and read no variable, so its scripts may use any variable's name.
  const bool ignores_all = is_confmand && find("id") && find("members") && find("directory") && find("http");
  // An operator's shell has variables for the command line, which must not reconfigure a confmand.
  const bool ignores_shell =
      ignores_all || (is_confmand && !is_set("CONFMAN_MEMBERS") && !is_set("CONFMAN_CONFIG"));
  std::vector<given_option> unknown;
  for (const auto& [variable, written] : variables) {
    const std::string name = name_after_prefix(variable).value_or("");
    const std::string value(strip_spaces(written));  // A file of variables may leave line ends in them.
    if (name.empty() || name == "check" || is_foreign_variable(name, value)) continue;
    const given_option one{name, value, variable, option_layer::environment};
    const known_option* const known = variable.starts_with(variable_prefix) ? find_known(name) : nullptr;
    if (!known) {
      unknown.push_back(one);
    } else if (ignores_shell && known->has(of_shell)) {
      if (!value.empty() && name == "cluster" && !ignores_all && !find(name))
        warnings_.push_back("the variable " + variable +
                            " is ignored, because neither CONFMAN_MEMBERS nor CONFMAN_CONFIG is set: to "
                            "name the cluster, add --cluster");
      if (!value.empty() && name == "cert" && !find("tls-certificate") && !is_set("CONFMAN_TLS_CERTIFICATE"))
        warnings_.emplace_back(
            "CONFMAN_CERT is for the command line, so this member has no TLS: to enable "
            "it, add --tls-certificate, --tls-key and --tls-ca");
    } else if (ignores_all) {
      add_if_it_protects(one);
    } else {
      add_variable(one);
    }
  }
  return unknown;
}

void given_options::add_variable(const given_option& one) {
  const std::string& value = one.value;
  const known_option& known = *find_known(one.name);
  if (value.empty() && one.name == "plain-clients" && !find(one.name))
    refuse(one.source + " is empty: write none to refuse such clients, or leave it out to allow everything");
  // An empty variable counts as unset, as it does for the command line.
  if (value.empty() && (!known.has(is_secure) || known.has(of_shell))) return;
  if (value.size() >= 2 && value.front() == value.back() && (value.front() == '"' || value.front() == '\''))
    refuse(one.source + " has quotes as part of its value: remove them, because only a shell does that");
  add_unrepeatable(one);
}

// The variable may add a protection to a complete configuration, but never replaces one.
void given_options::add_if_it_protects(const given_option& one) {
  const given_option* const own = find(one.name);
  const known_option& known = *find_known(one.name);
  if (one.value.empty() || (own && own->value == one.value)) return;
  // A stage would weaken the TLS that the configuration already has.
  const given_option* const certificate = find(find("secret-file") ? "secret-file" : "tls-certificate");
  const bool weakens = one.name == "tls-stage" && one.value != "only" && certificate &&
                       certificate->layer != option_layer::environment;
  if (known.protects() && !means_off(one.value) && !weakens) {
    if (!own || known.has(is_switch)) return add_variable(one);
    if (own->layer == option_layer::file && !known.has(is_path))
      refuse(one.source + " differs from " + own->source + ": remove one of them");
  }
  if (one.name == "config") refuse_unread_protection(one);
  warnings_.push_back("the variable " + one.source +
                      " is ignored, because the flags and their file have all of --id, --members, "
                      "--directory and --http: add the option there instead");
}

// The file is not used, so it must not ask for a protection that the configuration lacks.
void given_options::refuse_unread_protection(const given_option& config) const {
  std::vector<given_option> options;
  try {
    options = read_config_file(config);
  } catch (const failure_exception&) {
    return;  // A script may use this variable for a file of its own.
  }
  for (const given_option& one : options)
    if (const known_option* const known = find_known(one.name);
        known && known->protects() && !means_off(one.value) && !find(one.name))
      refuse(one.source + one.name + " would be ignored, because complete flags take the place of " +
             config.source + ": pass the file with --config, or unset the variable");
}

// Scripts and settings may have variables with the same prefix. An unknown one is therefore an error only if
// it asks for a protection that is missing.
void given_options::report_unknown(const given_option& variable) {
  protection asked = protection_asked_by(variable.name, variable.value);
  const known_option* const similar = find_known(meant_by(variable.name, program_));
  if (similar && similar->protects() && !means_off(variable.value))
    asked = similar->has(restricts) ? protection::restriction : protection::tls;
  const std::string meant =
      similar ? std::string(similar->name) : nearest_option(variable.name, asked != protection::none);
  const std::string subject = "the variable " + detail::quoted(variable.source);
  const std::string hint = meant.empty() ? "confman's docs/reference/options.md lists the names"
                                         : "did you mean " + variable_of(meant) + "?";
  const bool has_tls = find("tls-certificate") || find("cert") || find("secret") || find("secret-file");
  if (asked == protection::tls && !has_tls)
    refuse(subject +
           " seems to ask for TLS, but is not an option: " + (similar ? hint + " For TLS, set" : "set") +
           " CONFMAN_SECRET_FILE, or CONFMAN_TLS_CERTIFICATE, CONFMAN_TLS_KEY and CONFMAN_TLS_CA. To use "
           "plain text, unset the unknown variable");
  // A script may have passed the variable's value to an option.
  const auto has_its_value = [&variable](const given_option& one) {
    const known_option& known = *find_known(one.name);
    return known.has(restricts) && !known.has(is_switch) && one.value == variable.value;
  };
  const bool is_set = similar && similar->has(restricts) && similar->has(is_switch) && is_on(similar->name);
  if (asked == protection::restriction && !is_set &&
      std::none_of(options_.begin(), options_.end(), has_its_value))
    refuse(subject + " seems to restrict access, but is not an option: " +
           (similar ? hint : "use CONFMAN_ROLE, CONFMAN_PLAIN_CLIENTS or CONFMAN_NO_CLIENTS instead"));
  warnings_.push_back(subject + " is ignored: " + hint);
}

void given_options::add_file(const given_option& config) {
  const std::string prefix = program_ == program_kind::host ? "" : "--";
  for (given_option& one : read_config_file(config)) {
    const known_option* const known = find_known(one.name);
    if (const std::string inner = one.name.substr(one.name.find('-') + 1);
        !known && find_known(inner) && meant_by(one.name, program_).empty())
      refuse(one.source + "there is no option " + detail::quoted(one.name) + ": did you mean " + inner +
             "? Put it above the first [table] heading");
    if (!known) refuse_name(one.source, prefix, one.name);
    one.source += prefix + one.name;
    if (one.name == "config" || one.name == "check")
      refuse(one.source + " belongs on the command line: take it out of the file");
    if (known->has(is_path) && !one.value.empty())
      one.value = from_path(to_path(config.value)->parent_path() / *to_path(one.value));
    // Entries without ids are numbered from 1, so they can't continue the list of an earlier file.
    if ((one.name == "members" || one.name == "address") && one.value.find('=') == std::string::npos)
      std::erase_if(options_, [&one](const given_option& other) {
        return other.name == one.name && other.layer == one.layer;
      });
    add(std::move(one));
  }
}

void given_options::refuse_name(const std::string& where, std::string_view prefix,
                                std::string_view name) const {
  const std::string meant = meant_by(name, program_);
  refuse(where + (prefix.empty() ? "there is no option " : "there is no flag ") +
         detail::quoted(std::string(prefix).append(name)) +
         (meant.empty() ? "; " : ": did you mean " + std::string(prefix) + meant + "? ") +
         (program_ == program_kind::host ? "confman's docs/reference/options.md lists the names"
                                         : "--help lists the flags"));
}

const given_option* given_options::find(std::string_view name) const {
  const auto found = std::find_if(options_.rbegin(), options_.rend(),
                                  [name](const given_option& one) { return one.name == name; });
  return found == options_.rend() ? nullptr : &*found;
}

std::vector<given_option> given_options::all(std::string_view name) const {
  std::vector<given_option> found;
  for (const given_option& one : options_)
    if (one.name == name) found.push_back(one);
  return found;
}

std::string given_options::text(std::string_view name) const {
  const given_option* const one = find(name);
  return one ? one->value : std::string();
}

std::map<std::uint64_t, std::string> given_options::by_id(std::string_view name,
                                                          std::string_view wanted) const {
  std::map<std::uint64_t, std::string> listed;
  for (const given_option& one : all(name)) {
    std::map<std::uint64_t, std::string> own;
    for (const std::string& item : one.items()) {
      const std::size_t equals = item.find('=');
      const std::optional<std::uint64_t> id = whole_number(std::string_view(item).substr(0, equals));
      if (equals == std::string::npos || !id) one.refuse(item, wanted);
      if (!own.emplace(*id, item.substr(equals + 1)).second)
        one.refuse(item, "allowed, because its id is already listed: list each id once");
    }
    for (auto& [id, value] : own) listed[id] = std::move(value);
  }
  return listed;
}

void given_options::read(std::string_view name, bool& out) const {
  const given_option* const one = find(name);
  if (!one) return;
  const std::string value = lower_case(one->value);
  out = value == "true" || value == "1";
  if (!out && value != "false" && value != "0") one->refuse(one->value, "true or false");
}

void given_options::read(std::string_view name, severity& out) const {
  const given_option* const one = find(name);
  if (!one) return;
  for (const severity level : {severity::info, severity::warning, severity::error})
    if (lower_case(one->value) == to_string(level)) return void(out = level);
  one->refuse(one->value, "info, warning or error");
}

void given_options::read_duration(std::string_view name, std::chrono::milliseconds least,
                                  std::chrono::milliseconds& out) const {
  const given_option* const one = find(name);
  if (!one) return;
  std::string why;
  if (!read_text(one->value, out, why) || out < least || out > std::chrono::hours(24))
    one->refuse(one->value, "a duration from " + std::to_string(least.count()) +
                                "ms to 24h with its unit, such as 500ms or 10s");
}

bool given_options::is_on(std::string_view name) const {
  bool on = false;
  read(name, on);
  return on;
}

}  // namespace confman::detail::startup
