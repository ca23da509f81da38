#include "calls.hpp"

#if !defined(_WIN32)
#include <pthread.h>
#endif

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <map>
#include <new>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/startup/given_options.hpp"

namespace confman::detail::c_api {

// A later field must not fit into padding at the end, or `size` could not tell whether a struct has it.
static_assert(offsetof(confman_setting_options, staged) + sizeof(int) == sizeof(confman_setting_options));
static_assert(offsetof(confman_lock_options, time_to_live_ms) + 8 == sizeof(confman_lock_options));
static_assert(offsetof(confman_watch_options, timeline) + 8 == sizeof(confman_watch_options));
static_assert(offsetof(confman_entry, timestamp_us) + 8 == sizeof(confman_entry));
static_assert(offsetof(confman_entries, revision) + 8 == sizeof(confman_entries));
static_assert(offsetof(confman_batch, timeline) + 8 == sizeof(confman_batch));

namespace {

// It has no destructor, so exit handlers and the destructors of other thread-local objects may use it.
thread_local char last_error[4200];

constexpr std::pair<std::string_view, std::string_view> c_terms[] = {
    {"lock_options.wait", "wait_ms"},
    {"options.process.program", "`program`"},
    {"options.process.version", "the version"},
    {"options.process.closed", "confman_options_close_directory()"},
    {"config_map::attach()", "CONFMAN_SETTINGS_PREFIX"},
    {"reader_options.process.program", "`program`"},
    {"reader_options.process.version", "the version"},
    {"reader_options.process.closed", "confman_options_close_directory()"},
    {"cpp_only", ""},
    {"last_failure()", "the log"},
    {"status()", "`confman status`"},
    {"members()", "`confman members`"},
    {"empty_transaction", ""},
    {"holder()", "confman_lock_holder()"},
    {"attached_twice",
     "a node: stop that node first, or give this one its own group with confman_options_set_settings()"},
    {"attach_process", "confman_start() without confman_options_set_settings()"},
    {"attach_group", "confman_options_set_settings() with its group"},
};

// Returns the text of a code that the C++ API lacks, or whose remedy there does not exist here.
const char* own_text(int code) noexcept {
  switch (code) {
    case CONFMAN_OK:
      return "no error";
    case CONFMAN_ERR_STOPPED:
      return "the node has stopped, so start a new one. If it has failed, confman_wait_until_ready() returns "
             "the cause";
    case CONFMAN_ERR_WOULD_DEADLOCK:
      return "a callback cannot wait for this call, because it runs on the thread that must complete it: "
             "pass "
             "the work to another thread";
    case CONFMAN_ERR_PROCESS_FORKED:
      return "the node was started before a fork(), so its threads exist only in the parent: free it in the "
             "child, and start a node after the fork";
    case CONFMAN_ERR_BAD_OPTION:
      return "an option or argument is invalid: confman_last_error() names it";
    case CONFMAN_ERR_NOT_FOUND:
      return "the key does not exist";
    case CONFMAN_ERR_UNSUPPORTED:
      return "this kind of node, or this version of the library, cannot do that";
    case CONFMAN_ERR_OUT_OF_MEMORY:
      return "the process is out of memory";
    case CONFMAN_ERR_SYSTEM:
      return "the operating system has refused an operation, or a callback has thrown an exception";
    default:
      return nullptr;
  }
}

const std::map<int, std::string>& shared_texts() {
  static const auto* const all = [] {
    const vocabulary_scope words(c_words);
    std::map<int, std::string> texts;
    const std::string unknown = confman_category().message(CONFMAN_ERR_NOT_FOUND - 1);
    for (int code = 1; code < CONFMAN_ERR_NOT_FOUND; ++code)
      if (const std::string text = confman_category().message(code); text != unknown)
        texts.emplace(code, text);
    return new std::map<int, std::string>(std::move(texts));  // The texts must outlast the exit handlers.
  }();
  return *all;
}

}  // namespace

int code_of(std::error_code code) noexcept {
  if (!code) return CONFMAN_OK;
  if (code.category() == confman_category()) return code.value();
  return code == std::errc::not_enough_memory ? CONFMAN_ERR_OUT_OF_MEMORY : CONFMAN_ERR_SYSTEM;
}

std::optional<std::string> c_words(std::string_view code) {
  for (const auto& [known, words] : c_terms)
    if (known == code) return std::string(words);
  return startup::host_words(code);
}

std::string message_of(const failure& error) {
  const int code = code_of(error.code);
  // A write reports its exception without a text, because that would need memory.
  if (code == CONFMAN_ERR_OUTCOME_UNKNOWN && error.what.empty())
    return "the write was interrupted, probably because memory ran out, and may have been applied: read the "
           "key with CONFMAN_LINEARIZABLE before you retry";
  const bool is_replaced =
      code == CONFMAN_ERR_STOPPED || code == CONFMAN_ERR_WOULD_DEADLOCK || code == CONFMAN_ERR_PROCESS_FORKED;
  return is_replaced || error.what.empty() ? confman_error_text(code) : error.what;
}

void fail(confman_error code, std::string what) {
  throw failure_exception({std::error_code(code, confman_category()), std::move(what)});
}

int set_last_error(const char* function, int code, const char* message) noexcept {
  (void)std::snprintf(last_error, sizeof last_error, "%s: %s", function, message);
  return code;
}

failure current_failure() noexcept {
  failure found;
  found.code = std::make_error_code(std::errc::not_enough_memory);
  try {
    const std::error_code other(CONFMAN_ERR_SYSTEM, confman_category());
    try {
      throw;
    } catch (const failure_exception& thrown) {
      return {thrown.code(), thrown.what()};
    } catch (const std::bad_alloc&) {
      return found;
    } catch (const std::exception& thrown) {
      return {other, thrown.what()};
    } catch (...) {
      return {other, "a callback has thrown an exception"};
    }
  } catch (const std::bad_alloc&) {
    return found;
  }
}

int report_failure(const char* function, const failure& error) noexcept {
  const int code = code_of(error.code);
  try {
    return set_last_error(function, code, one_line(message_of(error)).c_str());
  } catch (const std::bad_alloc&) {
    return set_last_error(function, code, confman_error_text(code));
  }
}

#if defined(_WIN32)
uncancellable::uncancellable() noexcept = default;
uncancellable::~uncancellable() = default;
#else
uncancellable::uncancellable() noexcept {
  (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before_);
}
uncancellable::~uncancellable() {
  (void)pthread_setcancelstate(before_, &before_);
}
#endif

void refuse_null(const char* name) {
  fail(CONFMAN_ERR_BAD_OPTION, "the argument `" + std::string(name) + "` is null, but it is not optional");
}

std::string_view key_argument(const char* key, const char* name) {
  const std::string_view text = required(key, name);
  throw_if_failed(validate_key(text));
  return text;
}

std::string_view value_argument(const void* value, std::size_t size) {
  if (size == 0) return "";
  if (size > max_large_value_bytes)
    fail(CONFMAN_ERR_VALUE_TOO_LARGE,
         "the size of the value is " + std::to_string(size) +
             " bytes, but the limit is 128 MiB: pass its exact size, or split it");
  return {static_cast<const char*>(required(value, "value")), size};
}

std::chrono::milliseconds duration_argument(std::int64_t milliseconds) noexcept {
  constexpr std::int64_t century = std::int64_t{100} * 365 * 24 * 3'600'000;
  return std::chrono::milliseconds(std::clamp<std::int64_t>(milliseconds, 0, century));
}

void copy_struct(const void* given, void* known, std::size_t known_size, const char* name) {
  constexpr std::size_t max_size = 1024;
  std::size_t size = 0;
  std::memcpy(&size, given, sizeof size);
  // A pointer's size results from a mistaken sizeof, and would make the library ignore every field.
  if (size <= sizeof given || size > max_size || size % sizeof size != 0)
    fail(CONFMAN_ERR_BAD_OPTION, "the field `size` is " + std::to_string(size) +
                                     ": zero the struct, and set that field to sizeof(" + name + ")");
  const std::string_view all(static_cast<const char*>(given), size);
  if (all.find_first_not_of('\0', known_size) != std::string_view::npos)
    fail(CONFMAN_ERR_UNSUPPORTED, std::string(name) + " has a field that confman " CONFMAN_VERSION_STRING
                                                      " does not know: upgrade the library, or leave it 0");
  std::memcpy(known, given, std::min(size, known_size));
}

}  // namespace confman::detail::c_api

const char* confman_last_error() {
  return confman::detail::c_api::last_error;
}

const char* confman_error_text(int code) {
  if (const char* const own = confman::detail::c_api::own_text(code)) return own;
  try {
    const std::map<int, std::string>& texts = confman::detail::c_api::shared_texts();
    const auto found = texts.find(code);
    return found != texts.end() ? found->second.c_str() : "this version of confman has no such error code";
  } catch (const std::bad_alloc&) {
    return "the text of this error is unavailable, because the process is out of memory";
  }
}

const char* confman_version() {
  return CONFMAN_VERSION_STRING;
}
