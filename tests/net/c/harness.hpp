// These helpers start nodes of each kind through the C API alone.
#pragma once

#include <doctest/doctest.h>

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "confman/confman.h"
#include "net/net_harness.hpp"

namespace confman::testing::c_tests {

using named_values = std::map<std::string, std::string>;

template <auto Free>
struct freeing {
  template <class Handle>
  void operator()(Handle* handle) const {
    Free(handle);
  }
};
using owned_setting = std::unique_ptr<confman_setting, freeing<confman_setting_free>>;
using owned_transaction = std::unique_ptr<confman_transaction, freeing<confman_transaction_free>>;

inline void succeeds(int code) {
  REQUIRE_MESSAGE(code == CONFMAN_OK, std::string(confman_last_error()));
}

inline void fails_with(int code, int wanted, const std::string& part) {
  const std::string message = confman_last_error();
  CHECK_MESSAGE(code == wanted, message);
  CHECK_MESSAGE(message.find(part) != std::string::npos, message, " lacks: ", part);
}

inline int put_text(confman_node* node, const char* key, const std::string& value,
                    std::uint64_t* revision = nullptr) {
  return confman_put(node, key, value.data(), value.size(), revision);
}

// Returns "(none)" for a missing key.
inline std::string text_of(confman_node* node, const char* key,
                           std::uint64_t freshness = CONFMAN_LINEARIZABLE) {
  confman_entry* entry = nullptr;
  const int code = confman_get(node, key, freshness, &entry);
  if (entry == nullptr) return code == CONFMAN_ERR_NOT_FOUND ? "(none)" : confman_last_error();
  std::string value(entry->value, entry->value_size);
  confman_entry_free(entry);
  return value;
}

// Passes a std::function as a callback and its user data.
template <class... Arguments>
struct closure {
  std::function<void(Arguments...)> body;
  static void call(void* user, Arguments... arguments) { static_cast<closure*>(user)->body(arguments...); }
};
using on_batch = closure<const confman_batch*>;
using on_setting = closure<const confman_setting*>;
using on_risk = closure<confman_lock*>;

// A node with its own group of settings and its own log.
class process {
 public:
  process() = default;
  process(const process&) = delete;
  process& operator=(const process&) = delete;
  ~process() {
    free_node();
    confman_options_free(options);
    confman_settings_free(group);
  }

  int try_start(const named_values& values, bool is_client = false) {
    for (const auto& [name, value] : values) confman_options_set(options, name.c_str(), value.c_str());
    confman_options_set_log(options, note, this);
    if (!is_client) confman_options_set_settings(options, group);
    confman_node* made = nullptr;
    const int code = is_client ? confman_connect(nullptr, nullptr, options, &made)
                               : confman_start("billing", nullptr, nullptr, options, &made);
    node = made;
    return code;
  }
  void start(const named_values& values, bool is_client = false) {
    succeeds(try_start(values, is_client));
    succeeds(confman_wait_until_ready(node, 60'000));
  }
  void free_node() { confman_free(node.exchange(nullptr)); }

  [[nodiscard]] bool logs(const std::string& part) {
    return eventually([&] {
      const std::lock_guard lock(mutex_);
      return log_.find(part) != std::string::npos;
    });
  }

  confman_settings* const group = confman_settings_new();
  const confman_setting_options in_group{sizeof in_group, group, nullptr, 0, 0};
  confman_options* const options = confman_options_new();
  std::atomic<confman_node*> node{nullptr};
  std::function<void(int severity)> on_line;  // Set it before the start.

 private:
  static void note(void* user, int severity, int, const char* message) {
    process& self = *static_cast<process*>(user);
    {
      const std::lock_guard lock(self.mutex_);
      self.log_ += std::string(message) + "\n";
    }
    if (self.on_line) self.on_line(severity);
  }

  std::mutex mutex_;
  std::string log_;
};

// A subject is a node of one kind. A reader and a client also have a member of their own.
class subject {
 public:
  explicit subject(confman_node_kind of) : kind(of) {}

  void start(named_values more = {}) {
    const named_values as_member{{"members", address}, {"directory", place_ / "data"}};
    if (is_remote()) member.start(as_member);
    if (is_remote()) more.emplace("address", address);
    if (kind == CONFMAN_KIND_MEMBER) more.insert(as_member.begin(), as_member.end());
    if (kind == CONFMAN_KIND_DEVELOPMENT) more.insert({{"dev", "1"}, {"listen", address}});
    own.start(more, kind == CONFMAN_KIND_CLIENT);
  }
  [[nodiscard]] bool is_remote() const { return kind == CONFMAN_KIND_READER || kind == CONFMAN_KIND_CLIENT; }
  [[nodiscard]] confman_node* node() const { return own.node; }

  const confman_node_kind kind;
  const std::string address = free_address();

 private:
  const temporary_directory place_;

 public:
  process member, own;
};

// Calls `test` with a subject of each kind that has not started.
inline void for_each_kind(const std::function<void(subject&)>& test, bool with_client = true) {
  for (const confman_node_kind kind :
       {CONFMAN_KIND_MEMBER, CONFMAN_KIND_READER, CONFMAN_KIND_DEVELOPMENT, CONFMAN_KIND_CLIENT}) {
    if (kind == CONFMAN_KIND_CLIENT && !with_client) continue;
    INFO("kind ", static_cast<int>(kind));
    subject one(kind);
    test(one);
  }
}

// Calls `test` with a started subject of each kind, and its node.
inline void for_each_started(const std::function<void(subject&, confman_node*)>& test) {
  for_each_kind([&](subject& it) {
    it.start();
    test(it, it.node());
  });
}

}  // namespace confman::testing::c_tests
