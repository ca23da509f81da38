// These C functions collect a node's options, and start and stop it.
#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <vector>

#include "confman/detail/base/error_text.hpp"
#include "confman/prometheus.hpp"
#include "running_node.hpp"

#if defined(_WIN32)
#include <windows.h>
#endif

using namespace confman::detail::c_api;

struct confman_options {
  confman::option_sources sources;
  std::shared_ptr<confman::settings> group;
  confman_log_callback on_log = nullptr;
  void* log_user = nullptr;
  confman_health_callback health = nullptr;
  void* health_user = nullptr;
  confman::failure mistake;
};

namespace {

std::atomic<bool> process_has_had_node{false};  // A node has supplied the settings of the process.

// The library's threads may outlive every handle, so it must never be unloaded. Elsewhere the linker sees to
// that.
void stay_loaded() {
#if defined(_WIN32)
  HMODULE own = nullptr;
  (void)::GetModuleHandleExW(GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS | GET_MODULE_HANDLE_EX_FLAG_PIN,
                             reinterpret_cast<LPCWSTR>(&process_has_had_node), &own);
#endif
}

// The exit handler runs before the destructors of all static objects that exist at the first start. Its wait
// is limited, because the exiting thread may hold a lock that a callback needs.
void end_callbacks_at_exit() {
#if !defined(_WIN32)  // Windows ends the other threads before it runs the exit handlers of a DLL.
  [[maybe_unused]] static const int registered =
      std::atexit([] { callback_gate::close_all(std::chrono::seconds(1)); });
#endif
}

void move_flags(confman::option_sources& to, int* argc, char** argv) {
  if (argc == nullptr || argv == nullptr || *argc <= 0) return;
  if (std::find(argv, argv + *argc, nullptr) != argv + *argc)
    fail(CONFMAN_ERR_BAD_OPTION, "`argv` has fewer strings than `argc` says: pass the arguments of main()");
  for (std::string& flag : confman::take_flags(*argc, argv)) to.flags.push_back(std::move(flag));
}

std::string ask_health(confman_health_callback health, void* user) {
  char reason[257] = {};  // The last byte stays a NUL.
  if (health(user, reason, sizeof reason - 1) == 0) return "";
  return reason[0] != '\0' ? reason : "the health callback has reported a problem";
}

// Returns the sources of a node, whose callbacks pass `gate`.
confman::option_sources sources_of(const confman_options& given, int* argc, char** argv,
                                   const std::shared_ptr<callback_gate>& gate) {
  throw_if_failed(given.mistake);
  confman::option_sources from = given.sources;
  move_flags(from, argc, argv);
  if (given.on_log != nullptr)
    from.on_log = [gate, on_log = given.on_log, user = given.log_user](const confman::event& line) {
      gate->pass(
          [&] { on_log(user, static_cast<int>(line.severity), code_of(line.code), line.what.c_str()); });
    };
  if (given.health != nullptr)
    from.process.health = [gate, health = given.health, user = given.health_user] {
      std::string reason;
      gate->pass([&] { reason = ask_health(health, user); });
      return reason;
    };
  return from;
}

// `make` takes the options and the node's gate, and returns the running_node.
template <class Make>
int start_node(const char* function, const confman_options* options, confman_node** node, Make make) {
  clear_output(node);
  return attempt(function, [&] {
    required(node, "node");
    stay_loaded();
    end_callbacks_at_exit();
    auto handle = std::make_unique<confman_node>();
    const auto gate = std::make_shared<callback_gate>();
    // A log callback may free the caller's options.
    handle->running = make(options != nullptr ? *options : confman_options(), gate);
    *node = handle.release();
  });
}

// A probe has no errors, so the thread's last message stays.
template <class Ask>
int probe(confman_node* node, Ask ask) {
  if (node == nullptr) return 0;
  const uncancellable throughout;
  try {
    const running_node::use active(node->running);
    return ask(*active) ? 1 : 0;
  } catch (const std::exception&) {
    return 0;
  }
}

}  // namespace

