// Maps, paths and optional fields keep their text forms, because users' clusters store those texts.
#include <cereal/cereal.hpp>
#include <chrono>
#include <confman/setting.hpp>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>

#include "../job.hpp"

struct retry_policy {
  std::optional<int> limit = 3;
  std::optional<std::chrono::milliseconds> pause;
};

// A program may put the serialize() of another library's struct into cereal's namespace.
namespace cereal {
template <class Archive>
void serialize(Archive& archive, retry_policy& policy) {
  archive(make_nvp("limit", policy.limit), make_nvp("pause", policy.pause));
}
}  // namespace cereal

int main() {
  job::within(120);
  confman::settings all;
  const confman::setting<std::filesystem::path> root{all, "/billing/root", "/srv"};
  const confman::setting<std::unordered_map<std::string, int>> weights{all, "/billing/weights", {{"old", 1}}};
  const confman::setting<std::map<int, std::string>> ports{all, "/billing/ports", {}};
  const confman::setting<retry_policy> retries{all, "/billing/retries", {}};
  const auto set = [&](const char* key, const char* text) {
    job::expect(!all.set(key, text), std::string(key) + " refuses " + text);
  };

  set("/billing/root", "/var/lib/billing");
  job::expect(*root == "/var/lib/billing" && root.explain().value == "/var/lib/billing",
              "a path is plain text");
  set("/billing/weights", R"({"us-1": 2, "eu-1": 3})");
  job::expect(weights->size() == 2 && weights->at("eu-1") == 3, "a map's text replaces all its entries");
  const std::string text = weights.explain().value;
  job::expect(text.find("eu-1") < text.find("us-1"), "a map's names are sorted: " + text);
  set("/billing/ports", R"({"80": "http"})");
  job::expect(ports->at(80) == "http", "a map's keys may be numbers");
  job::expect(static_cast<bool>(all.set("/billing/ports", R"({"web": "http"})")), "a bad key is refused");

  set("/billing/retries", R"({"pause": "2s"})");
  job::expect(retries->limit == 3 && retries->pause == std::chrono::seconds(2),
              "an omitted optional field keeps its default");
  set("/billing/retries", R"({"limit": null})");
  job::expect(!retries->limit && !retries->pause, "null empties an optional field");

  job::expect(
      confman::setting_key::declared("/a").is_literal() && !confman::setting_key::dynamic("/a").is_literal(),
      "only a dynamic key stays out of the catalog");
}
