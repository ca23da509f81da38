// These C functions read and watch keys.
#include "entries.hpp"
#include "running_node.hpp"

using namespace confman::detail::c_api;

// Only one of the two handles is in use.
struct confman_watch {
  std::shared_ptr<callback_gate> gate;
  confman::watch_handle of_map;
  confman::client_watch of_client;
};

namespace {

confman::consistency consistency_argument(std::uint64_t freshness) {
  if (freshness == CONFMAN_LOCAL) return confman::local;
  if (freshness == CONFMAN_LINEARIZABLE) return confman::linearizable;
  return confman::at_least({{}, confman::log_index(freshness)});
}

confman::watch_options watch_argument(std::string_view prefix, const confman_watch_options& given) {
  if (given.exact_key == 0) throw_if_failed(confman::detail::doubt_prefix(prefix));
  confman::watch_options what;
  (given.exact_key != 0 ? what.keys : what.prefixes).emplace_back(prefix);
  if (given.resume != 0 || given.after != 0) what.after = given.after;
  what.every_change = given.every_change != 0;
  what.timeline = confman::timeline_id(given.timeline);
  return what;
}

void deliver_batch(const confman::watch_batch& from, confman_watch_callback on_batch, void* user) {
  const owned_entries changes(from.changes, from.through);
  const std::string message = from.error ? message_of(from.error) : "";
  confman_batch batch{};
  batch.size = sizeof batch;
  batch.count = changes.count;
  batch.changes = changes.items;
  batch.resync = from.anew ? 1 : 0;
  batch.error = code_of(from.error.code);
  batch.message = message.c_str();
  batch.through = from.through;
  batch.timeline = from.timeline.value();
  on_batch(user, &batch);
}

}  // namespace

extern "C" {

int confman_get(confman_node* node, const char* key, uint64_t freshness, confman_entry** entry) {
  clear_output(entry);
  return attempt_on(__func__, node, [&](running_node& of) {
    required(entry, "entry");
    const std::string_view wanted = key_argument(key);
    of.require_in_reach(wanted);
    const std::optional<confman::map_entry> found =
        of.with_store([&](auto& store) { return store.get(wanted, consistency_argument(freshness)); });
    if (!found) fail(CONFMAN_ERR_NOT_FOUND, "the key " + confman::detail::quoted(wanted) + " does not exist");
    *entry = new owned_entry(*found);
  });
}

int confman_list(confman_node* node, const char* prefix, uint64_t freshness, confman_entries** entries) {
  clear_output(entries);
  return attempt_on(__func__, node, [&](running_node& of) {
    required(entries, "entries");
    const std::string_view wanted = key_argument(prefix, "prefix");
    of.require_in_reach(wanted, true);
    if (confman::client* const remote = of.as_client()) {
      const confman::listing found = remote->list(
          confman::list_options{.prefix = std::string(wanted), .freshness = consistency_argument(freshness)});
      *entries = new owned_entries(found.entries, found.at.index.value());
      return;
    }
    std::error_code code;
    of.map()->read_barrier(consistency_argument(freshness), code);
    throw_if_failed({code, code.message()});
    const confman::map_snapshot state = of.map()->snapshot();
    *entries = new owned_entries(confman::detail::list_entries(state, wanted), state.revision());
  });
}

void confman_entry_free(confman_entry* entry) {
  delete static_cast<owned_entry*>(entry);
}

void confman_entries_free(confman_entries* entries) {
  delete static_cast<owned_entries*>(entries);
}

int confman_watch_start(confman_node* node, const char* prefix, const confman_watch_options* options,
                        confman_watch_callback on_batch, void* user, confman_watch** watch) {
  clear_output(watch);
  return attempt_on(__func__, node, [&](running_node& of) {
    required(watch, "watch");
    required(on_batch, "on_batch");
    const confman_watch_options given = struct_argument(options, "confman_watch_options");
    const std::string_view wanted = key_argument(prefix, "prefix");
    of.require_in_reach(wanted, given.exact_key == 0);
    const confman::watch_options what = watch_argument(wanted, given);

    const std::shared_ptr<callback_gate> gate = of.new_gate();
    const std::unique_lock<std::mutex> until_returned = gate->hold();
    std::unique_ptr<confman_watch, void (*)(confman_watch*)> made(new confman_watch{gate, {}, {}},
                                                                  confman_watch_free);
    const auto call = [pass = of.caller(gate), on_batch, user](const confman::watch_batch& batch) {
      pass([&] { deliver_batch(batch, on_batch, user); });
    };
    if (confman::client* const remote = of.as_client()) {
      made->of_client = remote->watch(what, call);
      throw_if_failed(made->of_client.wait_until_begun().error());  // From here on it misses no change.
    } else {
      made->of_map = of.map()->watch(what, call);
    }
    *watch = made.release();
  });
}

void confman_watch_free(confman_watch* watch) {
  if (watch == nullptr) return;
  const uncancellable throughout;
  (void)watch->gate->close_and_wait();
  delete watch;
}

}  // extern "C"
