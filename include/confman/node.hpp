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

#include "confman/api/monitor/membership.hpp"
#include "confman/node_config.hpp"
#include "confman/setting.hpp"

namespace confman {

class any_config_map;  // Callers of node::map() must include confman/confman.hpp.
class reader;          // Callers of node::as_reader() must include confman/reader.hpp.

// This tag sets process_options::strict. New programs should pass `strict` to their node.
struct strict_t {
  explicit strict_t() = default;
};
inline constexpr strict_t strict{};

// A node gives a process its cluster's values, for as long as a majority of the members is reachable. On a
// listed machine it also runs a member in the background. If that member fails, the node reads from the other
// members, and restarts or repairs it. Settings, watches, locks and map() are not interrupted. Any number of
// processes may share a machine's options; one of them runs the member. Callbacks run on a thread that the
// node owns.
//
// The constructor attaches the settings, and blocks until the node has current values and its member has
// caught up or failed. After node_config::ready_timeout it returns anyway, so a server can start while its
// cluster is down: the log says why, and the settings keep their stored or default values for now.
//
// Errors: The constructors throw failure_exception, and start() returns the same failure: those of
// read_node_config() and any_config_map::attach(). Those of any_config_map::start() occur if the member has
// failed and the node has found no values by the end of the wait. A strict reader without values then fails
// with timed_out, unless node_config::ready_on_defaults is set.
// Thread safety: Any thread may call the const functions. The node's threads block all signals; see
// node_config::callback_signals.
// Lifetime: Settings may be destroyed before or after the node, and the process may exit while it runs. After
// a fork(), the child calls after_fork(). A node that has been moved from may only be destroyed or assigned
// to.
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
      : node(option_sources{.process = {.program = std::move(program)},
                            .flags = take_flags(argc, argv),
                            .only_prints_help = detail::startup::asks_for_help(argc, argv)}) {}
  // These two constructors work like the previous ones, and set process_options::strict.
  [[nodiscard]] node(std::string program, strict_t)
      : node(option_sources{.process = {.program = std::move(program), .strict = true}}) {}
  template <class Char>
  [[nodiscard]] node(std::string program, int& argc, Char** argv, strict_t)
      : node(option_sources{.process = {.program = std::move(program), .strict = true},
                            .flags = take_flags(argc, argv),
                            .only_prints_help = detail::startup::asks_for_help(argc, argv)}) {}
  // Starts a node with the options that read_node_config() finds in `from`.
  explicit node(const option_sources& from) : node(*read_node_config(from)) {}
  // Starts the node that `config` describes, and attaches the settings in `attached`.
  explicit node(node_config config, settings& attached = settings::of_process());
  // Starts a node without throwing. If `config` holds a failure, it returns that failure.
  [[nodiscard]] static result<node> start(result<node_config> config,
                                          settings& attached = settings::of_process());

  node(node&& other) noexcept;
  node& operator=(node&& other) noexcept;
  // Stops the node. A leader first hands over, and options::snapshot_on_stop takes effect. If an exception
  // destroys the node, a rollout whose value the process uses takes that for harm.
  ~node();

  // Gives a forked child a running node, which begins with the inherited values. Call it once in the child,
  // also after daemon(), while no other thread uses this node. It does nothing in the process that started
  // the node. It blocks and fails like the constructor, but waits only a second for a majority. Settings and
  // their callbacks continue. Call map() again, because watches and locks stay with the parent.
  // Precondition: The `settings` object that the node has attached still exists.
  void after_fork();

  // Returns what the options make this process. It is `member` on a listed machine; see membership().
  [[nodiscard]] node_kind kind() const noexcept;
  // Returns whether the settings have values of the cluster, and not just their defaults. They are the stored
  // ones if the node has not reached a majority yet. Use it to decide whether to serve requests. With
  // node_kind::none, this and ready() are true.
  [[nodiscard]] bool has_values() const;
  // Returns whether a deployment may proceed to the next machine. The node needs values, and the machine's
  // member must have caught up, in this process or another, unless an operator has removed it. Without a
  // majority, an intact voter becomes ready with its stored values when the constructor's wait ends. The
  // result stays true if the member fails later.
  [[nodiscard]] bool ready() const;
  // Returns what the member does, and why it does not vote.
  [[nodiscard]] membership_status membership() const;
  // Returns the map. While this process runs no member, the calls that need one fail with not_a_member, and
  // the members validate its writes and answer check(). The map's wait() and last_failure() do not report a
  // background member. With node_kind::none, the map is empty and stopped.
  [[nodiscard]] any_config_map& map() const noexcept;
  // Returns the reader, for its status, age and client, or null if kind() is not `reader`.
  [[nodiscard]] reader* as_reader() const noexcept;

 private:
  class running;

  std::unique_ptr<running> running_;
};

// Blocks until the process gets SIGTERM or SIGINT, and returns that signal's number. main() can then return,
// and a rollout sees an orderly end instead of a crash. The call replaces the program's handlers of both
// signals until it returns, so only a second signal has its earlier effect.
// Threads: Several threads may wait, and all return. On Windows only one may wait at a time.
// Errors: It throws std::system_error if the process has no file descriptor left.
int wait_for_stop_signal();

}  // namespace confman
