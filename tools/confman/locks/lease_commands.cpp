// announce, leases and unlock.
#include <fmt/format.h>

#include <algorithm>
#include <thread>

#include "cluster/cluster.hpp"
#include "commands.hpp"
#include "exit_code.hpp"
#include "system/child.hpp"
#include "system/system.hpp"
#include "system/terminal.hpp"
#include "text/amounts.hpp"
#include "text/json.hpp"
#include "text/text.hpp"
#include "text/views.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;

// --- announce

// Returns the words of the command to run, if any.
std::vector<std::string> command_to_announce(const invocation& asked) {
  const std::vector<std::string>& words = asked.arguments;
  const bool only_value =
      words.size() == 2 && (!asked.dashes || (asked.dashes != 2u && words[1].starts_with('-')));
  if (!only_value && (asked.dashes != 2u || words.size() == 2))
    wrong_usage(
        fmt::format("give a VALUE, and put the command after --, as in: confman announce {} "
                    "10.0.0.7:8080 -- ./server",
                    word(words[0])));
  return {words.begin() + 2, words.end()};
}

// Says what occupies the key, as far as the role may read it. Returns nothing if the key has become free.
std::optional<std::string> describe_occupant(cluster& in, const std::string& key) {
  std::optional<item> found;
  try {
    found = in.get(key, throw_if_interrupted);
  } catch (const command_error& error) {
    if (error.code() != exit_code::not_allowed) throw;
    return word(key) + " exists already, as another process's key or as a permanent one";
  }
  if (!found) return std::nullopt;
  if (!found->owned)
    throw command_error(exit_code::no,
                        fmt::format("{} is a permanent key: erase it, or announce another key", word(key)));
  return fmt::format("another process has written {}, with the value {}", word(key), excerpt(found->value));
}

// Announces the key, and returns the revision that has created it.
std::uint64_t establish(cluster& in, const invocation& asked, const std::string& key,
                        const std::string& value) {
  const auto began = std::chrono::steady_clock::now();
  const std::optional<std::chrono::milliseconds> wait = asked.time("wait");
  in.announce(key, value, asked.time("ttl").value_or(0ms));
  auto last_occupied = began;
  for (bool told = false;; std::this_thread::sleep_for(told ? 200ms : 10ms)) {
    throw_if_interrupted();
    const announced_key now = in.announcement();
    if (now.first_revision != 0) return now.first_revision;
    require_success(now.refusal);
    const auto time = std::chrono::steady_clock::now();
    // Each attempt ends within --timeout, and its error says why the cluster was unavailable.
    if (time - last_occupied >= asked.time("timeout").value_or(10s)) require_success(now.delay);
    if (!now.occupied) continue;
    last_occupied = time;
    const bool gives_up = wait && time - began >= *wait;
    if (told && !gives_up) continue;
    const std::optional<std::string> occupant = describe_occupant(in, key);
    if (!occupant || in.announcement().first_revision != 0) continue;
    if (gives_up) throw command_error(exit_code::no, *occupant);
    tell(*occupant + "; waiting until the key is free");
    told = true;
  }
}

// Scripts rely on the key being gone when confman has exited.
void withdraw_and_wait(cluster& in, const invocation& asked, const std::string& key) {
  const auto deadline = std::chrono::steady_clock::now() + asked.time("timeout").value_or(10s);
  in.withdraw(key);
  for (; !in.announcement().withdrawn && std::chrono::steady_clock::now() < deadline;
       std::this_thread::sleep_for(5ms))
    throw_if_interrupted();
  if (in.announcement().exists)
    tell(fmt::format("confman: {} may exist until its TTL expires: the cluster has not confirmed its erasure",
                     word(key)));
}

// --- unlock

std::optional<leased_key> holder_among(const std::vector<leased_key>& keys, const std::string& lock) {
  const auto first = std::ranges::find(keys, lock, &leased_key::lock);
  return first == keys.end() ? std::nullopt : std::optional(*first);
}

std::string held_by(const leased_key& holder) {
  return fmt::format("the lock {} is held by {} with {}", word(holder.lock),
                     holder.entry.value.empty() ? "a process without a name" : excerpt(holder.entry.value),
                     holder.fence == 0 ? std::string("an unknown fencing token from before a restore")
                                       : fmt::format("the fencing token {}", holder.fence));
}

std::string unlock_line(const invocation& asked, const leased_key& holder) {
  std::vector<const flag_usage*> flags = asked.command->all_flags();
  std::erase(flags, find_flag("--fence"));
  return fmt::format("confman unlock {} --fence {}{}", shell_word(holder.lock), holder.fence,
                     repeated_flags(asked, flags));
}

