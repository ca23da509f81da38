// Each function of the C API on each kind of node.
#include <unistd.h>

#include <array>
#include <cmath>
#include <cstdlib>
#include <cstring>

#include "from_c.h"
#include "harness.hpp"
#include "lib/in_child.hpp"

namespace confman::testing::c_tests {
namespace {

// It records a watch's changes as "key=value" and "key erased".
class change_list {
 public:
  change_list(confman_node* node, const char* prefix, const confman_watch_options* options = nullptr) {
    succeeds(confman_watch_start(node, prefix, options, on_batch::call, &callback_, &watch_));
  }
  change_list(const change_list&) = delete;
  change_list& operator=(const change_list&) = delete;
  ~change_list() { confman_watch_free(watch_); }

  [[nodiscard]] bool becomes(const std::string& wanted) {
    return eventually([&] {
      const std::lock_guard lock(mutex_);
      return text_ == wanted;
    });
  }

  std::atomic<std::uint64_t> through{0}, timeline{0};

 private:
  void add(const confman_batch& batch) {
    const std::lock_guard lock(mutex_);
    if (batch.size != sizeof batch) text_ += "wrong size;";
    if (batch.resync != 0) text_ += "resync;";
    for (std::size_t i = 0; i < batch.count; ++i) {
      const confman_entry& change = *batch.changes[i];
      text_ += change.key + std::string(change.erased != 0 ? " erased" : "=") + change.value + ";";
    }
    if (batch.error != 0)
      text_ += "error " + std::to_string(batch.error) + (*batch.message != '\0' ? ";" : "?");
    through = batch.through;
    timeline = batch.timeline;
  }

