// A secret setting works like any other, and no event, error or listing shows its value.
#include <confman/confman.hpp>
#include <confman/setting.hpp>

#include <mutex>
#include <string>

#include "../0.2.0/alone.hpp"
#include "../job.hpp"

static std::string check_length(const std::string& password) {
  return password.size() < 12 ? password + " is too short" : "";
}

int main() {
  job::within(240);
  confman::settings all;
  const confman::setting<std::string> password{
      all, "/password", "swordfish-default", {.check = check_length, .secret = true}};

  std::mutex mutex;
  std::string log;
  const auto logged = [&] {
    const std::lock_guard lock(mutex);
    return log;
  };
  alone one(
      [&](confman::options& o) {
        o.on_log = [&](const confman::event& e) {
          const std::lock_guard lock(mutex);
          log += e.what + "\n";
        };
      },
      [&](confman::config_map& map) { job::expect(!map.attach(all), "the settings are attached"); });

  one.map().put(password, "swordfish-current");
  job::wait_for("the setting has the value", [&] { return *password == "swordfish-current"; });
  job::expect(one.map().get("/password")->value() == "swordfish-current", "get() returns the value as it is");

  one.map().put("/password", "swordfish");
  job::wait_for("the log names the key", [&] { return logged().find("'/password'") != std::string::npos; });
  job::expect(all.problems().size() == 1 && !password.explain().refused.empty(),
              "the refused text is a problem");

  std::string shown = logged() + all.problems()[0] + password.explain().value + password.explain().refused +
                      all.explain()[0].second.value + all.check("/password", "swordfish").what;
  try {
    one.map().put(password, "swordfish");
    job::fail("put() takes a value that the rules refuse");
  } catch (const confman::failure_exception& refused) {
    shown += refused.what();
  }
  job::expect(shown.find("swordfish") == std::string::npos, "a value is shown: " + shown);
}
