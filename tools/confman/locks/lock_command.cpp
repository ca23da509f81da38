// lock: runs a command while this process has the lock, or says who has it.
#include <fmt/format.h>

#include "commands.hpp"
#include "exit_code.hpp"
#include "keys/writer.hpp"
#include "system/child.hpp"
#include "system/system.hpp"
#include "system/terminal.hpp"
#include "text/amounts.hpp"
#include "text/json.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;

std::string holder_in_words(const item& holder) {
  return fmt::format("{}, who requested the lock at {}",
                     holder.value.empty() ? "a process without a name" : excerpt(holder.value),
                     utc_time(holder.written.time));
}

void show_holder(const invocation& asked, const std::string& key) {
  const std::optional<item> holder = cluster(asked).holder(key);
  if (!holder) throw command_error(exit_code::no, "nobody has the lock " + word(key));
  print(asked.has("json")
            ? json_line().bytes("holder", holder->value).text("time", utc_time(holder->written.time)).finish()
            : holder_in_words(*holder) + '\n');
}

granted_lock acquire(cluster& in, const invocation& asked, const std::string& key, const std::string& who) {
  int turns = 0;
  const auto go_on = [&] {
    throw_if_interrupted();  // the client's end gives up the place in the queue
    if (++turns == 50) tell("waiting for the lock " + word(key));
  };
  try {
    return in.lock(key, who, asked.time("wait"), asked.time("ttl").value_or(0ms), go_on);
  } catch (const command_error& error) {
    const std::optional<item> holder = error.code() == exit_code::no ? in.holder(key) : std::nullopt;
    if (!holder) throw;
    throw command_error(exit_code::no, fmt::format("the lock {} is held by {}. The command was not run",
                                                   word(key), holder_in_words(*holder)));
  }
}

}  // namespace

int run_lock(const invocation& asked) {
  const std::string key = checked_key(asked.arguments[0]);
  if (asked.arguments.size() == 1 && !asked.dashes) return show_holder(asked, key), 0;
  if (asked.dashes != 1u || asked.arguments.size() == 1)
    wrong_usage(fmt::format("put the command after --, as in: confman lock {} -- ./job --all", word(key)));
  const std::string who = fmt::format("{} (process {})", actor_of(asked), process_id());
  treat_output_as_log();
  hold_signals();
  guard_command();
  cluster in(asked);
  const granted_lock lock = acquire(in, asked, key, who);
  // The command has to be gone before the lock can be: it is asked to end while there is time left.
  const std::chrono::milliseconds ttl = asked.time("ttl").value_or(0ms) != 0ms ? *asked.time("ttl") : 10s;
  const child_end end =
      run_child({asked.arguments.begin() + 1, asked.arguments.end()},
                {fmt::format("CONFMAN_FENCE={}", lock.fence), "CONFMAN_LOCK_KEY=" + lock.place,
                 fmt::format("CONFMAN_LOCK_REVISION={}", lock.revision)},
                "the lock", [&] {
                  if (in.lock_is_held(ttl / 5)) return permission::granted;
                  return in.lock_is_held(ttl / 40) ? permission::ending : permission::gone;
                });
  if (end.ended_by_us)
    throw command_error(
        exit_code::unknown,
        fmt::format("the lock {} was lost, because its lease was revoked or not renewed in time. The "
                    "command was terminated, with status {}, and may have done part of its work",
                    word(key), end.status));
  if (const failure why = in.unlock())
    tell("confman: the lock could not be released, and stays held until its TTL expires: " + why.what);
  return end.status;
}

}  // namespace confman::cli
