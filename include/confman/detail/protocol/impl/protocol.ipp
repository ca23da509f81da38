#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <chrono>
#include <system_error>
#include <utility>

#include <new>
#include "confman/detail/protocol/errno_numbers.hpp"
#include "confman/detail/protocol/partition_fields.hpp"
#include "confman/detail/protocol/protocol.hpp"
#include "confman/detail/protocol/protocol_fields.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/crc32c.hpp"

namespace confman::detail::protocol {

[[nodiscard]] inline std::optional<std::string> cpp_words(std::string_view /*code*/) {
  return std::nullopt;
}

// Many errors end with the standard message of their code, whose remedy is for the caller. Released clients
// need that text, so it is sent in the C++ API's words, and the receiver words it again from the code.
// Returns nothing if the text stays as it is.
[[nodiscard]] inline std::optional<std::string> with_code_message(const failure& error, vocabulary from,
                                                                  vocabulary to) try {
  if (from == nullptr || to == nullptr) return std::nullopt;
  const auto message = [&error](vocabulary words) {
    const vocabulary_scope scope(words);
    return error.code.message();
  };
  const std::string old = message(from);
  if (!error.what.ends_with(old)) return std::nullopt;
  return error.what.substr(0, error.what.size() - old.size()) + message(to);
} catch (const std::bad_alloc&) {
  return std::nullopt;
}

namespace codec {

inline constexpr std::size_t max_sentence_bytes = 2048;

enum class code_family : std::uint8_t { none, library, posix };

// The archive of wire/, for types that it doesn't know and that have no serialize() member.
template <class Sink>
class writer {
 public:
  explicit writer(Sink& out) noexcept : plain_(out) {}

  template <class... Ts>
  writer& operator()(const Ts&... values) {
    (put(values), ...);
    return *this;
  }
  template <class Enum>
  writer& within(Enum value, Enum, Enum) {
    return (*this)(value);
  }
  writer& size(std::size_t value) { return (*this)(std::uint64_t{value}); }
  writer& size(std::optional<std::size_t> value) { return (*this)(std::optional<std::uint64_t>(value)); }
  void require(bool, const char*) noexcept {}
  // What an erase has replaced is its entry, which isn't sent twice.
  void replaced(const std::vector<change>& changes, const std::vector<map_entry>& before) {
    for (std::size_t i = 0; i < changes.size(); ++i)
      if (changes[i].kind == change_kind::put) put(i < before.size() ? before[i] : map_entry());
  }

 private:
  template <class T>
  void put(const T& value) {
    if constexpr (requires(T & own) { fields(*this, own); })
      fields(*this, const_cast<T&>(value));
    else
      plain_(value);
  }
  template <class T>
  void put(const std::vector<T>& values) {
    plain_(static_cast<std::uint32_t>(values.size()));
    for (const T& value : values) put(value);
  }
  template <class T, std::size_t N>
  void put(const std::array<T, N>& values) {
    plain_(std::uint32_t{N});
    for (const T& value : values) put(value);
  }
  template <class Rep, class Period>
  void put(const std::chrono::duration<Rep, Period>& time) {
    plain_(std::int64_t{time.count()});
  }
  void put(const double& value) { plain_(std::bit_cast<std::uint64_t>(value)); }
  void put(const map_entry& e) {
    plain_(static_cast<bool>(e));
    if (e)
      plain_(e.key(), e.value(), e.create_revision(), e.at(), e.key_version(), e.timestamp(), e.author(),
             e.owner(), e.actor(), e.comment());
  }
  void put(const failure& error) {
    if (!error) return (void)plain_(code_family::none);
    const bool own = error.code.category() == confman_category();
    const auto text = with_code_message(error, current_vocabulary(), cpp_words);
    plain_(own ? code_family::library : code_family::posix,
           own ? std::int32_t{error.code.value()} : detail::to_wire_errno(error.code),
           std::string_view(text ? *text : error.what).substr(0, max_sentence_bytes));
  }

