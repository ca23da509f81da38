#include "cluster/surveys.hpp"

#include <algorithm>
#include <future>
#include <map>
#include <set>
#include <thread>

#include "confman/detail/client/command_line.hpp"
#include "confman/detail/transport/name_lookup.hpp"
#include "confman/detail/transport/tcp_context.hpp"
#include "confman/transport/address.hpp"
#include "exit_code.hpp"
#include "hosts/host_health.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;

// Replaces each name that seems to stand for several members, such as a headless service, with its numeric
// addresses. A request to the name reaches only one of those members, and that one may hang.
std::set<std::string> each_host(const std::vector<std::string>& given, std::chrono::milliseconds limit) {
  const auto deadline = std::chrono::steady_clock::now() + limit;
  std::set<std::string> all(given.begin(), given.end());
  std::map<std::string, std::future<result<host_addresses>>> look_ups;
  for (const std::string& address : all) {
    const result<host_port> named = parse_address(address);
    if (!named || detail::numeric_address(named->host)) continue;
    std::packaged_task<result<host_addresses>()> task(
        [host = named->host] { return detail::look_up_host(host); });
    look_ups.emplace(address, task.get_future());
    std::thread(std::move(task)).detach();  // A look-up can't be cancelled.
  }
  for (auto& [address, look_up] : look_ups) {
    if (look_up.wait_until(deadline) != std::future_status::ready) continue;
    const result<host_addresses> found = look_up.get();
    // A name with one IPv4 and one IPv6 address, such as localhost, stands for a single machine.
    if (!found || found->size() < 2 ||
        (found->size() == 2 && found->front().is_v4() != found->back().is_v4()))
      continue;
    all.erase(address);
    const std::string port = address.substr(address.rfind(':'));
    for (const asio::ip::address& ip : *found)
      all.insert((ip.is_v4() ? ip.to_string() : '[' + ip.to_string() + ']') + port);
  }
  return all;
}

std::vector<member_report> ask_each(client& through, const std::set<std::string>& addresses,
                                    std::optional<std::uint64_t> hash_at = {}) {
  std::vector<std::future<member_report>> waiting;
  waiting.reserve(addresses.size());
  for (const std::string& address : addresses)
    waiting.push_back(std::async(
        std::launch::async, [&through, address, hash_at] { return report_of(through, address, hash_at); }));
  std::vector<member_report> reports;
  reports.reserve(waiting.size());
  for (auto& one : waiting) reports.push_back(one.get());
  return reports;
}

// Throws unless at least one of the addresses answers.
survey first_answers(client& through, const client_options& o) {
  const auto deadline = std::chrono::steady_clock::now() + (o.wait_for_cluster ? o.request_timeout : 0ms);
  for (;; std::this_thread::sleep_for(100ms)) {
    survey all{ask_each(through, each_host(o.addresses, o.connect_timeout))};
    if (!all.best().silent) return all;
    for (const member_report& r : all.reports)
      if (exit_code_of(r.silent.code) != exit_code::not_done) throw command_error(r.silent);
    if (std::chrono::steady_clock::now() < deadline) continue;
    failure why(errc::unreachable, "no member answers");  // the constructor would escape the line ends
    for (const member_report& r : all.reports) why.what += "\n  " + r.silent.what;
    throw command_error(why);
  }
}

// While a member that hangs was waited for, the others may have noticed it, or have elected another leader.
void refresh(client& through, survey& all) {
  std::set<std::string> addresses;
  for (const member_report& r : all.reports)
    if (!r.silent) addresses.insert(r.address);
  for (const member_report& again : ask_each(through, addresses))
    for (member_report& r : all.reports)
      if (r.address == again.address && !again.silent) r = again;
}

// Hashes that differ say something only if they are of one revision. Members with a history can tell an
// earlier one; the others may be at the same revision a moment later.
void align_hashes(client& through, survey& all) {
  for (int round = 0; round < 4; ++round) {
    std::set<std::string> addresses;
    std::set<std::uint64_t> hashes, revisions;
    for (const member_report* r : all.holders())
      addresses.insert(r->address), hashes.insert(r->state_hash), revisions.insert(r->hash_revision);
    if (hashes.size() <= 1 || revisions.size() == 1) return;
    const auto hash_at = round == 0 ? std::optional(*revisions.begin()) : std::nullopt;
    for (const member_report& again : ask_each(through, addresses, hash_at))
      for (member_report& r : all.reports)
        if (r.address == again.address && !again.silent)
          r.state_hash = again.state_hash, r.hash_revision = again.hash_revision;
  }
}

