// The commands. Each returns when it is done, and throws command_error or failure_exception otherwise.
#pragma once

#include "confman/files/file_tree.hpp"
#include "invocation.hpp"

namespace confman::cli {

// key_commands.cpp
void run_get(const invocation& asked);
void run_put(const invocation& asked);
void run_erase(const invocation& asked);
void run_ls(const invocation& asked);
void run_tree(const invocation& asked);
void run_txn(const invocation& asked);
// watch_command.cpp
void run_watch(const invocation& asked);
// change_commands.cpp
void run_history(const invocation& asked);
void run_diff(const invocation& asked);
void run_rollback(const invocation& asked);
// file_commands.cpp
void run_import(const invocation& asked);
void run_export(const invocation& asked);
// Returns the keys that `import` would write, with these arguments and flags. It needs no cluster.
// `is_strict` says whether the keys are for a strict program.
[[nodiscard]] files::file_tree keys_of_import(const invocation& asked, bool is_strict);
// sync_command.cpp
void run_sync(const invocation& asked);
// settings_commands.cpp
void run_settings(const invocation& asked);  // and the commands below it
void run_fleet(const invocation& asked);
void run_upgrade(const invocation& asked);
// rollouts.cpp
void run_rollout(const invocation& asked);  // and the commands below it
// backup_command.cpp
void run_backup(const invocation& asked);
// restore_commands.cpp
void run_restore(const invocation& asked);
void run_recover(const invocation& asked);
// secret_commands.cpp
void run_secret(const invocation& asked);
void run_certificate(const invocation& asked);
// metrics_command.cpp
void run_metrics(const invocation& asked);
// web/servers.cpp, or web/no_servers.cpp if its libraries are missing
void run_ui(const invocation& asked);
void serve_metrics(const invocation& asked, const std::function<std::string()>& scrape);
// lock_command.cpp; returns the exit status of the user's command
[[nodiscard]] int run_lock(const invocation& asked);
// lease_commands.cpp; run_announce() returns the exit status of the user's command, or 0
[[nodiscard]] int run_announce(const invocation& asked);
void run_leases(const invocation& asked);
void run_unlock(const invocation& asked);
// member_commands.cpp
void run_status(const invocation& asked);
void run_check(const invocation& asked);
void run_members(const invocation& asked);  // and the commands below it
void run_leader(const invocation& asked);
// host_commands.cpp
void run_hosts(const invocation& asked);  // and the commands below it

}  // namespace confman::cli
