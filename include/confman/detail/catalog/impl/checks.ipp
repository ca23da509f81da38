#pragma once

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "confman/detail/base/error_text.hpp"
#include "confman/detail/catalog/checks.hpp"
#include "confman/detail/catalog/described_value.hpp"
#include "confman/detail/catalog/unknown_members.hpp"
#include "confman/detail/map/key_part.hpp"
#include "confman/detail/map/layout_keys.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/settings/value_names.hpp"
#include "confman/detail/settings/value_spellings.hpp"

namespace confman::detail::catalog {

// A current_values reads the keys from either kind of map. If the values are unknown, it has no keys.
class current_values {
 public:
  using visitor = std::function<bool(std::string_view key, std::string_view value)>;

  explicit current_values(const map_view& view) noexcept : view_(&view) {}
  explicit current_values(const value_map& values) noexcept : values_(&values) {}
  explicit current_values(unknown_values) noexcept {}

  [[nodiscard]] bool known() const noexcept { return view_ != nullptr || values_ != nullptr; }
  [[nodiscard]] std::optional<std::string_view> find(std::string_view key) const {
    if (!known()) return std::nullopt;
    if (view_ != nullptr) {
      if (const record* const found = view_->find(key)) return found->value();
    } else if (const auto found = values_->find(key); found != values_->end()) {
      return found->second;
    }
    return std::nullopt;
  }
  void scan(std::string_view prefix, const visitor& visit) const {
    if (!known()) return;
    if (view_ != nullptr)
      return view_->for_each_prefix(prefix, [&](const record& one) { return visit(one.key(), one.value()); });
    for (auto one = values_->lower_bound(prefix); one != values_->end() && one->first.starts_with(prefix);
         ++one)
      if (!visit(one->first, one->second)) return;
  }

 private:
  const map_view* view_ = nullptr;
  const value_map* values_ = nullptr;
};

// A change_checker collects the changes of one branch, checks them, and continues with the next branch.
class change_checker {
 public:
  enum class subject : unsigned char { write, stored_values };

  change_checker(const catalog_set& catalogs, const current_values& now, const check_options& options,
                 subject what = subject::write)
      : catalogs_(catalogs),
        now_(now),
        options_(options),
        is_write_(what == subject::write),
        budget_(is_write_ ? max_checked_bytes : std::numeric_limits<std::size_t>::max()) {}

  void add(const change& one) {
    if (!one.key.starts_with('/')) return;
    if (!options_.warnings && !catalogs_.may_cover(one.key)) return;
    if (options_.warnings || catalogs_.closed_over(one.key) || !catalogs_.settings_over(one.key).empty())
      changes_.insert_or_assign(one.key, one);
  }

  void erase_below(std::string_view prefix) {
    for (auto one = changes_.lower_bound(prefix); one != changes_.end() && one->first.starts_with(prefix);)
      one = changes_.erase(one);
    if (!now_.known()) return assume_staged_erased(prefix);
    const auto next = catalogs_.keys().lower_bound(prefix);
    const bool has_settings = next != catalogs_.keys().end() && next->first.starts_with(prefix);
    if (!has_settings && catalogs_.settings_over(prefix).empty()) return;
    // The map refuses a transaction that needs more lookups.
    now_.scan(prefix, [&](std::string_view key, std::string_view) {
      add({key});
      return ++lookups_ <= max_transaction_lookups;
    });
  }

  void end_branch() {
    std::map<std::string_view, affected> settings;
    std::vector<std::pair<const change*, readers>> written;
    for (const auto& [key, one] : changes_) {
      if (now_.known() && now_.find(key) == one.value) continue;
      readers found = readers_of(key);
      for (const setting* const reader : found.settings) {
        affected& what = settings[reader->first];
        what.which = reader;
        what.keys.push_back(key);
        what.only_erased = what.only_erased && !one.value;
      }
      if (one.value) written.emplace_back(&one, std::move(found));
    }
    for (const auto& [key, what] : settings) check_setting(what);
    for (const auto& [one, found] : written) {
      if (!found.types.empty())
        check_members(one->key, one->value.value_or(""), found.types);
      else if (!one->ephemeral && !one->key.starts_with(layout_root))
        report_unread(one->key, found);
    }
    changes_.clear();
    lookups_ = 0;
  }