extern "C" {

confman_options* confman_options_new() {
  return new_handle<confman_options>(__func__);
}

void confman_options_free(confman_options* options) {
  delete options;
}

void confman_options_set(confman_options* options, const char* name, const char* value) {
  build(__func__, options,
        [&](confman_options& o) { o.sources.defaults[required(name, "name")] = required(value, "value"); });
}

void confman_options_take_flags(confman_options* options, int* argc, char** argv) {
  build(__func__, options,
        [&](confman_options& o) { move_flags(o.sources, required(argc, "argc"), required(argv, "argv")); });
}

void confman_options_set_version(confman_options* options, const char* version) {
  build(__func__, options,
        [&](confman_options& o) { o.sources.process.version = required(version, "version"); });
}

void confman_options_set_strict(confman_options* options) {
  build(__func__, options, [](confman_options& o) { o.sources.process.strict = true; });
}

void confman_options_close_directory(confman_options* options, const char* directory) {
  build(__func__, options,
        [&](confman_options& o) { o.sources.process.closed.emplace_back(required(directory, "directory")); });
}

void confman_options_set_settings(confman_options* options, confman_settings* group) {
  build(__func__, options, [&](confman_options& o) { o.group = required(group, "group")->group; });
}

void confman_options_set_log(confman_options* options, confman_log_callback on_log, void* user) {
  if (options == nullptr) return;
  options->on_log = on_log;
  options->log_user = user;
}

void confman_options_set_health(confman_options* options, confman_health_callback health, void* user) {
  if (options == nullptr) return;
  options->health = health;
  options->health_user = user;
}

int confman_start(const char* program, int* argc, char** argv, const confman_options* options,
                  confman_node** node) {
  return start_node(__func__, options, node, [&](const confman_options& given, const auto& gate) {
    if (*required(program, "program") == '\0')
      fail(CONFMAN_ERR_BAD_OPTION, "`program` is empty: pass the name of your program, such as \"billing\"");
    confman::option_sources from = sources_of(given, argc, argv, gate);
    from.process.program = program;
    from.only_prints_help = argc != nullptr && confman::detail::startup::asks_for_help(*argc, argv);
    confman::node_config config = *confman::read_node_config(from);
    if (!given.group) process_has_had_node = true;
    return std::make_shared<running_node>(gate, std::move(config),
                                          given.group ? *given.group : confman::settings::of_process());
  });
}

int confman_connect(int* argc, char** argv, const confman_options* options, confman_node** node) {
  return start_node(__func__, options, node, [&](const confman_options& given, const auto& gate) {
    if (given.group || given.health != nullptr || !given.sources.process.closed.empty())
      fail(CONFMAN_ERR_UNSUPPORTED,
           "a client has no copy of the map, so it has no settings, health callback or closed directories: "
           "remove these options, or start a reader with confman_start()");
    confman::client_options config = *confman::read_client_options(sources_of(given, argc, argv, gate));
    if (!process_has_had_node && !confman::settings::of_process().explain().empty())
      config.on_log({confman::severity::warning, confman::event_kind::host, confman::errc::bad_option,
                     "this process has declared settings, but a client does not supply them: they keep their "
                     "defaults until confman_start() starts a member or a reader"});
    return std::make_shared<running_node>(gate, std::move(config));
  });
}

int confman_kind(const confman_node* node) {
  return node != nullptr ? node->running->kind() : 0;
}

int confman_after_fork(confman_node* node) {
  return attempt(__func__, [&] {
    std::shared_ptr<running_node>& running = required(node, "node")->running;
    if (running->is_inherited())
      confman::detail::keep_for_ever(std::exchange(running, std::make_shared<running_node>(running.get())));
  });
}

int confman_ready(confman_node* node) {
  return probe(node, [](running_node& of) { return of.ready(); });
}

int confman_has_values(confman_node* node) {
  return probe(node, [](running_node& of) { return of.has_values(); });
}

int confman_membership(confman_node* node, int* state, char* cause, size_t size) {
  static_assert(CONFMAN_MEMBER_SUSPENDED == static_cast<int>(confman::member_state::suspended));
  clear_output(state);
  if (cause != nullptr && size != 0) *cause = '\0';
  return attempt_on(__func__, node, [&](running_node& of) {
    const confman::membership_status now = of.membership();
    *required(state, "state") = static_cast<int>(now.state);
    if (size == 0) return;
    const std::string text = confman::detail::one_line(now.cause.what, std::max<size_t>(size - 1, 16));
    cause[text.copy(required(cause, "cause"), size - 1)] = '\0';
  });
}

int confman_wait_until_ready(confman_node* node, int64_t limit_ms) {
  return attempt_on(__func__, node, [&](running_node& of) {
    of.wait_until_ready(duration_argument(limit_ms < 0 ? INT64_MAX : limit_ms));
  });
}

int confman_reader_age(confman_node* node, int64_t* age_ms) {
  clear_output(age_ms);
  return attempt_on(__func__, node, [&](running_node& of) {
    required(age_ms, "age_ms");
    if (of.as_reader() == nullptr)
      fail(CONFMAN_ERR_UNSUPPORTED,
           "only a reader has an age: on a member or client, read with CONFMAN_LINEARIZABLE to be current");
    const std::optional<std::chrono::milliseconds> age = of.as_reader()->age();
    if (!age)
      fail(CONFMAN_ERR_UNREACHABLE,
           "the reader has not heard from a source yet, so its age is unknown: check that the members run");
    *age_ms = age->count();
  });
}

int confman_metrics(confman_node* node, char** text) {
  clear_output(text);
  return attempt_on(__func__, node, [&](running_node& of) {
    required(text, "text");
    if (of.map() == nullptr)
      fail(CONFMAN_ERR_UNSUPPORTED,
           "a client has no metrics: run `confman metrics` for those of the members");
    const std::string made = confman::to_prometheus(of.map()->metrics());
    *text = new char[made.size() + 1]();
    made.copy(*text, made.size());
  });
}

void confman_text_free(char* text) {  // NOLINT(readability-non-const-parameter): the caller gives it up
  delete[] text;
}

void confman_stop(confman_node* node) {
  if (node != nullptr) node->running->stop();
}

void confman_free(confman_node* node) {
  confman_stop(node);
  delete node;
}

}  // extern "C"
