// Checks and prepares the text that a program writes under the key of a setting.
#pragma once

#include <mutex>
#include <string>
#include <string_view>
#include <utility>

#include "confman/detail/settings/impl/settings_registry.ipp"
#include "confman/detail/settings/json_update.hpp"
#include "confman/detail/settings/setting_value.hpp"

namespace confman::detail {

CONFMAN_DECL failure refuse_text_of(const setting_value& value, std::string_view text,
                                    const std::string& why) {
  const std::lock_guard lock(mutex_of_books());
  const key_record& record = *value.kept->key;
  return {errc::bad_value, value.kept->place + ": the setting " + detail::quoted(record.key) + " can't be " +
                               record.describe(refused_text(text, why), audience::caller)};
}

CONFMAN_DECL failure read_text_of(const setting_value& value, std::string_view text,
                                  setting_value::content& read) {
  std::string why;
  const std::lock_guard lock(mutex_of_books());
  read = value.read(text, why);
  return read ? failure() : refuse_text_of(value, text, why);
}

CONFMAN_DECL result<std::string> renew_text_of(const setting_value& value, std::string_view now,
                                               std::string_view before, const std::string& fresh,
                                               bool whole) {
  updated_json next = update_json(now, before, fresh, whole);
  setting_value::content read;  // a map that couldn't be read may have left keys behind
  const bool reads_back = !read_text_of(value, next.text, read) && value.text(*read) == fresh;
  const bool loses_fields = !next.ambiguous.empty() || (!reads_back && next.had_unknown_fields);
  if (whole || !loses_fields) return reads_back ? std::move(next.text) : std::string(fresh);

  const std::lock_guard lock(mutex_of_books());
  const key_record& record = *value.kept->key;
  const std::string part = next.ambiguous.empty() || record.secret
                               ? "a part of its value"
                               : "its element " + detail::quoted(next.ambiguous);
  return failure(
      errc::bad_value,
      value.kept->place + ": the setting " + detail::quoted(record.key) + " was not updated: " + part +
          " has fields that are unknown to this program. An update preserves such fields, but confman can't "
          "determine where they belong in the new value. Remove and add elements in separate updates, or "
          "edit the key's JSON text. To drop the unknown fields, replace the value with put()");
}

}  // namespace confman::detail
