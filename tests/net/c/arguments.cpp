// Null arguments, structs of other versions, and error codes.
#include <cstddef>
#include <cstring>

#include "harness.hpp"

namespace confman::testing::c_tests {
namespace {

void refuses_null(int code, const std::string& name) {
  fails_with(code, CONFMAN_ERR_BAD_OPTION, "`" + name + "` is null");
}

// Every call lacks the argument `name`, which is `node` or `key`.
void check_calls_without(const std::string& name, confman_node* node, const char* key) {
  confman_entry* entry = nullptr;
  confman_entries* entries = nullptr;
  confman_lock* lock = nullptr;
  confman_watch* watch = nullptr;
  const std::string prefix = name == "key" ? "prefix" : name;
  refuses_null(confman_get(node, key, CONFMAN_LOCAL, &entry), name);
  refuses_null(confman_list(node, key, CONFMAN_LOCAL, &entries), prefix);
  refuses_null(confman_put(node, key, "", 0, nullptr), name);
  refuses_null(confman_erase(node, key, nullptr), name);
  refuses_null(confman_compare_exchange(node, key, 0, "", 0, nullptr), name);
  refuses_null(confman_compare_erase(node, key, 0, nullptr), name);
  refuses_null(confman_lock_acquire(node, key, 0, nullptr, &lock), name);
  refuses_null(confman_lock_holder(node, key, &entry), name);
  refuses_null(confman_announce(node, key, "", 0, 0), name);
  refuses_null(confman_withdraw(node, key), name);
  refuses_null(confman_watch_start(node, key, nullptr, on_batch::call, nullptr, &watch), prefix);
  CHECK((entry == nullptr && entries == nullptr && lock == nullptr && watch == nullptr));
}

TEST_CASE("C API: a null handle gives an error or does nothing") {
  check_calls_without("node", nullptr, "/a");
  std::int64_t age = 1;
  refuses_null(confman_wait_until_ready(nullptr, 0), "node");
  refuses_null(confman_reader_age(nullptr, &age), "node");
  int state = 0;
  refuses_null(confman_membership(nullptr, &state, nullptr, 0), "node");
  refuses_null(confman_after_fork(nullptr), "node");
  CHECK(confman_has_values(nullptr) == 0);
  refuses_null(confman_commit(nullptr, nullptr, nullptr), "node");
  refuses_null(confman_validate(nullptr, nullptr), "node");
  refuses_null(confman_follow(nullptr, on_setting::call, nullptr), "setting");
  CHECK((age == 0 && confman_kind(nullptr) == 0 && confman_ready(nullptr) == 0));
  CHECK((confman_lock_held(nullptr, 0) == 0 && confman_lock_fence(nullptr) == 0));
  CHECK((confman_read_int(nullptr) == 0 && confman_read_double(nullptr) == 0));
  CHECK((confman_read_duration_ms(nullptr) == 0 && confman_read_bool(nullptr) == 0));
  char text[] = "old";
  CHECK((confman_read_string(nullptr, text, sizeof text) == 0 && text[0] == '\0'));
  confman_options_set(nullptr, "dev", "1");
  confman_options_take_flags(nullptr, nullptr, nullptr);
  confman_options_set_version(nullptr, "1");
  confman_options_set_strict(nullptr);
  confman_options_close_directory(nullptr, "/a/");
  confman_options_set_settings(nullptr, nullptr);
  confman_options_set_log(nullptr, nullptr, nullptr);
  confman_options_set_health(nullptr, nullptr, nullptr);
  confman_transaction_expect(nullptr, "/a", 0);
  confman_transaction_expect_value(nullptr, "/a", "", 0);
  confman_transaction_expect_lock(nullptr, nullptr);
  confman_transaction_put(nullptr, "/a", "", 0);
  confman_transaction_erase(nullptr, "/a");
  confman_transaction_erase_below(nullptr, "/a/");
  confman_transaction_note(nullptr, "alice", "");
  confman_stop(nullptr);
  confman_free(nullptr);
  confman_options_free(nullptr);
  confman_setting_free(nullptr);
  confman_settings_free(nullptr);
  confman_entry_free(nullptr);
  confman_entries_free(nullptr);
  confman_lock_release(nullptr);
  confman_transaction_free(nullptr);
  confman_watch_free(nullptr);
}

TEST_CASE("C API: a null argument of a node's call gives an error that names it") {
  for_each_started([](subject&, confman_node* node) {
    check_calls_without("key", node, nullptr);
    confman_watch* watch = nullptr;
    refuses_null(confman_get(node, "/a", CONFMAN_LOCAL, nullptr), "entry");
    refuses_null(confman_list(node, "/", CONFMAN_LOCAL, nullptr), "entries");
    refuses_null(confman_put(node, "/a", nullptr, 1, nullptr), "value");
    refuses_null(confman_compare_exchange(node, "/a", 0, nullptr, 1, nullptr), "value");
    refuses_null(confman_announce(node, "/a", nullptr, 1, 0), "value");
    refuses_null(confman_lock_acquire(node, "/a", 0, nullptr, nullptr), "lock");
    refuses_null(confman_lock_holder(node, "/a", nullptr), "entry");
    refuses_null(confman_reader_age(node, nullptr), "age_ms");
    refuses_null(confman_commit(node, nullptr, nullptr), "transaction");
    refuses_null(confman_validate(node, nullptr), "transaction");
    refuses_null(confman_watch_start(node, "/", nullptr, nullptr, nullptr, &watch), "on_batch");
    refuses_null(confman_watch_start(node, "/", nullptr, on_batch::call, nullptr, nullptr), "watch");
    const std::multimap<std::string, void (*)(confman_transaction*)> mistakes{
        {"key", [](confman_transaction* t) { confman_transaction_expect(t, nullptr, 0); }},
        {"key", [](confman_transaction* t) { confman_transaction_expect_value(t, nullptr, "", 0); }},
        {"value", [](confman_transaction* t) { confman_transaction_expect_value(t, "/a", nullptr, 1); }},
        {"lock", [](confman_transaction* t) { confman_transaction_expect_lock(t, nullptr); }},
        {"key", [](confman_transaction* t) { confman_transaction_put(t, nullptr, "", 0); }},
        {"value", [](confman_transaction* t) { confman_transaction_put(t, "/a", nullptr, 1); }},
        {"key", [](confman_transaction* t) { confman_transaction_erase(t, nullptr); }},
        {"directory", [](confman_transaction* t) { confman_transaction_erase_below(t, nullptr); }},
        {"actor", [](confman_transaction* t) { confman_transaction_note(t, nullptr, nullptr); }}};
    for (const auto& [name, make] : mistakes) {
      const owned_transaction partial(confman_transaction_new());
      confman_transaction_put(partial.get(), "/a", "1", 1);
      make(partial.get());
      refuses_null(confman_commit(node, partial.get(), nullptr), name);
    }
    CHECK(text_of(node, "/a") == "(none)");
  });
}

TEST_CASE("C API: the start reports a null argument of its options") {
  confman_node* node = nullptr;
  refuses_null(confman_start(nullptr, nullptr, nullptr, nullptr, &node), "program");
  refuses_null(confman_start("billing", nullptr, nullptr, nullptr, nullptr), "node");
  refuses_null(confman_connect(nullptr, nullptr, nullptr, nullptr), "node");
  fails_with(confman_start("", nullptr, nullptr, nullptr, &node), CONFMAN_ERR_BAD_OPTION, "is empty");
  static int argc = 2;
  char* argv[] = {nullptr, nullptr};
  fails_with(confman_start("billing", &argc, argv, nullptr, &node), CONFMAN_ERR_BAD_OPTION, "`argv`");
  const std::map<std::string, void (*)(confman_options*)> mistakes{
      {"name", [](confman_options* o) { confman_options_set(o, nullptr, ""); }},
      {"value", [](confman_options* o) { confman_options_set(o, "dev", nullptr); }},
      {"argv", [](confman_options* o) { confman_options_take_flags(o, &argc, nullptr); }},
      {"version", [](confman_options* o) { confman_options_set_version(o, nullptr); }},
      {"directory", [](confman_options* o) { confman_options_close_directory(o, nullptr); }},
      {"group", [](confman_options* o) { confman_options_set_settings(o, nullptr); }}};
  for (const auto& [name, make] : mistakes) {
    process own;
    make(own.options);
    refuses_null(own.try_start({{"dev", "1"}, {"listen", "127.0.0.1:0"}}), name);
  }
}

TEST_CASE("C API: the start names a wrong version or closed directory in the terms of C") {
  process of_version, of_directory;
  confman_options_set_version(of_version.options, "\n");
  fails_with(of_version.try_start({{"dev", "1"}, {"listen", free_address()}}), CONFMAN_ERR_BAD_OPTION,
             "the version '");
  confman_options_close_directory(of_directory.options, "billing");
  fails_with(of_directory.try_start({{"dev", "1"}, {"listen", free_address()}}), CONFMAN_ERR_BAD_OPTION,
             "confman_options_close_directory(): 'billing'");
}

TEST_CASE("C API: a setting needs a key, and reads as 0 through the function of another type") {
  CHECK(confman_declare_int(nullptr, 1, 0, 9, nullptr, nullptr) == nullptr);
  CHECK(confman_declare_double(nullptr, 1, 0, 9, nullptr, nullptr) == nullptr);
  CHECK(confman_declare_duration(nullptr, 1, 0, 9, nullptr, nullptr) == nullptr);
  CHECK(confman_declare_bool(nullptr, 1, nullptr, nullptr) == nullptr);
  CHECK(confman_declare_string(nullptr, "", nullptr, nullptr) == nullptr);
  CHECK(confman_declare_string("/a", nullptr, nullptr, nullptr) == nullptr);
  refuses_null(CONFMAN_ERR_BAD_OPTION, "initial");
  const process own;
  const owned_setting text(confman_declare_string("/a", "four", nullptr, &own.in_group));
  CHECK(confman_read_string(text.get(), nullptr, 9) == 4);
  CHECK(confman_read_int(text.get()) == 0);
  fails_with(0, 0, "confman_read_int: the setting has another type");
}

// Calls `use` with copies of `known` as other versions would declare it. The sanitizers check the sizes.
template <class Struct, class Use>
void check_versions_of(const Struct& known, Use use) {
  const auto with = [&](std::size_t allocated, std::size_t size, std::uint64_t unknown_field) {
    std::vector<std::uint64_t> words(allocated / 8, unknown_field);
    std::memcpy(words.data(), &known, std::min(allocated, sizeof known));
    std::memcpy(words.data(), &size, sizeof size);
    return use(reinterpret_cast<const Struct*>(words.data()));
  };
  const std::size_t longer = (sizeof known + 23) / 8 * 8;
  for (std::size_t shorter = 16; shorter <= sizeof known; shorter += 8) CHECK(with(shorter, shorter, 0));
  CHECK(with(longer, longer, 0));
  CHECK_FALSE(with(longer, longer, 1));
  fails_with(0, 0, "upgrade the library");
  for (const std::size_t wrong : {std::size_t{0}, sizeof(void*), std::size_t{17}, SIZE_MAX - 7}) {
    CHECK_FALSE(with(8, wrong, 0));
    fails_with(0, 0, "set that field to sizeof(confman_");
  }
}

TEST_CASE("C API: it accepts shorter and longer structs, unless they need a field that it lacks") {
  subject it(CONFMAN_KIND_DEVELOPMENT);
  it.start();
  succeeds(put_text(it.node(), "/a", "7"));
  check_versions_of(it.own.in_group, [](const confman_setting_options* options) {
    const owned_setting made(confman_declare_int("/a", 1, 0, 9, nullptr, options));
    return made && confman_read_int(made.get()) == 7;
  });
  const confman_lock_options of_lock{sizeof of_lock, "me", nullptr, nullptr, 60'000};
  check_versions_of(of_lock, [&](const confman_lock_options* options) {
    confman_lock* lock = nullptr;
    if (confman_lock_acquire(it.node(), "/locks/a", -1, options, &lock) != CONFMAN_OK) return false;
    const bool lasts_longer = confman_lock_held(lock, 11'000) == 1;
    confman_lock_release(lock);
    return lasts_longer == (options->size >= sizeof of_lock);
  });
  on_batch ignore{[](const confman_batch*) {}};
  const confman_watch_options of_watch{sizeof of_watch, 1, 0, 1, 0, 0};
  check_versions_of(of_watch, [&](const confman_watch_options* options) {
    confman_watch* watch = nullptr;
    const int code = confman_watch_start(it.node(), "/a", options, on_batch::call, &ignore, &watch);
    confman_watch_free(watch);
    return code == CONFMAN_OK;
  });
}

TEST_CASE("C API: every code has a text, and each thread has its own last error") {
  const std::string unknown = confman_error_text(-1);
  for (int code = CONFMAN_OK; code <= CONFMAN_ERR_SYSTEM; ++code)
    CHECK((confman_error_text(code) != unknown) ==
          (code <= CONFMAN_ERR_UNREACHABLE || code >= CONFMAN_ERR_NOT_FOUND));
  CHECK(confman_error_text(CONFMAN_ERR_KEY_EMPTY) == make_error_code(errc::key_empty).message());
  CHECK(std::string(confman_version()) == CONFMAN_VERSION_STRING);
  const int code = confman_erase(nullptr, "/a", nullptr);
  std::thread([] {
    CHECK(*confman_last_error() == '\0');
    refuses_null(confman_follow(nullptr, nullptr, nullptr), "setting");
  }).join();
  CHECK(confman_ready(nullptr) == 0);
  CHECK(std::string(confman_last_error()).starts_with("confman_erase: "));
  refuses_null(code, "node");
}

}  // namespace
}  // namespace confman::testing::c_tests