  [[nodiscard]] verdict finish() {
    end_branch();
    verdict_.declared.assign(declared_.begin(), declared_.end());
    return std::move(verdict_);
  }

 private:
  using setting = catalog_set::key_index::value_type;

  // This says who would read a key after the change.
  struct readers {
    std::vector<const setting*> settings;
    type_list types;                  // They read the key as these types.
    const setting* above = nullptr;   // This is the nearest struct or map above the key.
    const setting* hiding = nullptr;  // The key of this one has a value, which hides its fields.
    std::string missing;              // This part of the key is not a field of `owners`.
    type_list owners;
  };
  struct affected {
    const setting* which = nullptr;
    std::vector<std::string_view> keys;
    bool only_erased = true;
  };
  // A setting reads the text of its own key, or else the keys below it.
  struct input {
    std::optional<std::string_view> text;
    std::vector<field_key> keys;
  };
  using change_map = std::map<std::string_view, change, std::less<>>;

  static constexpr std::size_t bytes_per_key = 64;
  static constexpr std::size_t max_name_work = 20'000'000;  // After that, messages suggest no names.

  [[nodiscard]] static std::string shown(std::string_view key) { return detail::quoted(key, max_key_bytes); }

  // Without stored values, only a staged setting can refuse the erase of a directory, and one is enough.
  void assume_staged_erased(std::string_view prefix) {
    const auto assume = [this](const setting& one) {
      if (one.second.staged) changes_.try_emplace(one.first, change{one.first});
      return one.second.staged;
    };
    for (const setting* const above : catalogs_.settings_over(prefix))
      if (assume(*above)) return;
    const catalog_set::key_index& keys = catalogs_.keys();
    for (auto one = keys.lower_bound(prefix); one != keys.end() && one->first.starts_with(prefix); ++one)
      if (assume(*one)) return;
  }

  // The message is built only if it will be listed.
  template <class Message>
  void report(bool refuses, finding_kind kind, std::string_view key, const Message& message) {
    if (!refuses && !options_.warnings) return;
    std::vector<finding>& list = refuses ? verdict_.refusals : verdict_.warnings;
    if (list.size() == max_findings) {
      ++verdict_.unlisted;
      return;
    }
    finding one{kind, std::string(key), one_line(message())};
    const auto repeats = [&](const finding& other) { return other.message == one.message; };
    if (std::none_of(list.begin(), list.end(), repeats)) list.push_back(std::move(one));
  }

  // Returns whether the budget is exceeded, and reports that once.
  bool is_too_large(std::string_view key) {
    if (budget_.exceeded() && !std::exchange(reported_size_, true))
      report(true, finding_kind::too_large, key, [&] {
        return shown(key) + " cannot be checked, because the settings in this change need more than " +
               std::to_string(max_checked_bytes >> 20) +
               " MiB to be parsed: write smaller values, or fewer at once";
      });
    return budget_.exceeded();
  }

  [[nodiscard]] std::optional<std::string_view> value_after(const change_map& changes,
                                                            std::string_view key) const {
    const auto changed = changes.find(key);
    return changed != changes.end() ? changed->second.value : now_.find(key);
  }

  // Returns the type of the field with this path, or null.
  [[nodiscard]] static const type_description* field_at(const type_description& type, std::string_view path,
                                                        readers& found) {
    if (type.shape.kind == type_kind::opaque) return &type;
    if (type.shape.kind != type_kind::structure) return nullptr;
    const std::size_t slash = path.find('/');
    std::string name = name_of_key_part(path.substr(0, slash));
    if (const type_description* const field = type.find_field(name))
      return slash == path.npos ? field : field_at(*field, path.substr(slash + 1), found);
    if (found.owners.empty()) found.missing = name;
    if (found.missing == name) found.owners.push_back(&type);
    return nullptr;
  }