  basic_writer<Sink> plain_;
};

class reader {
 public:
  explicit reader(std::string_view bytes) noexcept : plain_(bytes) {}

  template <class... Ts>
  reader& operator()(Ts&... values) {
    (take(values), ...);
    return *this;
  }
  template <class Enum>
  reader& within(Enum& value, Enum first, Enum last) {
    std::underlying_type_t<Enum> number = 0;
    plain_(number);
    value = static_cast<Enum>(number);
    require(value >= first && value <= last, "a field has an unknown value");
    return *this;
  }
  reader& size(std::size_t& value) {
    std::uint64_t wide = 0;
    plain_(wide);
    value = static_cast<std::size_t>(wide);
    return *this;
  }
  reader& size(std::optional<std::size_t>& value) {
    bool present = false;
    plain_(present);
    return present ? size(value.emplace()) : *this;
  }
  void require(bool holds, const char* otherwise) noexcept {
    if (!holds) plain_.fail(otherwise);
  }

  void replaced(const std::vector<change>& changes, std::vector<map_entry>& before) {
    for (const change& c : changes)
      c.kind == change_kind::put ? take(before.emplace_back()) : before.push_back(c.entry);
  }

  // Reads a kind, and the alternative that it names.
  template <class... Kinds>
  void one_of(std::variant<Kinds...>& body) {
    std::uint8_t kind = 0;
    plain_(kind);
    require(kind < sizeof...(Kinds), "its type is unknown");
    std::size_t i = 0;
    ((i++ == kind ? take(body.template emplace<Kinds>()) : void()), ...);
  }
  [[nodiscard]] const bounded_reader& state() const noexcept { return plain_; }

 private:
  template <class T>
  void take(T& value) {
    if constexpr (requires { fields(*this, value); })
      fields(*this, value);
    else
      plain_(value);
  }
  // Memory is taken element by element, for those that are there.
  template <class T>
  void take(std::vector<T>& values) {
    for (std::size_t left = plain_.take_count(1); left != 0 && plain_.ok(); --left)
      take(values.emplace_back());
  }
  template <class T, std::size_t N>
  void take(std::array<T, N>& values) {
    const std::size_t count = plain_.take_count(1);
    T unknown{};
    for (std::size_t i = 0; i < count && plain_.ok(); ++i) take(i < N ? values[i] : unknown);
  }
  template <class Rep, class Period>
  void take(std::chrono::duration<Rep, Period>& time) {
    std::int64_t count = 0;
    plain_(count);
    time = std::chrono::duration<Rep, Period>(count);
  }
  void take(double& value) {
    std::uint64_t bits = 0;
    plain_(bits);
    value = std::bit_cast<double>(bits);
  }
  // A request has only one encoding, so its versions must already be in order.
  void take(version_vector& versions) {
    std::vector<version_vector::entry> all;
    plain_(all);
    for (std::size_t i = 0; i < all.size() && plain_.ok(); ++i) {
      require(all[i].changes != 0 && (i == 0 || all[i - 1].writer < all[i].writer),
              "its versions are not sorted, or one is 0");
      versions.raise(all[i].writer, all[i].changes);
    }
  }
  void take(std::optional<version_vector>& versions) {
    bool present = false;
    plain_(present);
    if (present) take(versions.emplace());
  }
  void take(map_entry& e) {
    bool present = false;
    plain_(present);
    if (!present) return;
    std::string_view key, value, actor, comment;
    record::origin from;
    plain_(key, value, from.create_revision, from.at, from.key_version, from.timestamp, from.author,
           from.owner, actor, comment);
    require(key.empty() || detail::is_valid_key(key),
            "a key is invalid");  // an erasure has no key
    require(actor.empty() ? comment.empty() : !detail::wrong_note(actor, comment),
            "an actor or comment is not valid text");
    if (!plain_.ok()) return;
    const map_entry note = map_entry::adopt(actor.empty() ? nullptr : record::create(actor, comment, {}, 1));
    if (note) from.note = &*note;
    e = map_entry::adopt(record::create(key, value, from, 1));
  }
  void take(failure& error) {
    code_family family{};
    within(family, code_family::none, code_family::posix);
    if (family == code_family::none) return;
    std::int32_t number = 0;
    std::string_view sentence;
    plain_(number, sentence);
    require(number > 0, "it reports an error with an invalid error code");
    error.code = family == code_family::library ? std::error_code(number, confman_category())
                                                : detail::from_wire_errno(number);
    error.what = detail::one_line(std::string(sentence), max_sentence_bytes);
    if (auto text = with_code_message(error, cpp_words, current_vocabulary())) error.what = *std::move(text);
  }

