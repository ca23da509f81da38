#include "cluster/open_ports.hpp"

#include <fmt/format.h>

#include "text/text.hpp"

namespace confman::cli {

std::string open_member_ports(const survey& all) {
  std::vector<std::string> exposed;
  for (const node_id id : all.members().ids())
    if (const member_report* r = all.answer_of(id); r && r->plain_beyond_loopback.value_or(false))
      exposed.push_back(fmt::format("node {}", id.value()));
  if (exposed.empty()) return {};
  return fmt::format(
      "{} {} clients without TLS on a non-loopback address: values travel unencrypted, and clients are not "
      "authenticated. Set up TLS with `confman secret`, or listen at 127.0.0.1",
      listed(exposed), exposed.size() == 1 ? "serves" : "serve");
}

std::vector<finding> examine_ports(const survey& all) {
  if (all.members().ids().empty())
    return {{"ports", finding::result::skipped, "there is no cluster to check"}};
  std::vector<finding> found;
  const auto add = [&found](std::string text) {
    found.push_back({"ports", finding::result::ok, std::move(text)});
  };
  if (const std::string exposed = open_member_ports(all); !exposed.empty()) add("open: " + exposed);
  for (const auto& [process, port] : all.open_ports)
    add(fmt::format("open: {} serves {} without authentication", word(process), port));
  if (found.empty()) add("no process reports an open port");
  return found;
}

}  // namespace confman::cli