  [[nodiscard]] readers readers_of(std::string_view key) const {
    readers found;
    for (const setting* const one : catalogs_.settings_over(key)) {
      const bool is_own = one->first.size() == key.size();
      const std::size_t before = found.types.size();
      for (const declarer& by : one->second.distinct) {
        const type_description* const type =
            is_own ? &by.setting->type : field_at(by.setting->type, key.substr(one->first.size() + 1), found);
        if (type != nullptr) found.types.push_back(type);
      }
      if (!is_own && found.above == nullptr) found.above = one;
      if (found.types.size() == before) continue;
      if (!is_own && value_after(changes_, one->first)) {
        found.types.resize(before);
        found.hiding = one;
      } else {
        found.settings.push_back(one);
      }
    }
    return found;
  }

  // --- Values

  [[nodiscard]] input input_of(const setting& which, const change_map& changes) {
    input in{value_after(changes, which.first), {}};
    const auto is_struct = [](const declarer& by) {
      return by.setting->type.shape.kind == type_kind::structure;
    };
    if (in.text || std::none_of(which.second.distinct.begin(), which.second.distinct.end(), is_struct))
      return in;
    const std::string prefix = std::string(which.first) + '/';
    const auto take = [&](std::string_view key, std::string_view text) {
      in.keys.push_back({key.substr(prefix.size()), text});
      return budget_.spend(bytes_per_key);
    };
    now_.scan(prefix, [&](std::string_view key, std::string_view text) {
      return changes.contains(key) || take(key, text);
    });
    for (auto one = changes.lower_bound(prefix); one != changes.end() && one->first.starts_with(prefix);
         ++one)
      if (const std::optional<std::string_view>& text = one->second.value) take(one->first, *text);
    return in;
  }

  // Returns why the declaration refuses the input, or "".
  [[nodiscard]] std::string refusal(const setting_declaration& declared, const input& in) {
    const type_kind kind = declared.type.shape.kind;
    if (!in.text && kind == type_kind::opaque) verdict_.needs_trial = true;
    if (!in.text && kind != type_kind::structure) return {};
    if (in.text && kind != type_kind::string) budget_.spend_on(*in.text);
    for (const field_key& field : in.keys) budget_.spend_on(field.text);
    if (budget_.exceeded()) return {};
    described_value::outcome read{budget_};
    described_value target(declared.type, read);
    std::string why;
    if (!(in.text ? read_text_into(*in.text, target, why) : read_keys_into(in.keys, target, why))) return why;
    verdict_.needs_trial = verdict_.needs_trial || read.needs_trial;
    return read.needs_trial ? "" : exceeded_limit(declared, read.last, budget_);
  }

  void check_setting(const affected& what) {
    const std::string_view key = what.which->first;
    const declared_key& declared = what.which->second;
    declared_.insert(key);
    const input in = input_of(*what.which, changes_);
    if (declared.has_check && (in.text || !in.keys.empty())) verdict_.needs_trial = true;
    if (options_.warnings && declared.takes_keys && in.text && !now_.find(key)) warn_of_hidden_fields(key);
    const std::string_view changed = what.keys.size() == 1 ? what.keys.front() : key;
    for (const declarer& by : declared.distinct) {
      const std::string why = refusal(*by.setting, in);
      // Erasing keys one by one must be able to repair a value that is already refused.
      const bool passes =
          why.empty() || (what.only_erased && !refusal(*by.setting, input_of(*what.which, {})).empty());
      if (is_too_large(changed)) break;
      if (passes) continue;
      report(true, finding_kind::bad_value, changed, [&] { return explain_refusal(by, in, why); });
      break;
    }
    if (!declared.staged || options_.allow_staged) return;
    report(true, finding_kind::staged, changed, [&] {
      const auto by = std::find_if(declared.by.begin(), declared.by.end(),
                                   [](const declarer& one) { return one.setting->staged; });
      return shown(key) + " changes only by a staged rollout, as " + by->program->title() + " declares";
    });
  }

