// A server declares settings at run time, keeps its own struct, and runs without a cluster.
#include <cereal/cereal.hpp>
#include <confman/confman.hpp>
#include <confman/node.hpp>
#include <filesystem>
#include <map>
#include <optional>

#include "../job.hpp"

struct config {
  std::optional<int> limit;
  std::map<std::string, std::filesystem::path> roots;
};
template <class Archive>
void serialize(Archive& archive, config& c) {
  archive(cereal::make_nvp("limit", c.limit), cereal::make_nvp("roots", c.roots));
}

int main() {
  job::within(120);
  confman::settings all;
  const confman::setting<config> live{all,
                                      confman::setting_key::declared(std::string("/billing/") + "config"),
                                      {},
                                      {.check_with_key = [](std::string_view, const config& c) {
                                        return std::string(c.limit == 0 ? "it is 0" : "");
                                      }}};
  job::expect(all.catalog({.program = "billing"}).find("/billing/config") != std::string::npos,
              "it is declared");

  auto config = confman::read_node_config(
      {.environment = {{{"CONFMAN_KIND", "none"}, {"CONFMAN_CALLBACK_SIGNALS", "1"}}}});
  job::expect(config->callback_signals, "the option is read");
  const confman::node node(*config, all);
  job::expect(
      node.kind() == confman::node_kind::none && node.ready() && node.has_values() && !node.as_reader(),
      "a node without a cluster is ready");
  std::error_code refused;
  node.map().put("/billing/config", "{}", refused);
  job::expect(refused == confman::errc::stopped, "its map takes no write");
  job::expect(!all.set("/billing/config", R"({"limit": 2, "roots": {"a": "/srv"}})"), "the struct is read");
  job::expect(live->limit == 2 && live->roots.at("a") == "/srv", "it has the values");
  job::expect(static_cast<bool>(all.set("/billing/config", R"({"limit": 0})")), "the validator runs");
}
