// This header adds confman to an existing server in one line. Link confman::node.
//
//   confman::setting<int> workers{"/billing/workers", 4};
//   int main(int argc, char** argv) {
//     confman::node node("billing", argc, argv);
//
// It does not include Asio, so it compiles quickly and can share a file with Boost.Asio.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "confman/node_config.hpp"
#include "confman/setting.hpp"

namespace confman {

class any_config_map;  // Callers of node::map() must include confman/confman.hpp.
class reader;          // Callers of node::as_reader() must include confman/reader.hpp.

// A node is a running member or reader, whichever its options say. Its construction attaches the settings,
// starts it, and blocks until it is ready or node_config::ready_timeout has passed. A server can therefore
// start while its cluster is down: the log says why, and the settings keep their stored or default values
// until the node has caught up. Callbacks run on a thread that the node owns.
//
// Errors: The constructors throw failure_exception, and start() returns the same failure: those of
// read_node_config(), any_config_map::attach() and any_config_map::start().
// Thread safety: Any thread may call the const functions. The node's threads block all signals.
// Lifetime: Settings may be destroyed before or after the node, and the process may exit while it runs.
// Construct it after the last fork(), because a child process does not inherit its threads. A node that has
// been moved from may only be destroyed or assigned to.
class node {
 public:
  // Starts the node of `program` with options from the environment. Name the node, because a temporary stops
  // at once.
  [[nodiscard]] explicit node(std::string program)
      : node(option_sources{.process = {.program = std::move(program)}}) {}
  // Starts the node of `program` with options from the environment and from flags, which take_flags() removes
  // from the arguments of main().
  template <class Char>
  [[nodiscard]] node(std::string program, int& argc, Char** argv)
      : node(option_sources{.process = {.program = std::move(program)}, .flags = take_flags(argc, argv)}) {}
  // Starts a node with the options that read_node_config() finds in `from`.
  explicit node(const option_sources& from) : node(*read_node_config(from)) {}
  // Starts the node that `config` describes, and attaches the settings in `attached`.
  explicit node(node_config config, settings& attached = settings::of_process());
  // Starts a node without throwing. If `config` holds a failure, it returns that failure.
  [[nodiscard]] static result<node> start(result<node_config> config,
                                          settings& attached = settings::of_process());

  node(node&& other) noexcept;
  node& operator=(node&& other) noexcept;
  // Stops the node. A leader first hands over, and options::snapshot_on_stop takes effect.
  ~node();

  // Returns what this process is to its cluster.
  [[nodiscard]] node_kind kind() const noexcept;
  // Returns whether the node has caught up since its start, and has not failed. Use it for a readiness probe.
  // A joining voter is ready only when its vote is committed.
  [[nodiscard]] bool ready() const;
  // Returns the map. On a reader, the calls that need a member fail with not_a_member.
  [[nodiscard]] any_config_map& map() const noexcept;
  // Returns the reader, for its status, age and client, or null if this node is not a reader.
  [[nodiscard]] reader* as_reader() const noexcept;

 private:
  class running;

  std::unique_ptr<running> running_;
};

}  // namespace confman
