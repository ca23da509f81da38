// These types write a setting to the keys that it reads: its own key, or the keys below it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/config_map/config_map_parts.hpp"
#include "confman/edit.hpp"
#include "confman/error.hpp"
#include "confman/transaction.hpp"

namespace confman::detail {

class pinnable;
class setting_value;

// This class holds the state of one put() or update() of a setting, across its attempts.
// Thread safety: One thread may use it at a time.
class setting_update {
 public:
  // The function returns the edit of the setting's own key, whose text is `now`. `from_keys` is the value
  // that the keys below it hold, or null.
  using change_function = std::function<result<edit>(std::optional<std::string_view> now,
                                                     const std::shared_ptr<const pinnable>& from_keys)>;

  // `whole` is true for put(). If `key` or `refused` holds an error, the write fails with it.
  CONFMAN_DECL setting_update(const map_reader& map, const setting_value& value,
                              const result<std::string>& key, bool whole, const failure& refused);

  [[nodiscard]] const std::string& key() const noexcept { return key_; }
  // Returns why the write fails, as far as that is known.
  [[nodiscard]] const failure& refusal() const noexcept { return refusal_; }

  // Plans one attempt of an update loop. After a refusal it returns a put, which prepare() then fails.
  [[nodiscard]] CONFMAN_DECL edit plan(std::optional<std::string_view> now, const change_function& change);
  // Encodes the write that plan() has returned.
  [[nodiscard]] CONFMAN_DECL result<prepared_write> prepare(const options& limits,
                                                            const planned_update& planned) const;

 private:
  [[nodiscard]] CONFMAN_DECL result<edit> plan_fields(const change_function& change, bool confirmed);

  const map_reader& map_;  // It is used only while the node is alive.
  std::shared_ptr<const setting_value> value_;
  std::string key_;
  const bool whole_;
  const bool doomed_;  // The write was refused before it read anything.
  failure refusal_;
  bool kept_ = false;  // The last plan kept the key, so the next one follows a linearizable read.
  std::optional<transaction> fields_;  // It replaces the write of the setting's own key.
};

// This is the store for update_steps.
struct setting_update_store : map_update_store {
  std::shared_ptr<const setting_update> update;

  template <class Handler>
  void write(const std::shared_ptr<any_node>& node, const std::string& /*key*/, const planned_update& plan,
             Handler& handler) const {
    initiate_write<any_node>{node}(std::move(handler), update->prepare(limits(), plan));
  }
};

}  // namespace confman::detail