  // The change creates `key`, so its setting will no longer read the keys below it.
  void warn_of_hidden_fields(std::string_view key) {
    now_.scan(std::string(key) + '/', [&](std::string_view field, std::string_view) {
      if (!value_after(changes_, field)) return true;
      report(false, finding_kind::hidden_field, key, [&] {
        return "a value of " + shown(key) + " hides the keys below it, such as " + shown(field) +
               ", and omitted fields take their defaults: write those keys instead, or erase them";
      });
      return false;
    });
  }

  // A parser's reason may quote a part of the text.
  [[nodiscard]] std::string explain_refusal(const declarer& by, const input& in,
                                            const std::string& why) const {
    const std::string& key = by.setting->key;
    const auto is_secret = [&](const field_key& field) {
      return catalogs_.is_secret(key + '/' + std::string(field.path));
    };
    const std::string start = by.program->title() + " cannot read " +
                              (in.text ? "the value of " : "the keys below ") + shown(key) + ": ";
    if (!catalogs_.is_secret(key) && std::none_of(in.keys.begin(), in.keys.end(), is_secret))
      return start + why;
    return start + "the reason is hidden, because the value is secret. Its type is " +
           type_name(by.setting->type) + (by.setting->min || by.setting->max ? ", with limits" : "");
  }

  // --- Names

  // Returns the words of a name in lower case, each between two spaces: "db/maxRate" becomes " db max rate ".
  [[nodiscard]] static std::string words_of(std::string_view name) {
    std::string words = " ";
    bool after_lower = false;
    for (const char c : name.substr(0, max_key_bytes)) {
      const bool separates = std::string_view("/_-. ").find(c) != std::string_view::npos;
      const char lower = in_lower_case(c);
      if ((separates || (after_lower && lower != c)) && words.back() != ' ') words += ' ';
      if (!separates) words += lower;
      after_lower = lower == c;
    }
    return words.back() == ' ' ? words : words + ' ';
  }

  // Returns whether one name has all words of the other, as "number_of_workers" has "workers". The last of
  // the `given` words may be abbreviated to three letters.
  [[nodiscard]] bool is_related(std::string_view given, std::string_view name) {
    const std::string known = words_of(name);
    name_work_ += given.size() + known.size();
    if (given.size() == 1 || known.size() == 1) return false;
    const bool abbreviates = given.size() - given.rfind(' ', given.size() - 2) >= 5;
    return given.find(known) != given.npos ||
           known.find(given.substr(0, given.size() - (abbreviates ? 1 : 0))) != known.npos;
  }

  // Returns the end of a message about the unknown field `name`, which `key` has or is.
  [[nodiscard]] std::string field_advice(std::string_view key, std::string_view name,
                                         const type_list& owners) {
    constexpr std::size_t most_listed = 8;
    name = name.substr(0, max_key_bytes);
    nearest_name misspelt(name, typing_errors_in(name)), related(name);
    const std::string words = words_of(name);
    std::vector<std::string_view> fields;
    for (const type_description* const owner : owners) {
      for (const type_description& field : owner->parts) {
        if (name_work_ + misspelt.work() + related.work() >= max_name_work) break;
        const std::string_view known = std::string_view(field.field).substr(0, max_key_bytes);
        misspelt.consider(known);
        if (is_related(words, known)) related.consider(known);
        if (fields.size() <= most_listed && std::find(fields.begin(), fields.end(), known) == fields.end())
          fields.push_back(known);
      }
    }
    name_work_ += misspelt.work() + related.work();
    const std::string& nearest = misspelt.name().empty() ? related.name() : misspelt.name();
    if (!nearest.empty()) return "; the nearest is " + detail::quoted(nearest);
    std::string text;
    for (std::size_t i = 0; i < fields.size() && may_suggest(key); ++i)
      text += i == most_listed ? " and others"
                               : (i == 0 ? "; the known fields are " : ", ") + detail::quoted(fields[i]);
    return text;
  }

