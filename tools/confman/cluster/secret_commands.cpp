// secret and certificate.
#include <fmt/format.h>

#include "cluster/connection.hpp"
#include "commands.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/files/write_file.hpp"
#include "exit_code.hpp"
#include "system/terminal.hpp"
#include "text/amounts.hpp"
#include "text/json.hpp"
#include "text/text.hpp"
#if defined(CONFMAN_CLI_TLS)
#include "confman/tls.hpp"
#endif

namespace confman::cli {

#if defined(CONFMAN_CLI_TLS)

void run_secret(const invocation& asked) {
  const std::string secret = value_of(detail::tls::make_secret());
  print(asked.has("json") ? json_line().text("secret", secret).finish() : secret + '\n');
}

void run_certificate(const invocation& asked) {
  using namespace std::chrono_literals;
  const std::string &named = asked.arguments[0], &path = asked.arguments[1];
  if (!has_secret(asked))
    wrong_usage("the cluster's secret issues the certificate: set CONFMAN_SECRET or CONFMAN_SECRET_FILE");
  const std::size_t slash = named.find('/');
  const tls_identity who{.role = named.substr(0, slash),
                         .name = slash == named.npos ? "" : named.substr(slash + 1)};
  if (who.role.empty() || named.ends_with('/') || detail::wrong_note(named, {}) || printable(named) != named)
    wrong_usage(fmt::format("{} is not ROLE or ROLE/NAME: write a short name, such as billing/web-7",
                            excerpt(named)));
  const auto lifetime =
      std::chrono::duration_cast<std::chrono::seconds>(asked.time("valid").value_or(30 * 24h));
  if (lifetime < 1s) wrong_usage("--valid must be at least 1s");
  const std::string secret_file = asked.text("secret-file");
  if (std::error_code unknown; std::filesystem::equivalent(value_of(detail::to_path(path)),
                                                           value_of(detail::to_path(secret_file)), unknown))
    wrong_usage(fmt::format("{} holds the secret: choose another file for the certificate", phrase(path)));

  const std::string text = value_of(detail::tls::issue_certificate(
      {.secret = asked.secret, .secret_file = secret_file}, who, lifetime, asked.has("relay")));
  // A renewal keeps the file's owner and group, but the private key must not become public.
  const std::filesystem::path file = value_of(detail::to_path(value_of(files::detail::written_path(path))));
  if (std::error_code missing; std::filesystem::is_regular_file(file, missing))
    std::filesystem::permissions(file, std::filesystem::perms::others_all,
                                 std::filesystem::perm_options::remove, missing);
  require_success(files::replace_file(path, text));
  print(asked.has("json")
            ? json_line().text("file", path).text("role", who.role).text("name", who.name).finish()
            : fmt::format("{}: a certificate with the role {}, valid for {}\n", phrase(path), word(who.role),
                          time_in_words(lifetime)));
}

#else

void run_secret(const invocation&) {
  wrong_usage("this confman was built without TLS: build it with -DCONFMAN_TLS=ON");
}

void run_certificate(const invocation& asked) {
  run_secret(asked);
}

#endif

}  // namespace confman::cli
