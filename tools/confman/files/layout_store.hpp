// Reads the layout records of a cluster, and works out how a command must change them. Layouts are an aid to
// exports: if a role may not use them, or if they are damaged, a command warns and does the rest of its work.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "cluster/cluster.hpp"
#include "files/layout_records.hpp"

namespace confman::cli {

struct keys_with_layouts {
  key_list keys{};
  layouts live{};
  failure denied{};     // This error tells why the role may not read the layouts.
  bool settled = true;  // It is false if imports kept running, so the layouts may be newer than the keys.
};

// It receives lines for standard error.
using warning_sink = std::function<void(std::string_view)>;

// Calls read_keys(), which lists `directory`, and adds the layouts of the same moment.
[[nodiscard]] keys_with_layouts read_with_layouts(cluster& in, const std::string& directory,
                                                  const std::function<key_list()>& read_keys,
                                                  const warning_sink& warn);
// Returns the keys below `directory` with their layouts, of which `all` has the records.
[[nodiscard]] keys_with_layouts select_with_layouts(const key_list& all, const std::string& directory);
// Returns a source that gives `directory` the layouts that it had at `revision`.
[[nodiscard]] layout_source layouts_at(cluster& in, const std::string& directory, std::uint64_t revision);
// Returns a sentence that names the permission which a role needs for the layouts of `directory`.
[[nodiscard]] std::string layout_permission(std::string_view verbs, const std::string& directory);

// A layout_update is the change of layouts that goes with one command.
class layout_update {
 public:
  layout_update(cluster& in, layout_source source) : in_(in), source_(std::move(source)) {}

  // Reads the current records, and plans their changes. `pending` has changes of keys that are not yet made.
  [[nodiscard]] layout_plan plan_after(const plan& pending, std::size_t record_bytes = usual_record_bytes);
  // Returns changes that erase the records of some neighbouring directories that programs have erased.
  [[nodiscard]] plan plan_cleanup();
  void tell_not_stored(const failure& why);

 private:
  void warn_once(const std::string& text);

  cluster& in_;
  layout_source source_;
  std::set<std::string> told_;
};

}  // namespace confman::cli