  [[nodiscard]] bool may_suggest(std::string_view key) const {
    return !options_.may_read || options_.may_read(key);
  }

  // Returns a declared key in `directory` whose name is related to that of `key`, or "".
  [[nodiscard]] std::string related_key(std::string_view key, std::string_view directory) {
    const std::string words = words_of(key.substr(directory.size()));
    const catalog_set::key_index& keys = catalogs_.keys();
    nearest_name nearest(key);
    for (auto one = keys.lower_bound(directory); one != keys.end() && one->first.starts_with(directory) &&
                                                 name_work_ + nearest.work() < max_name_work;
         ++one)
      if (is_related(words, one->first.substr(directory.size())) && may_suggest(one->first))
        nearest.consider(one->first);
    name_work_ += nearest.work();
    return nearest.name();
  }

  // Returns the declared key of which `key` may be a misspelling, or "". For a struct or map, the comparison
  // ignores the field's path.
  [[nodiscard]] std::string nearest_key(std::string_view key) {
    const auto search = [&](std::string_view given, std::size_t most, bool only_structs) {
      nearest_name nearest(given, most);
      for (const auto& [known, declared] : catalogs_.keys()) {
        if (name_work_ + nearest.work() >= max_name_work) break;
        if (only_structs && !declared.takes_keys)
          ++name_work_;
        else if (may_suggest(known))
          nearest.consider(known);
      }
      name_work_ += nearest.work();
      return nearest.name();
    };
    for (std::size_t end = key.size(); end != 0; end = key.rfind('/', end - 1)) {
      const std::string_view given = key.substr(0, end);
      const std::size_t most = typing_errors_in(given.substr(given.rfind('/') + 1));
      if (const std::string similar = search(given, most, end != key.size()); !similar.empty())
        return similar + std::string(key.substr(end));
    }
    return {};
  }

  void check_members(std::string_view key, std::string_view text, const type_list& types) {
    std::optional<std::set<std::string>> stored;  // These mistakes already exist.
    member_walk(budget_, [&](const unknown_member& member) {
      if (!stored) {
        std::set<std::string>& all = stored.emplace();
        member_walk(budget_, [&](const unknown_member& old) {
          all.insert(old.identity);
        }).run(now_.find(key).value_or(""), types);
      }
      if (budget_.exceeded() || stored->contains(member.identity)) return;
      report(is_write_, finding_kind::unknown_field, key, [&] {
        if (catalogs_.is_secret(key))
          return shown(key) + " has a field that no program knows. Its name is hidden, because it is secret";
        return shown(key) + " has the field " + detail::quoted(member.path) + ", which no program knows" +
               field_advice(key, member.name, member.owners);
      });
    }).run(text, types);
    is_too_large(key);
  }

  void report_unread(std::string_view key, const readers& found) {
    if (found.hiding != nullptr)
      return report(is_write_, finding_kind::hidden_field, key, [&] {
        return shown(key) + " has no effect while " + shown(found.hiding->first) +
               " has a value: change that value, or erase that key";
      });
    if (found.above != nullptr)
      return report(is_write_, finding_kind::unknown_field, key, [&] {
        return shown(key) + ": the setting " + shown(found.above->first) + " has no such field" +
               field_advice(found.above->first, found.missing, found.owners);
      });
    const bool is_new = is_write_ && !now_.find(key);
    if (const auto* const closed = catalogs_.closed_over(key))
      return report(is_new, finding_kind::unknown_key, key, [&] {
        std::string nearest = nearest_key(key);
        if (nearest.empty()) nearest = related_key(key, closed->first);
        const char* const remedy =
            ": choose a key that `confman settings` lists, or first deploy a program that declares this one";
        return shown(key) + ": no such setting" +
               (nearest.empty() ? "" : "; the nearest is " + shown(nearest)) + " (" +
               closed->second->title() + " allows only declared keys in " + shown(closed->first) + ')' +
               (is_new && nearest.empty() ? remedy : "");
      });
    if (const std::string similar = is_new ? nearest_key(key) : ""; !similar.empty())
      report(false, finding_kind::unknown_key, key,
             [&] { return shown(key) + " is not a declared setting, but resembles " + shown(similar); });
  }

