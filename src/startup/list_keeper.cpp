#include "confman/detail/startup/list_keeper.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "confman/detail/wire/archive.hpp"

namespace confman::detail::startup {

namespace {

constexpr std::uint8_t record_version = 1;
constexpr std::size_t max_gone = 64;
constexpr std::chrono::seconds retry_interval{1};

const member* member_at(const configuration& members, const std::string& address) {
  for (const node_id id : members.ids())
    if (const member* const each = members.find_member(id); each->address == address) return each;
  return nullptr;
}

}  // namespace

std::string encode(const list_record& record) {
  std::string bytes;
  bounded_writer out(bytes);
  out(record_version, static_cast<std::uint32_t>(record.lists.size()));
  for (const auto& [id, list] : record.lists) out(id, list);
  out(static_cast<std::uint32_t>(record.marks.size()));
  for (const auto& [address, mark] : record.marks) out(address, static_cast<std::uint8_t>(mark));
  return bytes;
}

std::optional<list_record> decode_list_record(std::string_view bytes) {
  list_record record;
  if (bytes.empty()) return record;
  bounded_reader in(bytes);
  std::uint8_t written = 0;
  std::uint32_t count = 0;
  for (in(written, count); in.ok() && written == record_version && count != 0; --count) {
    std::uint64_t id = 0;
    in(id);
    in(record.lists[id]);
  }
  for (in(count); in.ok() && written == record_version && count != 0; --count) {
    std::string address;
    std::uint8_t mark = 0;
    in(address, mark);
    if (mark > static_cast<std::uint8_t>(list_mark::gone)) return std::nullopt;
    record.marks[address] = static_cast<list_mark>(mark);
  }
  return in.ok() && written == record_version ? std::optional(std::move(record)) : std::nullopt;
}

bool list_keeper::lists(const std::string& address) const {
  return std::binary_search(entries_.begin(), entries_.end(), address);
}

std::vector<std::string> list_keeper::dropped() const {
  std::vector<std::string> addresses;
  if (!record_) return addresses;
  for (const auto& [address, mark] : record_->marks)
    if (mark != list_mark::listed) addresses.push_back(address);
  return addresses;
}

void list_keeper::step(const stored_list& stored, const node_status& own, bool has_added_itself,
                       instant now) {
  if (std::exchange(revision_, stored.revision) != stored.revision) {
    record_ = decode_list_record(stored.bytes);
    next_write_ = now;
  }
  const bool is_alone = revision_ == 0 && own.members.ids().size() == 1;
  if (entries_.empty() || !record_ || is_alone || own.change_under_way || !own.members.contains(own.id))
    return;

  list_record next = *record_;
  report(next, own, has_added_itself);
  std::optional<member> leaving;
  if (own.role == role::leader) {
    tidy(next, own.members);
    leaving = choose_removal(next, own, now);
  } else {
    pause();
  }
  // The mark comes first, because a removal without it would count as an operator's.
  if (next != *record_) {
    if (now < next_write_) return;
    next_write_ = now + retry_interval;
    acts_.store_list({revision_, encode(next)});
  } else if (leaving && now >= next_removal_) {
    next_removal_ = now + retry_interval;
    acts_.remove_member(*leaving);
  }
}

// A member that an operator has added lists itself too, so its own list proves nothing.
void list_keeper::report(list_record& next, const node_status& own, bool has_added_itself) const {
  next.lists[own.id.value()] = entries_;
  for (const node_id id : own.members.ids()) {
    const std::string& address = own.members.find_member(id)->address;
    if (!lists(address) || (id == own.id && !has_added_itself)) continue;
    list_mark& mark = next.marks[address];
    if (mark == list_mark::gone) mark = list_mark::listed;
  }
}

void list_keeper::tidy(list_record& next, const configuration& members) const {
  std::erase_if(next.lists, [&](const auto& each) { return !members.contains(node_id(each.first)); });
  const auto is_reported = [&](const std::string& address) {
    return std::any_of(next.lists.begin(), next.lists.end(), [&](const auto& each) {
      return std::binary_search(each.second.begin(), each.second.end(), address);
    });
  };
  std::size_t gone = 0;
  for (auto each = next.marks.begin(); each != next.marks.end();) {
    const bool is_member = member_at(members, each->first) != nullptr;
    if (each->second == list_mark::leaving && !is_member) each->second = list_mark::gone;
    const bool is_obsolete = each->second == list_mark::gone ? is_member || ++gone > max_gone
                                                             : each->second == list_mark::listed &&
                                                                   !is_member && !is_reported(each->first);
    each = is_obsolete ? next.marks.erase(each) : std::next(each);
  }
}

// Returns the marked members that no running member lists. They may be needed for the majority while a
// listed member is down. While a listed machine has not joined, only dead ones leave, and three voters stay.
list_keeper::finding list_keeper::find_unlisted(const node_status& own,
                                                const std::set<node_id>& healthy) const {
  std::set<std::string> marked, listed;
  std::string obstacle;
  for (const node_id id : own.members.ids()) {
    const std::string& address = own.members.find_member(id)->address;
    if (record_->marks.contains(address)) marked.insert(address);
    if (!healthy.contains(id)) continue;
    const auto reported = record_->lists.find(id.value());
    if (reported == record_->lists.end()) {
      if (!marked.contains(address)) continue;
      return {{}, "the member at " + address + " reports no list. Deploy this release to it"};
    }
    listed.insert(reported->second.begin(), reported->second.end());
    if (reported->second != entries_)
      obstacle = "the member at " + address + " has another list. Deploy the same list to all members";
  }
  std::size_t voters = 0;
  bool is_complete = true;
  for (const std::string& address : listed) {
    const member* const found = member_at(own.members, address);
    const auto mark = record_->marks.find(address);
    const bool was_removed = !found && mark != record_->marks.end() && mark->second == list_mark::listed;
    const bool is_down = found && !healthy.contains(found->id), is_missing = !found && !was_removed;
    // If only another list has the address, that list is the cause.
    if ((is_down || is_missing) && lists(address))
      obstacle = "the listed machine " + address + (is_down ? " is down or behind" : " has not joined") +
                 ". Start it, or unlist it";
    if (is_down) return {{}, std::move(obstacle)};
    is_complete = is_complete && !is_missing;
    if (found && own.members.is_voter(found->id)) ++voters;
    marked.erase(address);
  }
  if (voters == 0) return {{}, "no listed machine is a voter. Promote one"};
  if (!is_complete && voters < 3) return {{}, std::move(obstacle)};
  if (!is_complete)
    std::erase_if(marked, [&](const std::string& address) {
      return healthy.contains(member_at(own.members, address)->id);
    });
  return {std::move(marked), std::move(obstacle)};
}

void list_keeper::note_delay(std::string why, instant now) {
  if (why != delay_) report_delay_at_ = now + reporting_time;
  delay_ = std::move(why);
  if (delay_.empty() || !report_delay_at_ || now < *report_delay_at_) return;
  report_delay_at_.reset();
  acts_.on_delayed_removal(delay_);
}

std::optional<member> list_keeper::choose_removal(list_record& next, const node_status& own, instant now) {
  const auto candidate = std::find_if(next.marks.begin(), next.marks.end(), [&](const auto& each) {
    return !lists(each.first) && member_at(own.members, each.first);
  });
  const bool has_candidate = candidate != next.marks.end();
  std::set<node_id> healthy = has_candidate ? acts_.healthy_peers() : std::set<node_id>();
  healthy.insert(own.id);
  finding found = has_candidate ? find_unlisted(own, healthy) : finding();
  std::set<std::string>& unlisted = found.unlisted;
  std::erase_if(unlisted,
                [&](const std::string& address) { return lists(address) || !next.marks.contains(address); });
  for (auto& [address, mark] : next.marks)
    if (mark == list_mark::leaving && !unlisted.contains(address)) mark = list_mark::listed;
  note_delay(
      unlisted.empty() && !found.obstacle.empty()
          ? "CONFMAN_MEMBERS lacks " + candidate->first + ", but that member stays, because " + found.obstacle
          : std::string(),
      now);
  if (unlisted.empty()) return agreed_.reset(), std::nullopt;

  const bool continues =
      agreed_ && agreed_->term == own.term &&
      std::includes(agreed_->unlisted.begin(), agreed_->unlisted.end(), unlisted.begin(), unlisted.end());
  if (!continues) agreed_ = {own.term, unlisted, now};
  if (now < agreed_->since + settling_time) return std::nullopt;
  // Those that are down leave first, because the others still count towards the majority.
  const auto order = [&](const std::string& address) {
    const node_id id = member_at(own.members, address)->id;
    return std::tuple(healthy.contains(id), id == own.id, id);
  };
  const std::string& first = *std::min_element(
      unlisted.begin(), unlisted.end(), [&](const auto& a, const auto& b) { return order(a) < order(b); });
  next.marks[first] = list_mark::leaving;
  return *member_at(own.members, first);
}

}  // namespace confman::detail::startup
