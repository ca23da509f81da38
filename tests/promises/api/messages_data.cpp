// A custom transport turns messages into bytes with the codec's default arguments. This program is written
// against 0.1.0. messages_data.VERSION.txt holds what it printed with `--write` when it was built with that
// release. Each release's decoder accepts only those bytes for these messages.
#include <confman/core/chain.hpp>
#include <confman/wire/message_codec.hpp>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <string>
#include <variant>
#include <vector>

#include "job.hpp"

#define HAS_FORMAT_2 (CONFMAN_VERSION_MAJOR > 0 || CONFMAN_VERSION_MINOR >= 2)
#define HAS_FORMAT_3 (CONFMAN_VERSION_MAJOR > 0 || CONFMAN_VERSION_MINOR >= 3)

using namespace confman;

static message wrap(message_body body) {
  return {cluster_id(101),     group_id(1), node_id(2),     node_id(3),
          incarnation_id(104), term_t(7),   std::move(body)};
}

// Returns one message of each type that format 1 has, with a value in every field.
static std::vector<message> format_1() {
  const version place{term_t(5), log_index(40)};
  const shared_bytes bytes = shared_bytes::copy(std::string("any \0 bytes", 11));
  entry e{term_t(6), log_index(41), entry_type::command, bytes, {}};
  e.hash = extend_chain(chain_hash(9), e.term, static_cast<std::uint8_t>(e.type), e.payload.view());
  return {
      wrap(pre_vote_request{term_t(8), place}),
      wrap(pre_vote_response{term_t(8), true}),
      wrap(vote_request{place, true}),
      wrap(vote_response{true, incarnation_id(10)}),
      wrap(append_request{place, chain_hash(9), log_index(39), {e}}),
      wrap(append_ok{log_index(41)}),
      wrap(append_reject{log_index(42), place}),
      wrap(heartbeat{log_index(39), 11}),
      wrap(heartbeat_response{11}),
      wrap(commit_notice{log_index(41)}),
      wrap(read_index_request{12}),
      wrap(read_index_response{12, log_index(41)}),
      wrap(stale_term{}),
      wrap(refused{incarnation_id(13)}),
      wrap(forward_request{14, bytes}),
      wrap(forward_response{14, forward_status::busy, place, bytes}),
      wrap(timeout_now{}),
      wrap(snapshot_piece{place, 15, 1000, 16, bytes}),
      wrap(snapshot_piece_response{place, 15, 27, true}),
      wrap(join_request{"127.0.0.1:7401", true, 2}),
      wrap(join_response{join_status::not_leader, 17, node_id(4), "127.0.0.1:7402"}),
  };
}

#if HAS_FORMAT_2
static std::vector<message> format_2() {
  std::vector<message> all = format_1();
  for (message& m : all)
    std::visit(
        [](auto& body) {
          if constexpr (requires { body.clock; }) body.clock = 1'700'000'000'000'018;
        },
        m.body);
  all.push_back(wrap(live_request{19, {20, 21}}));
  all.push_back(wrap(live_response{19, {22}}));
  all.push_back(wrap(host_message{1, shared_bytes::copy("between hosts")}));
  return all;
}
#endif

#if HAS_FORMAT_3
// Format 3 adds only types. A type appears twice if that tells its flags apart.
static std::vector<message> format_3() {
  std::vector<message> all = format_2();
  const shared_bytes bytes = shared_bytes::copy(std::string("any \0 bytes", 11));
  const std::vector<metadata_notice::member_format> formats{{node_id(2), 3, 32}, {node_id(4), 2, 33}};
  all.push_back(wrap(extended_forward_request{23, bytes, true, 24, 25, false}));
  all.push_back(wrap(extended_forward_request{23, bytes, false, 0, 0, true}));
  all.push_back(wrap(lease_renewal_request{26, {{27, 28}, {29, 30}}}));
  all.push_back(wrap(lease_renewal_response{26, {1, 0}}));
  all.push_back(wrap(metadata_notice{timeline_id(31), "predecessor", formats, true, true, false}));
  all.push_back(wrap(metadata_notice{timeline_id(31), "", {}, true, false, true}));
  all.push_back(wrap(snapshot_erasures{bytes}));
  all.push_back(wrap(control_message{bytes}));
  all.push_back(wrap(durable_notice{log_index(41), incarnation_id(34), 35}));
  return all;
}
#endif

static std::string hex_of(const message& m) {
  gather_buffer out;
  encode_message(m, out);
  job::expect(out.size() == encoded_message_size(m), "encoded_message_size() differs from the encoding");
  std::string hex;
  for (const char c : out.str())
    for (const int shift : {4, 0}) hex += "0123456789abcdef"[(static_cast<unsigned char>(c) >> shift) & 15];
  return hex;
}

static void compare(const std::string& release, const std::vector<message>& all) {
  std::ifstream file(std::filesystem::path(THIS_FILE).replace_extension(release + ".txt"));
  std::string hex;
  for (const message& m : all) {
    job::expect(static_cast<bool>(file >> hex), "a message of " + release + " is missing");
    const std::string what = "type 0x" + hex.substr(0, 2) + " of " + release;
    job::expect(hex_of(m) == hex, what + " is now encoded as " + hex_of(m));
    std::string bytes;
    for (std::size_t i = 0; i < hex.size(); i += 2)
      bytes += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
    for (const auto& decoded :
         {decode_message(std::string_view(bytes)), decode_message(shared_bytes::copy(bytes))})
      job::expect(decoded && decoded->body.index() == m.body.index() && hex_of(*decoded) == hex,
                  what + " is not decoded correctly");
  }
  job::expect(!(file >> hex), release + " has more messages");
}

int main(int argc, char** /*argv*/) {
  if (argc > 1) {
#if HAS_FORMAT_3
    for (const message& m : format_3()) std::puts(hex_of(m).c_str());
#elif HAS_FORMAT_2
    for (const message& m : format_2()) std::puts(hex_of(m).c_str());
#else
    for (const message& m : format_1()) std::puts(hex_of(m).c_str());
#endif
    return 0;
  }
  compare("0.1.0", format_1());
#if HAS_FORMAT_2
  compare("0.2.0", format_2());
#endif
#if HAS_FORMAT_3
  compare("0.3.0", format_3());
#endif
}
