// The clients' protocol in both directions: what a member reads of a client, and a client of a member.
#include <algorithm>
#include <string>
#include <vector>

#include "confman/detail/service/access.hpp"
#include "confman/detail/service/request_reader.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/crc32c.hpp"
#include "fuzz/target.hpp"

namespace {

using namespace confman;
using namespace confman::detail;

std::string framed(std::string_view body) {
  std::string bytes(frame_header_bytes, '\0');
  detail::store_integer(bytes.data(), static_cast<std::uint32_t>(body.size()));
  bytes[4] = static_cast<char>(frame_kind::message);
  detail::store_integer(bytes.data() + 5, crc32c(body, crc32c(std::string_view(bytes).substr(0, 5))));
  return bytes.append(body);
}

// Whatever is granted to a role of "/a" touches nothing else.
void check_rights(const protocol::request_body& asked) {
  const client_role role{{"/a"}, {"/a"}};
  if (service::authorize({"role", "role", &role}, asked)) return;
  const auto inside = [](std::string_view key) {
    fuzz::expect(key == "/a" || key.starts_with("/a/"), "a role reaches only its keys");
  };
  if (const auto* const get = std::get_if<protocol::get>(&asked)) inside(get->key);
  if (const auto* const write = std::get_if<protocol::write>(&asked)) inside(write->key);
  if (const auto* const list = std::get_if<protocol::list>(&asked)) inside(list->prefix + "2");
  const auto* const commit = std::get_if<protocol::commit>(&asked);
  if (commit == nullptr) return;
  const result<transaction> t = transaction::decoded(commit->items, "role");
  if (!t || t->problem()) return;
  const std::string items = t->encoded();
  fuzz::expect(detail::wrong_transaction(items) == nullptr, "what is proposed can be applied");
  detail::transaction_item item;
  for (detail::transaction_reader reader(items); reader.next(item);)
    if (item.kind == detail::item_kind::note)
      fuzz::expect(item.key == "role", "no note is forged");
    else if (item.kind == detail::item_kind::owner)
      fuzz::expect(item.revision == commit->lease.id, "only the lease that is verified owns keys");
    else if (item.kind != detail::item_kind::otherwise)
      inside(item.key);
}

// The requests of a stream that arrives in pieces, encoded again; those of over 200 bytes are skipped.
std::vector<std::string> requests_of(std::string_view stream, std::size_t piece) {
  std::vector<std::string> all;
  service::request_reader reader;
  for (std::size_t at = 0; at < stream.size(); at += piece) {
    reader.append(stream.substr(at, piece));
    while (const auto head = reader.head()) {
      if (head->bytes > 200) {
        reader.skip();
      } else if (!reader.complete()) {
        break;
      } else if (const auto asked = reader.take()) {
        fuzz::expect(asked->id == head->id && asked->body.index() == head->kind, "the head tells the truth");
        protocol::append_request(all.emplace_back(), asked->id, asked->body);
      }
    }
    if (reader.error()) return all.emplace_back("error"), all;
    fuzz::expect(reader.buffered() < 200 + frame_header_bytes, "nothing is kept of what is refused");
  }
  return all;
}

void read_request(std::string_view body) {
  const result<protocol::request> asked = protocol::decode_request({frame_kind::message, body, {}});
  if (!asked) return fuzz::expect(asked.error().code == errc::bad_frame, "the error is bad_frame");
  std::string again;
  protocol::append_request(again, asked->id, asked->body);
  fuzz::expect(asked->body.index() == 0 || again == framed(body), "a request has one encoding");
  check_rights(asked->body);
}

void read_member_frame(frame_kind kind, std::string_view body) {
  const result<protocol::answer> got = protocol::decode_answer({kind, body, {}});
  if (!got) return fuzz::expect(got.error().code == errc::bad_frame, "the error is bad_frame");
  fuzz::expect(got->error.what.find('\x1b') == std::string::npos, "a sentence does nothing to a terminal");
  std::string once, twice;
  protocol::append_answer(once, *got);
  fuzz::expect(once.size() == protocol::answer_bytes(*got), "the size is known before");
  const result<protocol::answer> back =
      protocol::decode_answer({frame_kind::message, std::string_view(once).substr(frame_header_bytes), {}});
  fuzz::expect(static_cast<bool>(back), "what was read can be sent and read");
  protocol::append_answer(twice, *back);
  fuzz::expect(once == twice, "and is the same then");
}

}  // namespace

FUZZ_TARGET(clients) {
  fuzz::input in(bytes);
  const std::size_t how = in.below(4);
  if (how == 0) return read_request(in.rest());
  if (how != 3) return read_member_frame(how == 1 ? frame_kind::message : frame_kind::refusal, in.rest());
  const std::size_t piece = 1 + in.below(40);
  std::string stream;
  while (!in.empty()) stream += in.byte() < 240 ? framed(in.bytes()) : std::string(in.bytes());
  fuzz::expect(requests_of(stream, piece) == requests_of(stream, stream.size() + 1), "cuts change nothing");
}