// A member counts its syncs from its start, so a disk that was slow once would stay a problem. If one looks
// slow, the members are asked again, and those that are well now keep only the syncs in between.
void forget_past_slowness(client& through, survey& all) {
  const std::vector<finding> found = examine(all);
  const auto slow = [](const finding& f) { return f.check == "disk" && f.is == finding::result::problem; };
  if (std::none_of(found.begin(), found.end(), slow)) return;
  std::this_thread::sleep_for(1s);
  std::set<std::string> addresses;
  for (const member_report& r : all.reports)
    if (!r.silent) addresses.insert(r.address);
  for (const member_report& again : ask_each(through, addresses)) {
    for (member_report& r : all.reports) {
      if (r.address != again.address || again.silent) continue;
      histogram& before = r.figures.disk_sync_duration;
      histogram since = again.figures.disk_sync_duration;
      for (std::size_t i = 0; i < since.buckets.size(); ++i)
        since.buckets[i] -= std::min(since.buckets[i], before.buckets[i]);
      // Without a sync the disk is idle or stalled, and only the member knows which.
      if (since.count() == 0 ? !again.figures.disk_is_slow : since.quantile(0.99) <= 100ms) before = since;
    }
  }
}

// A member of 0.2.0 doesn't say where it listens. The address at which it has answered, and its address in
// the cluster, are what can be known.
bool seems_beyond_loopback(const member_report& r) {
  const auto beyond = [](const asio::ip::address& ip) { return !detail::unmapped(ip).is_loopback(); };
  if (const result<host_port> reached = parse_address(r.address))
    if (const result<host_addresses> found = detail::look_up_host(reached->host))
      if (std::any_of(found->begin(), found->end(), beyond)) return true;
  const member* const self = r.node.members.find_member(r.node.id);
  const result<host_port> own = parse_address(self ? self->address : r.address);
  if (!own || !self || self->address == r.address) return false;
  // This name isn't looked up: it may be known in the cluster's network alone.
  const std::optional<asio::ip::address> ip = detail::numeric_address(own->host);
  return ip ? beyond(*ip) : own->host != "localhost";
}

}  // namespace

member_report report_of(client& through, const std::string& address, std::optional<std::uint64_t> hash_at) {
  const auto [error, s] = detail::command_line::status(through, address, hash_at);
  if (error) return {address, error};
  member_report r{address, {}, s.node, s.cluster, s.build, s.state_hash, s.hash_revision, s.metrics};
  r.hides_hash = s.state_hash == 0 && s.keys != 0;
  r.plain_beyond_loopback = s.plain_beyond_loopback;
  r.timeline = s.timeline;
  r.client_leases = s.client_leases;
  r.renewed_here = s.renewed_here;
  r.certificate_issued = std::chrono::seconds(s.certificate_issued);
  r.authority_issued = std::chrono::seconds(s.authority_issued);
  r.authority_id = s.authority_id;
  r.holders_on_other_authority = s.holders_on_other_authority;
  if (!s.partitioned) return r;
  auto [refusal, seen] = detail::command_line::hosts(through, address);
  if (refusal) return {address, refusal};
  r.host = std::make_shared<const host_view>(host_view{std::move(seen.shards), std::move(seen.health)});
  return r;
}

survey survey_members(client& through, const client_options& o) {
  const auto began = std::chrono::steady_clock::now();
  survey all = first_answers(through, o);
  // The first answers name the members; theirs may know of newer ones.
  for (int round = 0; round < 2; ++round) {
    std::set<std::string> next;
    for (const node_id id : all.members().ids())
      if (!all.answer_of(id)) next.insert(all.members().find_member(id)->address);
    for (const member_report& r : all.reports) next.erase(r.address);
    for (member_report& r : ask_each(through, next)) all.reports.push_back(std::move(r));
  }
  if (std::chrono::steady_clock::now() - began > 500ms) refresh(through, all);
  return all;
}

survey survey_in_depth(client& through, const client_options& o) {
  survey all = survey_members(through, o);
  for (member_report& r : all.reports)
    if (!r.silent && !r.plain_beyond_loopback) r.plain_beyond_loopback = !o.tls && seems_beyond_loopback(r);
  align_hashes(through, all);
  all.now =
      std::chrono::duration_cast<std::chrono::seconds>(std::chrono::system_clock::now().time_since_epoch());
  forget_past_slowness(through, all);
  return all;
}

}  // namespace confman::cli
