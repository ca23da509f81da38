#include <algorithm>

#include "confman/detail/partition/host/host.hpp"
#include "confman/sim/detail/trace.hpp"
#include "confman/wire/message_codec.hpp"
#include "sim/partitions/stage.hpp"

namespace confman::sim::detail::partitions {

// For a trace: what kind of message it is, and for whom.
static std::string kind_of(const message& m) {
  if (const auto* own = std::get_if<host_message>(&m.body))
    return fmt::format("service {}, {} bytes", own->service, own->bytes.size());
  return fmt::format("group {}, term {}, {}", group_of(m).value(), m.term.value(),
                     message_name(m.body.index()));
}

void host_network::send(const message& m) {
  const link way{m.from, m.to};
  const format_number common = std::min(stage_.p.format_of(m.from), stage_.p.format_of(m.to));
  if (format_of(m) > common) return;
  gather_buffer out;
  encode_message(m, out, common);
  const shared_bytes bytes = shared_bytes::copy(out.str());
  digest_ = extend_chain(chain_hash(digest_), term_t(stage_.now()), 0, bytes.view()).value();
  const bool severed = stage_.now() < cut_until_[way];
  const bool lost = severed || (!calm_ && dice_.chance(stage_.p.loss));
  if (stage_.traced())
    stage_.say("{} > {}: {}{}", m.from.value(), m.to.value(), kind_of(m), lost ? ", lost" : "");
  if (lost) {
    stage_.count("lost messages");
    if (dice_.chance(50)) break_link(m.from, m.to);
    return;
  }
  post(way, bytes, draw_delay(way));
  if (calm_) return;
  if (dice_.chance(stage_.p.duplication)) {
    stage_.count("duplicates");
    post(way, bytes, draw_delay(way));
  }
  if (dice_.chance(stage_.p.replay)) {
    stage_.count("old messages");
    post(way, bytes, dice_.skewed(0, 15 * stage_.p.timeout()));
  }
}

micros host_network::draw_delay(link way) {
  const plan& p = stage_.p;
  const micros arrival =
      stage_.now() + p.latency + dice_.below((calm_ ? std::min(p.latency, p.jitter) : p.jitter) + 1);
  if (!p.in_order && !calm_) return arrival - stage_.now();
  micros& last = last_arrival_[way];
  last = std::max(last, arrival);
  return last - stage_.now();
}

void host_network::post(link way, const shared_bytes& bytes, micros delay) {
  stage_.after(delay, [this, way, bytes] {
    result<message> m =
        decode_message(bytes, std::min(stage_.p.format_of(way.first), stage_.p.format_of(way.second)));
    if (!m) return stage_.fail(promise::harness, "a message can't be decoded: " + m.error().what);
    m->reads = stage_.p.format_of(way.first);
    if (!deliver(std::move(*m)) && dice_.chance(100)) break_link(way.first, way.second);
  });
}

void host_network::break_link(node_id host, node_id peer) {
  if (dice_.chance(300)) return;
  stage_.after(dice_.skewed(0, stage_.p.timeout()), [this, host, peer] { notify_unreachable(host, peer); });
}

void host_network::cut(const std::vector<link>& links, micros length) {
  for (const link& way : links) {
    stage_.say("the link {} > {} is cut for {} us", way.first.value(), way.second.value(), length);
    cut_until_[way] = std::max(cut_until_[way], stage_.now() + length);
  }
}

void host_network::set_calm(bool calm) {
  calm_ = calm;
  if (calm) cut_until_.clear();
}

}  // namespace confman::sim::detail::partitions