  std::mutex mutex_;
  std::string text_;
  on_batch callback_{[this](const confman_batch* batch) { add(*batch); }};
  confman_watch* watch_ = nullptr;
};

TEST_CASE("C API: a node has metrics, and a client has none") {
  for_each_started([](subject& it, confman_node* node) {
    char* text = nullptr;
    if (it.kind == CONFMAN_KIND_CLIENT)
      return fails_with(confman_metrics(node, &text), CONFMAN_ERR_UNSUPPORTED, "client");
    succeeds(confman_metrics(node, &text));
    CHECK(std::string_view(text).find("\nconfman_running 1\n") != std::string_view::npos);
    confman_text_free(text);
  });
}

TEST_CASE("C API: each kind of node reads, writes and compares bytes") {
  for_each_started([](subject& it, confman_node* node) {
    CHECK(confman_kind(node) == it.kind);
    CHECK(confman_ready(node) == 1);
    const std::string bytes("a\0\xff", 3);
    std::uint64_t first = 0, second = 0, now = 0;
    succeeds(put_text(node, "/k/a", bytes, &first));
    for (const std::uint64_t freshness : {CONFMAN_LOCAL, CONFMAN_LINEARIZABLE, first})
      CHECK(text_of(node, "/k/a", freshness) == bytes);
    fails_with(confman_compare_exchange(node, "/k/a", 0, "b", 1, &now), CONFMAN_ERR_COMPARE_FAILED, "/k/a");
    CHECK(now == first);
    succeeds(confman_compare_exchange(node, "/k/a", first, nullptr, 0, &second));
    succeeds(put_text(node, "/k/b", "2", &now));

    confman_entries* found = nullptr;
    succeeds(confman_list(node, "/k/", CONFMAN_LINEARIZABLE, &found));
    REQUIRE(found->count == 2);
    const confman_entry& entry = *found->items[0];
    CHECK((std::string(entry.key) == "/k/a" && entry.value_size == 0 && entry.value[0] == '\0'));
    CHECK((entry.create_revision == first && entry.revision == second && entry.timestamp_us > 0));
    CHECK(found->revision >= now);

    fails_with(confman_compare_erase(node, "/k/a", first, &now), CONFMAN_ERR_COMPARE_FAILED, "/k/a");
    succeeds(confman_compare_erase(node, "/k/a", now, nullptr));
    succeeds(confman_erase(node, "/k/b", &now));
    CHECK(now > second);
    CHECK(text_of(node, "/k/b") == "(none)");
    fails_with(put_text(node, "k", "1", &now), CONFMAN_ERR_KEY_NOT_A_PATH, "confman_put: ");
    CHECK(now == 0);
    fails_with(confman_put(node, "/k", "", SIZE_MAX, nullptr), CONFMAN_ERR_VALUE_TOO_LARGE, "128 MiB");
    CHECK(use_from_c(node) == 0);

    std::int64_t age = -1;
    if (it.kind == CONFMAN_KIND_READER)
      CHECK(eventually([&] { return confman_reader_age(node, &age) == CONFMAN_OK && age >= 0; }));
    else
      fails_with(confman_reader_age(node, &age), CONFMAN_ERR_UNSUPPORTED, "CONFMAN_LINEARIZABLE");

    confman_stop(node);
    confman_stop(node);
    CHECK(confman_ready(node) == 0);
    fails_with(put_text(node, "/k/a", "1"), CONFMAN_ERR_STOPPED, "start a new one");
    it.own.free_node();
    CHECK(std::string(found->items[1]->value) == "2");  // A result outlives its node.
    confman_entries_free(found);
  });
}

TEST_CASE("C API: a transaction applies all of its changes or none") {
  for_each_started([](subject&, confman_node* node) {
    std::uint64_t revision = 0;
    for (const char* const key : {"/old/a", "/gone", "/kept"}) succeeds(put_text(node, key, "1", &revision));
    const owned_transaction change(confman_transaction_new()), broken(confman_transaction_new());
    fails_with(confman_commit(node, change.get(), nullptr), CONFMAN_ERR_BAD_OPTION, "is empty");
    CHECK(std::strstr(confman_last_error(), "revert()") == nullptr);
    confman_transaction_expect(change.get(), "/kept", revision);
    confman_transaction_expect_value(change.get(), "/gone", "1", 1);
    confman_transaction_put(change.get(), "/new", "2", 1);
    confman_transaction_erase(change.get(), "/gone");
    confman_transaction_erase_below(change.get(), "/old/");
    confman_transaction_note(change.get(), "alice", nullptr);
    succeeds(confman_commit(node, change.get(), &revision));
    CHECK(text_of(node, "/new", revision) + text_of(node, "/gone") + text_of(node, "/old/a") ==
          "2(none)(none)");
    fails_with(confman_commit(node, change.get(), &revision), CONFMAN_ERR_COMPARE_FAILED, "/gone");
    CHECK(revision == 0);

    confman_transaction_expect(broken.get(), "guard", 0);
    confman_transaction_put(broken.get(), "/new", "3", 1);
    fails_with(confman_commit(node, broken.get(), nullptr), CONFMAN_ERR_KEY_NOT_A_PATH,
               "confman_transaction_expect");
    CHECK(text_of(node, "/new") == "2");
  });
}

TEST_CASE("C API: a watch reports changes from now, after a revision, or for one key") {
  for_each_started([](subject& it, confman_node* node) {
    std::uint64_t first = 0, last = 0;
    succeeds(put_text(node, "/w/a", "1", &first));
    change_list from_now(node, "/w/");
    confman_watch_options options{};
    options.size = sizeof options;
    options.exact_key = 1;
    change_list one_key(node, "/w/a", &options);
    succeeds(put_text(node, "/w/ab", "2"));
    succeeds(confman_erase(node, "/w/a", &last));
    CHECK(from_now.becomes("/w/ab=2;/w/a erased;"));
    CHECK(one_key.becomes("/w/a erased;"));
    CHECK(from_now.through >= last);

    options.exact_key = 0;
    options.after = first;
    options.timeline = from_now.timeline;
    CHECK(change_list(node, "/w/", &options).becomes("/w/ab=2;/w/a erased;"));
    options.timeline ^= 0x5a5a5a5a00;
    CHECK(change_list(node, "/w/", &options).becomes("resync;/w/ab=2;"));
    options.every_change = 1;
    on_batch ignore{[](const confman_batch*) {}};
    confman_watch* refused = nullptr;
    if (it.kind == CONFMAN_KIND_CLIENT)
      CHECK(confman_watch_start(node, "/w/", &options, on_batch::call, &ignore, &refused) ==
            CONFMAN_ERR_COMPACTED);
    else
      CHECK(change_list(node, "/w/", &options).becomes("error 16;"));
    fails_with(confman_watch_start(node, "/w/*", nullptr, on_batch::call, &ignore, &refused),
               CONFMAN_ERR_BAD_OPTION, "not a wildcard");
    CHECK(refused == nullptr);
  });
}

TEST_CASE("C API: locks have growing fencing tokens, and announcements can be withdrawn") {
  for_each_started([](subject& it, confman_node* node) {
    confman_lock_options options{sizeof options, "first", nullptr, nullptr, 60'000};
    confman_lock *first = nullptr, *second = nullptr;
    confman_entry* holder = nullptr;
    fails_with(confman_lock_holder(node, "/locks/a", &holder), CONFMAN_ERR_NOT_FOUND, "nobody holds");
    succeeds(confman_lock_acquire(node, "/locks/a", INT64_MAX, &options, &first));
    CHECK(confman_lock_held(first, 0) == 1);
    CHECK(confman_lock_held(first, INT64_MAX) == 0);
    succeeds(confman_lock_holder(node, "/locks/a", &holder));
    CHECK(std::string(holder->value) == "first");
    confman_entry_free(holder);
    CHECK(eventually([&] {
      return confman_lock_acquire(node, "/locks/a", 0, nullptr, &second) == CONFMAN_ERR_LOCK_TAKEN;
    }));
    const owned_transaction guarded(confman_transaction_new());
    confman_transaction_expect_lock(guarded.get(), first);
    confman_transaction_put(guarded.get(), "/report", "1", 1);
    succeeds(confman_commit(node, guarded.get(), nullptr));
    const std::uint64_t fence = confman_lock_fence(first);
    confman_lock_release(first);
    succeeds(confman_lock_acquire(node, "/locks/a", -1, nullptr, &second));
    CHECK(confman_lock_fence(second) > fence);
    CHECK(confman_commit(node, guarded.get(), nullptr) == CONFMAN_ERR_COMPARE_FAILED);
    options.time_to_live_ms = -1;
    fails_with(confman_lock_acquire(node, "/locks/b", 0, &options, &first), CONFMAN_ERR_BAD_OPTION,
               "negative");

    succeeds(confman_announce(node, "/services/7", "up", 2, 0));
    CHECK(eventually([&] { return text_of(node, "/services/7") == "up"; }));
    CHECK(put_text(node, "/services/7", "down") == CONFMAN_ERR_KEY_OWNED);
    succeeds(confman_withdraw(node, "/services/7"));
    CHECK(eventually([&] { return text_of(node, "/services/7") == "(none)"; }));
    it.own.free_node();
    confman_lock_release(second);  // A lock outlives its node.
  });
}

// These settings have every type.
struct typed_settings {
  explicit typed_settings(const confman_setting_options* in)
      : whole(confman_declare_int("/s/whole", 4, 1, 64, "Worker threads", in)),
        real(confman_declare_double("/s/real", 0.5, 0, HUGE_VAL, nullptr, in)),
        pause(confman_declare_duration("/s/pause", 250, INT64_MIN, 60'000, nullptr, in)),
        flag(confman_declare_bool("/s/flag", 7, nullptr, in)),
        name(confman_declare_string("/s/name", "eu", nullptr, in)) {}

  [[nodiscard]] std::string all() const {
    char text[5];
    const std::size_t size = confman_read_string(name.get(), text, sizeof text);
    return std::to_string(confman_read_int(whole.get())) + " " +
           std::to_string(confman_read_double(real.get())) + " " +
           std::to_string(confman_read_duration_ms(pause.get())) + " " +
           std::to_string(confman_read_bool(flag.get())) + " " + text + " " + std::to_string(size);
  }

  owned_setting whole, real, pause, flag, name;
};

void check_settings(subject& it) {
  std::atomic<std::int64_t> heard{0};
  on_setting follower{[&](const confman_setting* changed) { heard = confman_read_int(changed); }};
  const typed_settings own(&it.own.in_group);
  confman_setting_options special = it.own.in_group;
  special.staged = 1;
  const owned_setting staged(confman_declare_int("/s/staged", 1, 0, 9, nullptr, &special));
  const owned_setting misnamed(confman_declare_int("s/misnamed", 3, 0, 9, nullptr, &it.own.in_group));
  CHECK(own.all() == "4 0.500000 250 1 eu 2");
  succeeds(confman_follow(own.whole.get(), on_setting::call, &follower));
  CHECK(heard == 4);
  confman_options_set_version(it.own.options, "2.4");
  confman_options_close_directory(it.own.options, "/s/");
  it.start();
  CHECK(it.own.logs("s/misnamed"));
  CHECK(confman_read_int(misnamed.get()) == 3);

  process admin;
  admin.start({{"address", it.address}}, true);
  const owned_transaction wrong(confman_transaction_new());
  confman_transaction_put(wrong.get(), "/s/whole", "65", 2);
  if (it.is_remote()) {
    fails_with(confman_validate(it.node(), wrong.get()), CONFMAN_ERR_UNSUPPORTED, "just commit");
    fails_with(confman_validate(admin.node, wrong.get()), CONFMAN_ERR_UNSUPPORTED, "just commit");
  }
  confman_node* const member = it.is_remote() ? it.member.node : it.own.node;
  REQUIRE(eventually([&] { return confman_validate(member, wrong.get()) == CONFMAN_ERR_BAD_VALUE; }, 60s));
  for (const auto& [key, value] : named_values{{"/s/whole", "0"},
                                               {"/s/real", "-1"},
                                               {"/s/pause", "2min"},
                                               {"/s/flag", "7"},
                                               {"/s/staged", "2"},
                                               {"/s/other", "1"}})
    fails_with(put_text(admin.node, key.c_str(), value), CONFMAN_ERR_BAD_VALUE, key);
  for (const auto& [key, value] : named_values{{"/s/whole", "8"},
                                               {"/s/real", "1e3"},
                                               {"/s/pause", "1.5s"},
                                               {"/s/flag", "false"},
                                               {"/s/name", "europe"}})
    succeeds(put_text(admin.node, key.c_str(), value));
  CHECK(eventually([&] { return own.all() == "8 1000.000000 1500 0 euro 6" && heard == 8; }));

  succeeds(confman_follow(own.whole.get(), nullptr, nullptr));
  succeeds(put_text(admin.node, "/s/whole", "9"));
  CHECK(eventually([&] { return confman_read_int(own.whole.get()) == 9; }));
  it.own.free_node();
  CHECK((heard == 8 && confman_read_int(own.whole.get()) == 9));
}

TEST_CASE("C API: settings follow the map, and their catalog makes members refuse invalid values") {
  for_each_kind(check_settings, false);
}

TEST_CASE("C API: a variable overrides a setting, and the log hides a secret") {
  REQUIRE(::setenv("C_API_TEST_WORKERS", "12", 1) == 0);
  process own;
  confman_setting_options options = own.in_group;
  options.environment = "C_API_TEST_WORKERS";
  const owned_setting workers(confman_declare_int("/workers", 4, 1, 64, nullptr, &options));
  CHECK(confman_read_int(workers.get()) == 12);
  options.secret = 1;
  const owned_setting pin(confman_declare_int("/pin", 1, 1, 9, nullptr, &options));
  own.start({{"dev", "1"}, {"listen", free_address()}});
  CHECK(own.logs("because the setting is secret"));
}

TEST_CASE("C API: flags override the program's defaults, and a failed start says what to do") {
  process own;
  fails_with(own.try_start({}), CONFMAN_ERR_BAD_OPTION, "CONFMAN_DEV=1");
  fails_with(process().try_start({{"diretcory", "x"}}), CONFMAN_ERR_BAD_OPTION, "did you mean directory");
  fails_with(process().try_start({}, true), CONFMAN_ERR_BAD_OPTION, "CONFMAN_ADDRESS");
  const std::string address = free_address();
  std::vector<std::string> words{"billing", "--confman-dev", "-v", "--confman-listen=" + address};
  std::vector<char*> argv;
  argv.reserve(words.size() + 1);
  for (std::string& word : words) argv.push_back(word.data());
  argv.push_back(nullptr);
  int argc = 4;
  confman_options_take_flags(own.options, &argc, argv.data());
  CHECK((argc == 2 && argv[1] == words[2] && argv[2] == nullptr));
  own.start({{"address", free_address()}});
  CHECK(own.logs("CONFMAN_ADDRESS=" + address));

  confman_node* second = nullptr;
  argv = {words[0].data(), words[3].data(), nullptr};
  words[3].replace(words[3].find('=') + 1, address.size(), free_address());
  confman_options* const options = confman_options_new();
  confman_options_set(options, "dev", "1");
  confman_options_set_settings(options, own.group);
  fails_with(confman_start("billing", &argc, argv.data(), options, &second), CONFMAN_ERR_BAD_OPTION,
             "confman_options_set_settings()");
  CHECK(argc == 1);
  fails_with(confman_connect(nullptr, nullptr, options, &second), CONFMAN_ERR_UNSUPPORTED, "start a reader");
  confman_options_free(options);
}

// The next test case runs this one in a new process.
TEST_CASE("child: a client warns about the settings of the process" * doctest::skip()) {
  const owned_setting flag(confman_declare_bool("/flag", 0, nullptr, nullptr));
  subject it(CONFMAN_KIND_CLIENT);
  it.start();
  CHECK(it.own.logs("a client does not supply them: they keep their defaults until confman_start()"));
}

// The warning ends for good once a node has had the settings of the process, and a mere fork inherits that.
TEST_CASE("C API: a client warns that it does not supply the settings of the process") {
  const char* const program = doctest::getContextOptions()->binary_name.c_str();
  const confman_test::ended child = confman_test::in_child(
      [&] { return ::execlp(program, program, "--no-skip", "--test-case=child:?a?client?warns*", nullptr); });
  CHECK_MESSAGE((child.status == 0 && child.says(" 1 passed")), child.printed);
}

TEST_CASE("C API: a reader refuses keys outside its prefix instead of missing them") {
  subject it(CONFMAN_KIND_READER);
  it.start({{"prefix", "/in/"}});
  succeeds(put_text(it.node(), "/out", "1"));
  succeeds(put_text(it.node(), "/in/a", "2"));
  confman_entry* entry = nullptr;
  confman_entries* entries = nullptr;
  fails_with(confman_get(it.node(), "/out", CONFMAN_LOCAL, &entry), CONFMAN_ERR_UNSUPPORTED,
             "CONFMAN_PREFIX");
  CHECK(confman_list(it.node(), "/out", CONFMAN_LOCAL, &entries) == CONFMAN_ERR_UNSUPPORTED);
  CHECK(confman_compare_erase(it.node(), "/out", 1, nullptr) == CONFMAN_ERR_UNSUPPORTED);
  succeeds(confman_list(it.node(), "/", CONFMAN_LOCAL, &entries));
  CHECK(entries->count == 1);
  confman_entries_free(entries);
}

TEST_CASE("C API: a node that starts before its cluster becomes ready later") {
  const std::string address = free_address();
  process late, reader, client;
  succeeds(reader.try_start({{"address", address}, {"ready-timeout", "0s"}}));
  succeeds(client.try_start({{"address", address}, {"timeout", "2s"}}, true));
  for (confman_node* const node : {reader.node.load(), client.node.load()}) {
    CHECK(confman_ready(node) == 0);
    fails_with(confman_wait_until_ready(node, 30), CONFMAN_ERR_TIMED_OUT, "30 ms");
  }
  std::int64_t age = 0;
  CHECK(confman_reader_age(reader.node, &age) == CONFMAN_ERR_UNREACHABLE);
  CHECK(put_text(client.node, "/a", "1") == CONFMAN_ERR_UNREACHABLE);
  late.start({{"dev", "1"}, {"listen", address}});
  succeeds(confman_wait_until_ready(reader.node, -1));
  CHECK(eventually([&] { return confman_ready(client.node) == 1; }, 60s));
}

// tests/net/system/test_c_api.py has the case in which the outcome is unknown.
TEST_CASE("C API: a write that fails with NO_LEADER was not applied") {
  const temporary_directory place;
  const std::string members = free_address() + "," + free_address();
  process one, two;
  const auto start = [&](process& which, const std::string& id) {
    succeeds(which.try_start({{"members", members},
                              {"id", id},
                              {"directory", place / id},
                              {"ready-timeout", "0s"},
                              {"request-timeout-ms", "1000"}}));
  };
  start(one, "1");
  // On a busy machine, the caller's own limit may pass before the member has refused the write.
  std::string key;
  int code = CONFMAN_ERR_OUTCOME_UNKNOWN;
  for (int attempt = 0; attempt < 20 && code == CONFMAN_ERR_OUTCOME_UNKNOWN; ++attempt) {
    key = "/refused/" + std::to_string(attempt);
    code = put_text(one.node, key.c_str(), "1");
  }
  fails_with(code, CONFMAN_ERR_NO_LEADER, key);
  CHECK(eventually([&] {
    int state = 0;
    std::array<char, 32> cause{};
    succeeds(confman_membership(one.node, &state, cause.data(), cause.size()));
    return state == CONFMAN_MEMBER_JOINING && std::string_view(cause.data()).find("...") != std::string::npos;
  }));
  start(two, "2");
  CHECK(eventually([&] { return text_of(one.node, key.c_str()) == "(none)"; }, 60s));
}

}  // namespace
}  // namespace confman::testing::c_tests
