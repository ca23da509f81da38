#include <doctest/doctest.h>

#include "confman/detail/base/base64.hpp"
#include "confman/detail/transport/quiet_thread.hpp"
#include "confman/detail/wire/worded_format.hpp"
#include "confman/reader.hpp"

namespace confman::detail {
namespace {

std::optional<std::string> flag_words(std::string_view code) {
  return code == "options.self" ? std::optional<std::string>("--id") : std::nullopt;
}

TEST_CASE("wording: a vocabulary words the codes of a pattern, and never its arguments") {
  const auto message = [] {
    return worded_format("{}: [[options.self]], [[other|{}]]", "[[options.self]]", 1);
  };
  {
    const vocabulary_scope words(flag_words);
    CHECK(message() == "[[options.self]]: --id, 1");
    std::string inherited;
    start_quiet_thread([&] { inherited = message(); }).join();
    CHECK(inherited == message());
  }
  CHECK(message() == "[[options.self]]: options.self, 1");
}

TEST_CASE("wording: a reader's error names its own option, and keeps the user's path") {
  reader_options o;
  o.addresses = {"127.0.0.1:1"};
  o.clients.plain.emplace().read = {"options.yaml"};
  CHECK(validate(o).what.starts_with(
      "reader_options.clients.plain->read contains the invalid path 'options.yaml'"));
}

TEST_CASE("base64: it converts each length, and refuses other characters and missing padding") {
  for (const auto& [data, text] :
       {std::pair("", ""), {"k", "aw=="}, {"ke", "a2U="}, {"key\xfb\xff", "a2V5+/8="}}) {
    CHECK(to_base64(data) == text);
    CHECK(from_base64(text) == data);
  }
  for (const char* const text : {"aw", "ax==", "a===", "a w=", "aw==aw=="}) CHECK_FALSE(from_base64(text));
}

}  // namespace
}  // namespace confman::detail