  bounded_reader plain_;
};

template <class Sink, class Body, class... Head>
void describe(Sink& sink, const Body& body, const Head&... head) {
  writer<Sink> a(sink);
  a(head..., static_cast<std::uint8_t>(body.index()));
  std::visit([&a](const auto& one) { a(one); }, body);
}

// Counts first: a string that grows by doubling would take twice the memory of a large value.
template <class Body, class... Head>
void append_frame(std::string& out, const Body& body, const Head&... head) {
  byte_counter length;
  describe(length, body, head...);
  const std::size_t start = out.size(), end = start + frame_header_bytes + length.size();
  if (end > out.capacity()) out.reserve(end);
  out.append(frame_header_bytes, '\0');
  describe(out, body, head...);
  char* const header = out.data() + start;
  detail::store_integer(header, static_cast<std::uint32_t>(length.size()));
  header[4] = static_cast<char>(frame_kind::message);
  const std::uint32_t seed = crc32c(std::string_view(header, 5));
  detail::store_integer(header + 5,
                        crc32c(std::string_view(header + frame_header_bytes, length.size()), seed));
}

}  // namespace codec

CONFMAN_DECL void append_request(std::string& out, std::uint64_t id, const request_body& body) {
  codec::append_frame(out, body, id);
}

CONFMAN_DECL void append_answer(std::string& out, const answer& what) {
  codec::append_frame(out, what.body, what.id, what.last, what.error);
}

CONFMAN_DECL std::size_t answer_bytes(const answer& what) {
  byte_counter length;
  codec::describe(length, what.body, what.id, what.last, what.error);
  return frame_header_bytes + length.size();
}

CONFMAN_DECL result<request> decode_request(const frame& from) {
  codec::reader a(from.body);
  request asked;
  a.require(from.kind == frame_kind::message, "it is another type of message");
  a(asked.id).one_of(asked.body);
  // A later version's hello may go on. Any other request would be carried out without what it adds.
  const bool good = std::holds_alternative<hello>(asked.body) ? a.state().ok() : a.state().complete();
  if (!good)
    return a.state().error(errc::bad_frame,
                           "the data is not a valid request (check the client's confman version)");
  return asked;
}

CONFMAN_DECL result<answer> decode_answer(const frame& from) try {
  answer got;
  if (from.kind == frame_kind::refusal) {
    const result<refusal> why = decode_refusal(from.body);
    if (!why) return why.error();
    got.error = {why->code, why->text};
    return got;
  }
  codec::reader a(from.body);
  a.require(from.kind == frame_kind::message, "it is another type of message");
  a(got.id, got.last, got.error).one_of(got.body);
  // Bytes that follow are a later version's.
  if (!a.state().ok())
    return a.state().error(errc::bad_frame,
                           "the data is not a valid response (check the server's confman version)");
  if (auto* const written = std::get_if<write_answer>(&got.body)) written->result.code = got.error.code;
  if (auto* const committed = std::get_if<commit_answer>(&got.body)) committed->result.what = got.error.what;
  if (auto* const watched = std::get_if<watch_answer>(&got.body)) watched->batch.error = got.error;
  return got;
} catch (const std::bad_alloc&) {
  return no_memory_for_message(from.body.size());
}

}  // namespace confman::detail::protocol
