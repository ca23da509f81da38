// The decoders of what comes from peers and disks: any bytes give a value whose encoding they are, or a
// refusal.
#include <cereal/types/string.hpp>
#include <cereal/types/vector.hpp>
#include <string>
#include <vector>

#include "confman/api/core/joint_change.hpp"
#include "confman/api/map/command.hpp"
#include "confman/detail/core/configuration_log.hpp"
#include "confman/detail/group/cluster_metadata.hpp"
#include "confman/detail/map/erasure_bounds.hpp"
#include "confman/detail/transport/framing.hpp"
#include "confman/detail/wire/crc32c.hpp"
#include "confman/wire/message_codec.hpp"
#include "confman/wire/value_codec.hpp"
#include "fuzz/target.hpp"

namespace {

using namespace confman;
using namespace confman::detail;

std::string encoded(const message& m) {
  gather_buffer out;
  encode_message(m, out, m.reads);
  return out.str();
}

struct nested {
  std::vector<std::vector<std::string>> names;
  bool on = false;
  std::vector<double> numbers;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(names, on, numbers);
  }
};

void check_typed(std::string_view bytes) {
  if (const auto value = decode_value<nested>(bytes))
    fuzz::expect(encode_value(*value) == bytes, "a typed value is encoded as it came");
  (void)decode_value<int>(bytes);
  (void)decode_value<double>(bytes);
  (void)decode_value<bool>(bytes);
}

void check_metadata(std::string_view fields) {
  std::string file(fields);
  bounded_writer out(file);
  out(crc32c(fields));
  const incarnation_id directory;
  if (const auto known = decode_metadata(file, directory))
    fuzz::expect(decode_metadata(encode_metadata(*known, directory), directory) == known,
                 "metadata survives encoding");
}

void check_erasure_bounds(std::string_view fields) {
  std::string file;
  bounded_writer out(file);
  out(crc32c(fields));
  std::optional<erasure_bounds> bounds = erasure_bounds::decode(file.append(fields), {});
  if (!bounds) return;
  bounds->add("/a/b", 7);
  fuzz::expect(erasure_bounds::decode(bounds->below("/a/").encode({}), {}).has_value() &&
                   erasure_bounds::decode(bounds->encode({}), {}).has_value(),
               "erasure bounds can be stored again");
}

}  // namespace

FUZZ_TARGET(message) {
  const auto m = decode_message(bytes);
  const auto shared = decode_message(shared_bytes::copy(bytes));
  fuzz::expect(static_cast<bool>(m) == static_cast<bool>(shared), "both forms of decode_message agree");
  if (!m) {
    fuzz::expect(m.error().code == make_error_code(errc::bad_frame), "a refusal is bad_frame");
    return;
  }
  fuzz::expect(encoded(*m) == bytes, "a message is encoded as it came");
  fuzz::expect(encoded(*shared) == bytes, "so is one that shares its payload");
  fuzz::expect(encoded_message_size(*m, m->reads) == bytes.size(), "its size is known");
}

FUZZ_TARGET(records) {
  fuzz::input in(bytes);
  const std::size_t kind = in.below(9);
  const std::string_view body = in.rest();
  if (kind == 0) {
    if (const auto c = decode_configuration(body)) {
      fuzz::expect(encode_configuration(*c).view() == body, "a configuration is encoded as it came");
      fuzz::expect(!check_configuration(*c), "and keeps its invariants");
    }
  } else if (kind == 1) {
    if (const auto meta = decode_snapshot_meta(body))
      fuzz::expect(encode_snapshot_meta(*meta).view() == body, "a description is encoded as it came");
  } else if (kind == 2) {
    const shared_bytes owned = shared_bytes::copy(body);
    if (const auto c = decode(owned)) {
      const shared_bytes again = encode(*c);
      const auto back = decode(again);
      fuzz::expect(back && *back == *c, "a command survives encoding");
      fuzz::expect(again == owned, "and is encoded as it came");
    }
  } else if (kind == 3) {
    const shared_bytes owned = shared_bytes::copy(body);
    std::string why;
    if (const auto answer = decode_apply_result(owned, &why)) {
      const std::string_view raw_why = owned.view().substr(encode(*answer).size());
      fuzz::expect(encode(*answer, raw_why).size() == owned.size(), "an answer is encoded as it came");
      fuzz::expect(why == detail::one_line(std::string(raw_why), max_reason_bytes), "its text is escaped");
      fuzz::expect(!why.empty() || encode(*answer) == owned, "to the byte, without a text");
    }
  } else if (kind == 4) {
    if (const auto h = decode_hello(body)) {
      const failure why = check_hello(*h, {cluster_id(1), node_id(2), node_id(in.number(1)), true, "a:1"});
      fuzz::expect(static_cast<bool>(why.code) == !why.what.empty(), "a refusal has a text");
    }
  } else if (kind == 5) {
    if (const auto r = decode_refusal(body))
      for (std::string_view rest = r->text; !rest.empty(); rest.remove_prefix(detail::printable_bytes(rest)))
        fuzz::expect(detail::printable_bytes(rest) != 0, "a peer's text is printable");
  } else if (kind == 6) {
    check_typed(body);
  } else if (kind == 7) {
    check_metadata(body);
  } else {
    check_erasure_bounds(body);
  }
}