// Returns the holder that the user means: the one with the token --fence, or the one that they agree to.
leased_key holder_to_revoke(cluster& in, const invocation& asked, const std::string& lock) {
  const std::optional<std::uint64_t> fence = asked.number("fence");
  const std::vector<leased_key> all = in.leases("/");
  const std::optional<leased_key> holder = holder_among(all, lock);
  if (!holder)
    throw command_error(exit_code::no,
                        fmt::format("nobody has the lock {}: `confman leases` lists the locks", word(lock)));
  if (fence && *fence != 0 && holder->fence == 0)
    throw command_error(
        exit_code::no,
        held_by(*holder) + ". Nothing was revoked, but nobody renews that lease, so it will expire");
  if (fence && *fence != holder->fence)
    throw command_error(exit_code::no,
                        fmt::format("{}, not {}. Nothing was revoked", held_by(*holder), *fence));
  if (holder->revoked) return *holder;
  const auto others =
      static_cast<std::uint64_t>(std::ranges::count(all, holder->lease, &leased_key::lease) - 1);
  const std::string shared = others == 0
                                 ? ""
                                 : fmt::format(". Its lease {} also owns {}, which will be erased too",
                                               in_hex(holder->lease), counted(others, "other key"));
  if (fence) {
    if (others != 0) tell("confman: " + held_by(*holder) + shared);
  } else if (can_ask()) {
    confirm(asked, held_by(*holder) + shared + ". Revoke it?");
  } else {
    wrong_usage(fmt::format("{}{}. Nothing was revoked. To revoke this holder's lock, run:\n  {}",
                            held_by(*holder), shared, unlock_line(asked, *holder)));
  }
  return *holder;
}

// Returns whether the holder has lost the lock within `wait`.
bool await_release(cluster& in, const leased_key& holder, std::chrono::milliseconds wait) {
  const auto deadline = std::chrono::steady_clock::now() + wait;
  for (;; std::this_thread::sleep_for(100ms)) {
    try {
      if (in.leases(holder.entry.key).empty()) return true;
    } catch (const command_error& error) {  // Its exit code would say that nothing was done.
      if (error.code() != exit_code::not_done) return tell(fmt::format("confman: {}", error.what())), false;
    }
    if (std::chrono::steady_clock::now() >= deadline) return false;
  }
}

}  // namespace

int run_announce(const invocation& asked) {
  const std::string key = checked_key(asked.arguments[0]);
  const std::vector<std::string> command = command_to_announce(asked);
  treat_output_as_log();
  hold_signals();
  if (!command.empty()) guard_command();
  cluster in(asked);
  const std::uint64_t revision = establish(in, asked, key, asked.arguments[1]);
  in.tell_problems();
  if (asked.has("json"))  // print() would end the announcement if nobody reads the line.
    write_all(standard::output, json_line().bytes("key", key).number("revision", revision).finish());
  else
    tell(fmt::format("announced {} at revision {}", word(key), revision));
  int status = 0;
  if (command.empty()) {
    try {
      for (;; std::this_thread::sleep_for(50ms)) throw_if_interrupted();
    } catch (const interrupted&) {  // NOLINT(bugprone-empty-catch): a signal is the normal end
    }
  } else {
    // Unlike a lock, a key that was lost is simply created again, so the command may always continue.
    status = run_child(command, {}, "the key", [] { return permission::granted; }).status;
  }
  withdraw_and_wait(in, asked, key);
  return status;
}

void run_leases(const invocation& asked) {
  const std::string prefix = asked.arguments.empty() ? "/" : checked_key(asked.arguments[0]);
  std::vector<leased_key> keys = cluster(asked).leases(prefix);
  // A prefix that selects only a part of a queue would make a waiter look like the holder.
  std::erase_if(keys,
                [&](const leased_key& k) { return !k.lock.empty() && !(k.lock + '/').starts_with(prefix); });
  if (asked.has("json")) return print(leases_json(keys));
  if (keys.empty()) tell("no lock and no ephemeral key begins with " + word(prefix));
  print(leases_text(keys));
}

void run_unlock(const invocation& asked) {
  const std::string lock = checked_key(asked.arguments[0]);
  const std::chrono::milliseconds wait = asked.time("wait").value_or(0ms);
  cluster in(asked);
  const leased_key holder = holder_to_revoke(in, asked, lock);
  // The cluster compares the token again, because the lock may have changed hands since.
  const failure why = holder.revoked ? failure() : in.revoke(lock, holder.fence);
  if (why.code == errc::compare_failed)
    throw command_error(
        exit_code::no,
        fmt::format("the holder with the fencing token {} no longer has the lock {}. Nothing was revoked",
                    holder.fence, word(lock)));
  require_success(why);
  // The cluster waits 11/9 of the TTL, to allow for clock drift.
  const auto expiry = std::chrono::ceil<std::chrono::seconds>(holder.time_to_live * 11 / 9);
  tell(fmt::format(
      "the holder's lease is revoked; the lock {} becomes free within about {}, when the lease ends",
      word(lock), time_in_words(expiry)));
  const bool released = wait != 0ms && await_release(in, holder, wait);
  if (asked.has("json")) {
    json_line json;
    json.bytes("key", lock).bytes("holder", holder.entry.value);
    json.number("fence", holder.fence == 0 ? std::nullopt : std::optional(holder.fence));
    json.number("ttl_ms", static_cast<std::uint64_t>(holder.time_to_live.count()));
    print(json.boolean("released", released).finish());
  }
  if (released)
    tell("the holder has lost the lock");
  else if (wait != 0ms)
    throw command_error(exit_code::unknown,
                        "the lease is revoked, but was not seen to expire within --wait: `confman leases` "
                        "shows whether the lock is free");
}

}  // namespace confman::cli
