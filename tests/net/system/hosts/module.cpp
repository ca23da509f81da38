// This module only declares and reads settings, unless it is compiled with OWN_NODE.
#include <confman/node.hpp>

namespace {
const confman::setting<std::string> banner{"/billing/banner", "hello"};  // The server declares it too.
const confman::setting<std::string> motto{"/billing/motto", "none", {.check = [](const std::string& text) {
                                            return std::string(text == "bad" ? "the module refuses it" : "");
                                          }}};
}  // namespace

extern "C" [[gnu::visibility("default")]] void module_motto(std::string* text) {
#if defined(OWN_NODE)
  static const confman::node node(confman::option_sources{.environment = {{{"CONFMAN_KIND", "none"}}}});
#endif
  *text = *motto;
}
