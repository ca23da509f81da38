// These targets cover the inputs of safe changes: control messages, reports of processes, and catalogs.
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/base/error_text.hpp"
#include "confman/detail/catalog/checks.hpp"
#include "confman/detail/catalog/json_schema.hpp"
#include "confman/detail/control/messages.hpp"
#include "confman/detail/fleet/link.hpp"
#include "confman/detail/partition/health_codec.hpp"
#include "confman/detail/rollout/plan.hpp"
#include "confman/detail/rollout/records.hpp"
#include "fuzz/target.hpp"

namespace {

using namespace confman;
using namespace confman::detail;

// Decoders may ignore trailing bytes of a later release, so only the second encoding must equal the first.
void check_round_trip(std::string_view bytes, const auto& decode, const auto& encode) {
  const auto first = decode(bytes);
  if (!first) return;
  const std::string encoded = encode(*first);
  const auto second = decode(encoded);
  fuzz::expect(second && encode(*second) == encoded, "what was decoded survives encoding");
}

template <class Record>
void check_rollout_record(std::string_view bytes) {
  check_round_trip(bytes, rollout::decode_record<Record>, rollout::encode_record<Record>);
}

// stages_text() escapes what is not printable, so only printable labels survive it.
void check_stages(std::string_view text) {
  if (rollout::parse_stages(text) && one_line(std::string(text), text.size()) == text)
    check_round_trip(text, rollout::parse_stages, rollout::stages_text);
}

void check_findings(const std::vector<catalog::finding>& findings) {
  fuzz::expect(findings.size() <= catalog::max_findings, "a verdict keeps its limit");
  for (const catalog::finding& one : findings)
    for (std::string_view rest = one.message; !rest.empty(); rest.remove_prefix(printable_bytes(rest)))
      fuzz::expect(printable_bytes(rest) != 0, "a finding is one printable line");
}

}  // namespace

FUZZ_TARGET(control) {
  fuzz::input in(bytes);
  const std::size_t kind = in.below(7);
  const std::string_view body = in.rest();
  const auto encode_control = [](const auto& message) { return control::encode(message); };
  if (kind == 0) check_round_trip(body, control::decode_request, encode_control);
  if (kind == 1) check_round_trip(body, control::decode_answer, encode_control);
  if (kind == 2) check_round_trip(body, decode_health, encode_health);
  if (kind == 3) check_stages(body);
  if (kind == 4) check_rollout_record<rollout::rollout_record>(body);
  if (kind == 5) check_rollout_record<rollout::payload_record>(body);
  if (kind == 6) check_rollout_record<rollout::candidate_record>(body);
}

FUZZ_TARGET(fleet) {
  constexpr std::size_t capacity = 6;
  fuzz::input in(bytes);
  fleet::table relayed(1, capacity), collected(2, capacity);
  fleet::instant now{1};
  // A reader's rows reach member 1, which passes them to member 2. That one also gets the input directly.
  fleet::receiver from_reader(relayed, {fleet::sender_rights::kind::relay, in.flip(), "/a/"}, now);
  fleet::peer_links second(
      collected, [](node_id, const std::string&) {}, 2);
  fleet::peer_links first(
      relayed,
      [&](node_id, const std::string& sent) {
        fuzz::expect(sent.size() <= fleet::max_peer_message_bytes, "a message keeps its limit");
        second.on_message(node_id(1), sent, now);
      },
      1);
  first.set_peers({node_id(2)}, now);
  second.set_peers({node_id(1), node_id(3)}, now);
  while (!in.empty()) {
    const std::size_t path = in.below(3);
    const std::string_view piece = in.bytes(1023);
    fleet::report decoded;
    if (path == 0 && bounded_reader(piece)(decoded).ok()) (void)from_reader.take(std::move(decoded), now);
    if (path == 1) first.on_message(node_id(2), piece, now);
    if (path == 2) second.on_message(node_id(3), piece, now);
    now += std::chrono::milliseconds(100) * in.byte();
    first.on_time(now);
    second.on_time(now);
    for (fleet::table* const rows : {&relayed, &collected}) {
      rows->fetch_catalogs([](fleet::catalog_hash, bool, std::string_view) { return true; }, now);
      for (const fleet::catalog_body& body : rows->take_catalogs())
        fuzz::expect(body.bytes->size() <= fleet::max_catalog_bytes, "a catalog keeps its limit");
      fuzz::expect(rows->size() <= capacity, "a table keeps its limit");
      rows->for_each([](const fleet::known_process& known) {
        fleet::process_row fitted = *known.row;
        fleet::fit(fitted, "/");
        fuzz::expect(fitted == *known.row, "a row keeps its limits");
        return true;
      });
    }
  }
}

// The input is text: the catalog, and then a line for each key and each value.
FUZZ_TARGET(catalogs) {
  const auto take_line = [&bytes] {
    const std::string_view line = bytes.substr(0, bytes.find('\n'));
    bytes.remove_prefix(std::min(bytes.size(), line.size() + 1));
    return line;
  };
  const result<catalog::entry> parsed = catalog::parse_entry(take_line());
  if (!parsed) return fuzz::expect(!parsed.error().what.empty(), "a refusal says why");
  fuzz::expect(static_cast<bool>(parse_catalog(catalog_json(*parsed->content))),
               "a catalog can be written and read again");
  const catalog::catalog_set catalogs({*parsed});
  fuzz::expect(hash_of_catalog(catalog::json_schema(catalogs)) != 0, "a schema is JSON");
  catalog::value_map stored;
  while (!bytes.empty()) {
    const std::string key = "/" + std::string(take_line());
    const std::string_view value = take_line();
    const catalog::change one{key, value == "erase" ? std::nullopt : std::optional(value)};
    const catalog::verdict found = catalog::check_changes(catalogs, {&one, 1}, stored, {.warnings = true});
    check_findings(found.refusals);
    check_findings(found.warnings);
    if (one.value)
      stored[key] = value;
    else
      stored.erase(key);
  }
  check_findings(catalog::check_stored(catalogs, stored).refusals);
}
