// These C functions acquire locks and announce ephemeral keys.
#include "entries.hpp"
#include "running_node.hpp"

using namespace confman::detail::c_api;

namespace {

std::chrono::milliseconds time_to_live_argument(std::int64_t milliseconds) {
  if (milliseconds < 0)
    fail(CONFMAN_ERR_BAD_OPTION, "time_to_live_ms is negative: pass a duration, or 0 for the default");
  return duration_argument(milliseconds);
}

}  // namespace

extern "C" {

int confman_lock_acquire(confman_node* node, const char* key, int64_t wait_ms,
                         const confman_lock_options* options, confman_lock** lock) {
  clear_output(lock);
  return attempt_on(__func__, node, [&](running_node& of) {
    required(lock, "lock");
    const std::string_view name = key_argument(key);
    const confman_lock_options given = struct_argument(options, "confman_lock_options");
    confman::lock_options how;
    how.time_to_live = time_to_live_argument(given.time_to_live_ms);
    if (wait_ms >= 0) how.wait = duration_argument(wait_ms);
    if (given.who != nullptr) how.who = given.who;

    const std::shared_ptr<callback_gate> gate = of.new_gate();
    const std::unique_lock<std::mutex> until_returned = gate->hold();
    std::unique_ptr<confman_lock, void (*)(confman_lock*)> made(new confman_lock{gate, {}},
                                                                confman_lock_release);
    if (given.at_risk != nullptr)
      how.at_risk = [pass = of.caller(gate), at_risk = given.at_risk, user = given.user, own = made.get()] {
        pass([&] { at_risk(user, own); });
      };
    confman::client* const remote = of.as_client();
    made->held = remote ? remote->lock(name, how) : confman::client_lock(of.map()->lock(name, how), nullptr);
    *lock = made.release();
  });
}

int confman_lock_held(const confman_lock* lock, int64_t margin_ms) {
  return lock != nullptr && lock->held.still_held(duration_argument(margin_ms)) ? 1 : 0;
}

uint64_t confman_lock_fence(const confman_lock* lock) {
  return lock != nullptr ? lock->held.fence() : 0;
}

void confman_lock_release(confman_lock* lock) {
  if (lock == nullptr) return;
  const uncancellable throughout;
  (void)lock->gate->close_and_wait();
  delete lock;
}

int confman_lock_holder(confman_node* node, const char* key, confman_entry** entry) {
  clear_output(entry);
  return attempt_on(__func__, node, [&](running_node& of) {
    required(entry, "entry");
    const std::string_view name = key_argument(key);
    throw_if_failed(confman::detail::check_lock_key(name));
    const std::optional<confman::map_entry> found = of.holder(name);
    if (!found) fail(CONFMAN_ERR_NOT_FOUND, "nobody holds the lock " + confman::detail::quoted(name));
    *entry = new owned_entry(*found);
  });
}

int confman_announce(confman_node* node, const char* key, const void* value, size_t size,
                     int64_t time_to_live_ms) {
  return attempt_on(__func__, node, [&](running_node& of) {
    const std::string_view name = key_argument(key), bytes = value_argument(value, size);
    const std::chrono::milliseconds time_to_live = time_to_live_argument(time_to_live_ms);
    throw_if_failed(of.with_store([&](auto& store) { return store.announce(name, bytes, time_to_live); }));
  });
}

int confman_withdraw(confman_node* node, const char* key) {
  return attempt_on(__func__, node, [&](running_node& of) {
    of.with_store([name = key_argument(key)](auto& store) { store.withdraw(name); });
  });
}

}  // extern "C"
