// A reference from `setting->` outlasts changes of the setting, so a loop over a member is safe.
#include <cereal/cereal.hpp>
#include <confman/setting.hpp>
#include <memory>
#include <string>
#include <vector>

#include "../job.hpp"

namespace {

struct pool {
  std::vector<std::string> hosts;
  // Reading a freed value may go unnoticed, so each value has a token that shows whether it still exists.
  struct token {
    token() = default;
    token(const token& /*other*/) {}
    token& operator=(const token&) = delete;
    std::shared_ptr<int> own = std::make_shared<int>();
  } alive;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(hosts));
  }
};

}  // namespace

int main() {
  job::within(120);
  confman::settings all;
  const confman::setting<pool> live{all, "/billing/pool", {}};
  const auto change = [&](const std::string& hosts) {
    job::expect(!all.set("/billing/pool", R"({"hosts": )" + hosts + "}"), "the value is accepted");
  };
  change(R"(["a", "b", "c"])");

  const std::weak_ptr<int> first = live->alive.own;
  std::string seen;
  int changes = 0;
  for (const std::string& host : live->hosts) {
    for (int i = 0; i < 340; ++i) change("[\"" + std::to_string(++changes) + "\"]");
    job::expect(!first.expired(), "the value is gone after " + std::to_string(changes) + " changes");
    seen += host;
  }
  job::expect(seen == "abc" && live->hosts.at(0) == "1020", "the loop sees the earlier value");

  const std::weak_ptr<int> second = live->alive.own;
  change("[\"" + std::string(2 << 20, 'x') + "\"]");
  job::expect(!second.expired(), "a value lasts at least until the next change");
}