  const catalog_set& catalogs_;
  const current_values now_;
  const check_options& options_;
  const bool is_write_;
  work_budget budget_;
  bool reported_size_ = false;
  std::size_t name_work_ = 0, lookups_ = 0;
  change_map changes_;
  std::set<std::string_view> declared_;
  verdict verdict_;
};

CONFMAN_DECL failure verdict::as_failure() const {
  if (refusals.empty()) return {};
  const std::size_t others = refusals.size() - 1;
  const std::string count = (refusals.size() == max_findings ? "at least " : "") + std::to_string(others);
  return {errc::bad_value,
          refusals.front().message +
              (others == 0 ? "" : " (and " + count + (others == 1 ? " more problem)" : " more problems)"))};
}

[[nodiscard]] inline verdict check_branches(const catalog_set& catalogs, std::string_view items,
                                            const current_values& now, const check_options& options) {
  if (catalogs.entries().empty()) return {};
  change_checker checker(catalogs, now, options);
  transaction_reader reader(items);
  bool owned = false, first_owned = false;  // The first branch's lease also applies to the others.
  std::size_t branches = 1;
  // The map refuses a transaction with more branches.
  for (transaction_item item; branches <= max_transaction_branches && reader.next(item);) {
    if (item.kind == item_kind::put) checker.add({item.key, item.value, owned});
    if (item.kind == item_kind::erase) checker.add({item.key});
    if (item.kind == item_kind::erase_below && item.key.starts_with('/')) checker.erase_below(item.key);
    if (item.kind == item_kind::owner) owned = item.revision != 0;
    if (item.kind != item_kind::otherwise) continue;
    checker.end_branch();
    if (branches++ == 1) first_owned = owned;
    owned = first_owned;
  }
  return checker.finish();
}

CONFMAN_DECL verdict check_transaction(const catalog_set& catalogs, std::string_view items,
                                       const map_view& now, const check_options& options) {
  return check_branches(catalogs, items, current_values(now), options);
}

CONFMAN_DECL verdict check_transaction(const catalog_set& catalogs, std::string_view items,
                                       unknown_values now, const check_options& options) {
  return check_branches(catalogs, items, current_values(now), options);
}

[[nodiscard]] inline verdict check_together(const catalog_set& catalogs, std::span<const change> changes,
                                            const current_values& now, const check_options& options) {
  change_checker checker(catalogs, now, options);
  for (const change& one : changes) checker.add(one);
  return checker.finish();
}

CONFMAN_DECL verdict check_changes(const catalog_set& catalogs, std::span<const change> changes,
                                   const map_view& now, const check_options& options) {
  return check_together(catalogs, changes, current_values(now), options);
}

CONFMAN_DECL verdict check_changes(const catalog_set& catalogs, std::span<const change> changes,
                                   const value_map& now, const check_options& options) {
  return check_together(catalogs, changes, current_values(now), options);
}

CONFMAN_DECL verdict check_changes(const catalog_set& catalogs, std::span<const change> changes,
                                   unknown_values now, const check_options& options) {
  return check_together(catalogs, changes, current_values(now), options);
}

CONFMAN_DECL verdict check_stored(const catalog_set& catalogs, const value_map& stored) {
  const value_map nothing;
  const check_options options{.allow_staged = true, .warnings = true};
  change_checker checker(catalogs, current_values(nothing), options, change_checker::subject::stored_values);
  for (const auto& [key, value] : stored) checker.add({key, value});
  return checker.finish();
}

}  // namespace confman::detail::catalog
