// The rows of processes, their way into the members' tables, and the system keys of readers.
#include "scale/readers_world.hpp"

namespace readers_sim {

namespace {

// The bodies have different sizes, and the last one needs several reports.
std::shared_ptr<const std::string> catalog_text(fleet::catalog_hash hash) {
  static const std::vector<std::shared_ptr<const std::string>> all{
      std::make_shared<const std::string>(1, 'a'), std::make_shared<const std::string>(3000, 'b'),
      std::make_shared<const std::string>(100'000, 'c')};
  return all.at(hash - 1);
}

const char* in_words(fleet::presence state) {
  static const char* const words[] = {"live", "left", "lost", "unknown"};
  return words[static_cast<int>(state)];
}

}  // namespace

// --- what a process reports

// It reports a change a little after its map has it, as it would after its callbacks.
void process::report_state() {
  if (!opts_in || !has_state()) return;
  const std::uint64_t handled = home.cluster.last_change(revision(), prefix());
  if (row.id != 0 && handled == row.handled) return;
  if (row.id == 0) {
    row = {.id = home.dice.next() | 1, .name = address, .catalog = home.dice.between(1, 3)};
    home.lives[row.id].of = this;
  }
  ++row.sequence;
  row.handled = handled;
  home.lives[row.id].handled.push_back(handled);
  fleet::process_row sent = row;
  if (home.cheat == sabotage::rows_run_ahead) ++sent.handled;
  home.input(*this, home.dice.below(5 * ms), [this, sent] { publish(sent, catalog_text(sent.catalog)); });
}

void reader::publish(const fleet::process_row& latest, std::shared_ptr<const std::string> catalog) {
  core->set_row(latest, std::move(catalog), clock());
}

void member::publish(const fleet::process_row& latest, std::shared_ptr<const std::string> catalog) {
  rows->set_own(latest, std::move(catalog), clock());
}

// --- the members' tables

void member::begin_fleet() {
  rows = std::make_unique<fleet::table>(home.dice.next());
  peers = std::make_unique<fleet::peer_links>(
      *rows, [this](node_id to, const std::string& bytes) { home.send_to_member(*this, to, bytes); },
      home.dice.next());
  std::vector<node_id> others;
  for (const auto& m : home.members)
    if (m.get() != this) others.push_back(m->id);
  peers->set_peers(others, clock());
  feed->collect_rows(*rows);
  catalogs.clear();
}

void member::check() {
  report_state();
  rows->fetch_catalogs(
      [this](fleet::catalog_hash hash, bool, std::string_view) { return !catalogs.contains(hash); }, clock());
  for (const fleet::catalog_body& body : rows->take_catalogs()) {
    if (*body.bytes != *catalog_text(body.hash)) throw broken("rows", address + " has got a wrong catalog");
    catalogs.insert(body.hash);
  }
}

void world::send_to_member(member& from, node_id to, const std::string& bytes) {
  member& peer = *members.at(to.value() - 1);
  if (cheat == sabotage::members_keep_their_rows && healing) return;
  for (int copies = dice.chance(stalls_per_mille) ? 2 : 1; copies > 0; --copies) {
    const micros delay = dice.chance(stalls_per_mille) ? dice.below(2 * second) : hop();
    after(delay, [this, &from, &peer, bytes] {
      if (cut(from, peer) || from.cut_off || peer.cut_off || dice.chance(3 * stalls_per_mille)) return;
      input(peer, 0, [&from, &peer, bytes] {
        ++peer.done.peer_messages;
        peer.done.peer_bytes += bytes.size();
        peer.on_peer(from.id, bytes);
      });
    });
  }
}

// --- the invariants

// Each row is one that its process has really had. what_tables_have_wrong() compares the counts.
void world::check_rows() const {
  for (const auto& m : members) {
    if (!m->up) continue;
    m->rows->for_each([&](const fleet::known_process& known) {
      const fleet::process_row& row = *known.row;
      const auto fail = [&](std::string_view how) {
        throw broken("rows", fmt::format("{} says that {} {}", m->address, row.name, how));
      };
      const auto life = lives.find(row.id);
      if (life == lives.end() || life->second.of->address != row.name) fail("exists");
      const std::vector<std::uint64_t>& handled = life->second.handled;
      if (row.left && !life->second.left) fail("has left");
      if (!row.left && (row.sequence > handled.size() || row.handled != handled[row.sequence - 1]))
        fail(fmt::format("has handled revision {}", row.handled));
      if (known.binding && !life->second.of->declares) fail("may declare");
      return true;
    });
  }
}

// Returns whether all relays between the reader and a member run this release.
bool world::is_below_new_relays(const reader& r) const {
  const reader* above = &r;
  for (std::size_t hops = 0; hops <= readers::max_depth; ++hops) {
    above = dynamic_cast<const reader*>(above->seen.last_fed_by);
    if (above == nullptr || above->old_release) return above == nullptr;
  }
  return false;
}

std::string world::what_tables_have_wrong() const {
  std::vector<const process*> reporting;
  std::uint32_t unreported = 0;
  for (const auto& m : members)
    if (m->up && m->opts_in) reporting.push_back(m.get());
  for (const auto& r : readers) {
    if (!r->up || !is_below_new_relays(*r)) continue;
    if (r->opts_in)
      reporting.push_back(r.get());
    else
      ++unreported;
  }
  for (const auto& m : members) {
    if (!m->up) continue;
    for (const process* p : reporting) {
      const fleet::known_process* const known = m->rows->find(p->row.id);
      if (known == nullptr) return fmt::format("{} lacks {}", m->address, p->address);
      if (known->state != fleet::presence::live || known->silent || *known->row != p->row ||
          known->binding != p->declares || known->prefix != p->prefix())
        return fmt::format("{} has {} as {}, with sequence {} of {}", m->address, p->address,
                           in_words(known->state), known->row->sequence, p->row.sequence);
      if (!m->catalogs.contains(p->row.catalog)) return m->address + " lacks the catalog of " + p->address;
    }
    std::size_t live = 0;
    m->rows->for_each([&](const fleet::known_process& known) {
      live += known.state == fleet::presence::live ? 1 : 0;
      return true;
    });
    if (live != reporting.size() || m->rows->summary().unreported != unreported)
      return fmt::format("{} counts {} live and {} unreported processes instead of {} and {}", m->address,
                         live, m->rows->summary().unreported, reporting.size(), unreported);
    if (!m->peers->complete(m->clock())) return m->address + " does not call its table complete";
  }
  return "";
}

std::string world::who_does_not_see(fleet::process_id id, fleet::presence state) const {
  for (const auto& m : members)
    if (const fleet::known_process* const known = m->rows->find(id);
        known == nullptr || known->state != state)
      return fmt::format("{} has {} as {}, not as {}", m->address, lives.at(id).of->address,
                         known == nullptr ? "absent" : in_words(known->state), in_words(state));
  return "";
}

// The system keys belong to the same revision as the plain keys. Only a saved state lacks some of them.
void reader::check_system_keys() {
  truth::system_keys held;
  scan_system(core->map().read(), "",
              [&](const record& r) { return held.emplace(r.key(), r.content_hash()), true; });
  const truth::system_keys all =
      core->has_system_keys() ? home.cluster.fed_at(seen.revision, options.prefix) : truth::system_keys();
  const bool may_lack = home.met.contains("start from disk");
  if (may_lack ? !std::includes(all.begin(), all.end(), held.begin(), held.end()) : held != all)
    throw broken("system keys",
                 fmt::format("{} has others than the cluster had at revision {}", address, seen.revision));
  if (core->status().from_disk && system_hash(core->map().read(), key_tag::candidate) != 0)
    throw broken("system keys", address + " has a candidate from its file");
  if (!held.empty() && home.thorough) ++home.met["reader has system keys"];
}

std::string world::who_lacks_system_keys() const {
  for (const auto& r : readers) {
    if (!r->up) continue;
    std::uint64_t hash = 0;
    if (!r->old_release && is_below_new_relays(*r))
      for (const auto& [key, content] : cluster.fed_at(cluster.revision(), r->options.prefix))
        hash += content;
    if (readers::fed_hash(r->core->map().read()) != hash) return r->address + " has the wrong system keys";
  }
  return "";
}

}  // namespace readers_sim
