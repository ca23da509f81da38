#include "crash_loop.hpp"

#include "confman/detail/wire/sip_hash.hpp"

namespace confman::detail::startup {

setting_revisions revisions_of(const map_view& view, const std::vector<std::string>& keys,
                               std::uint64_t after) {
  setting_revisions found;
  const auto add = [&](const record& one) {
    found.digest += sip_hash(one.modify_revision(), 0, one.key());
    if (one.modify_revision() > after) found.newer.emplace_back(one.key());
    return true;
  };
  for (const std::string& key : keys) {
    if (const record* const own = view.find(key)) add(*own);
    view.for_each_prefix(key + '/', add);
  }
  return found;
}

}  // namespace confman::detail::startup
