#include "unknown_variables.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "confman/detail/settings/value_spellings.hpp"

namespace confman::detail::startup {

namespace {

constexpr std::string_view tls_names = "tls ssl mtls tsl";
constexpr std::string_view tls_words =
    "cert certs crt certfile certificate certificates ca cacert cafile key keyfile keystore truststore "
    "secure insecure security encrypt encrypted encryption https plaintext auth authentication";
constexpr std::string_view restriction_names = "role roles acl acls rbac";
constexpr std::string_view restriction_words =
    "authorization permissions rights anonymous readonly read plain clients crl "
    "allowlist whitelist";
// These words occur in the names of security options, but ask for nothing by themselves.
constexpr std::string_view neutral_words =
    "file path dir pem bundle enable enabled use require required force verify mode only client server peer "
    "member trusted root private http auto default allow allowed no disable skip text mutual with cluster "
    "raft";
constexpr std::string_view permissive_words = "allow insecure plain plaintext anonymous clients";
constexpr std::string_view negating_words = "no disable skip";

std::vector<std::string_view> words_of_name(std::string_view name) {
  std::vector<std::string_view> words;
  while (!name.empty()) {
    const std::string_view word = name.substr(0, name.find('-'));
    if (!word.empty()) words.push_back(word);
    name.remove_prefix(std::min(name.size(), word.size() + 1));
  }
  return words;
}

}  // namespace

// For a service such as confman-peers, Kubernetes sets CONFMAN_PEERS_SERVICE_HOST, ..._SERVICE_PORT,
// ..._SERVICE_PORT_<NAME>, ..._PORT, and several that begin with ..._PORT_7401_TCP.
bool is_foreign_variable(std::string_view name, std::string_view value) {
  if (is_one_of_words(name, "actor space fence lock-key lock-revision")) return true;
  const std::vector<std::string_view> words = words_of_name(name);
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::size_t after = words.size() - i - 1;
    if (words[i] == "service" && after != 0 && is_one_of_words(words[i + 1], "host port")) return true;
    if (words[i] != "port") continue;
    if (after == 0 && value.find("://") != std::string_view::npos) return true;
    if (after >= 2 && is_one_of_words(words[i + 2], "tcp udp sctp")) return true;
  }
  return false;
}

bool means_off(std::string_view value) {
  return value.empty() || is_one_of_words(value, "false 0 no off disable disabled");
}

protection protection_asked_by(std::string_view name, std::string_view value) {
  const std::vector<std::string_view> words = words_of_name(name);
  const auto count = [&words](std::string_view list) {
    return std::count_if(words.begin(), words.end(),
                         [list](std::string_view text) { return is_one_of_words(text, list); });
  };
  // "no-tls" permits something and "no-clients" forbids something, so two such words cancel each other.
  const bool permits = (count(negating_words) != 0) != (count(permissive_words) != 0);
  const bool declines =
      permits ? is_one_of_words(value, "true 1 yes on") : means_off(value) || value == "none";
  if (words.empty() || value.empty() || declines) return protection::none;
  const auto of_tls = count(tls_names) + count(tls_words);
  const auto of_restriction = count(restriction_names) + count(restriction_words);
  const bool begins_clearly =
      is_one_of_words(words[0], tls_names) || is_one_of_words(words[0], restriction_names);
  if (!begins_clearly && of_tls + of_restriction + count(neutral_words) != std::ssize(words))
    return protection::none;
  return of_restriction != 0 ? protection::restriction : of_tls != 0 ? protection::tls : protection::none;
}

}  // namespace confman::detail::startup
