// An Asio server with a confman map inside it, answering HTTP. One io_context, run by one thread, has the
// server's connections, its signals and the map's callbacks.
#include "confman/config_map.hpp"

#include <asio/error.hpp>
#include <asio/signal_set.hpp>
#include <asio/steady_timer.hpp>
#include <csignal>
#include <filesystem>
#include <iostream>
#include <new>
#include <string>
#include <system_error>
#include <thread>

#include "confman/detail/async/caught.hpp"
#include "confman/detail/platform/remedies.hpp"
#include "confman/detail/transport/own_addresses.hpp"
#include "confman/transport/address.hpp"
#include "confman/transport/host_addresses.hpp"
#include "confman/transport/security.hpp"
#include "http_api.hpp"
#include "log.hpp"
#include "settings.hpp"
#include "surroundings.hpp"
#include "wording.hpp"

namespace {

using confman::errc;
using confman::event_kind;
using confman::failure;
using confman::severity;

constexpr int exit_stopped_by_itself = 1;
constexpr int exit_bad_start = 2;
// At the end: for requests under way while the map still runs, and for their answers after it has ended.
constexpr std::chrono::milliseconds time_for_requests{1000}, time_for_answers{500};

int fail(const failure& error) {
  std::cerr << "confmand: " << confmand::printable(error.what) << "\n";
  return exit_bad_start;
}

class service {
 public:
  service(const confmand::settings& settings, const confmand::logger& log)
      : settings_(settings), log_(log), map_(io_, options()), api_(io_, *store_, settings) {}

  // Returns the exit status.
  int run() {
    if (!settings_.http_host.empty())
      if (const failure error = api_.server().listen(settings_.http_host, settings_.http_port))
        return fail(error);
    if (const failure error = make_directory(settings_, log_)) return fail(error);
    map_.async_run([this](std::error_code) { ended(); });
    await_signal();
    run_handlers();
    const failure why = map_.last_failure();
    if (!why) return 0;
    if (!started_) return fail(why);
    log_(severity::error, event_kind::life, "ended: " + why.what);
    return exit_stopped_by_itself;
  }

 private:
  confman::options options() {
    confman::options o = settings_.map;
    o.on_log = [this](const confman::event& e) {
      if (e.kind == event_kind::life && e.severity == severity::error) return;  // the end: run() tells it
      log_(e);
      if (e.kind == event_kind::life && e.severity == severity::info && !std::exchange(started_, true))
        serve();
      if (e.kind == event_kind::leader)
        confmand::notify_service_manager("STATUS=" + confmand::printable(e.what));
    };
    return o;
  }

  // Until nothing is left to do: then no handler refers to the map or the server any more.
  void run_handlers() {
    for (;;) {
      try {
        io_.run();
        return;
      } catch (const std::exception& e) {
        log_(severity::error, event_kind::host,
             std::string("a connection was dropped because of an internal error: ") + e.what());
      }
    }
  }

  // The member takes part. It need not have a leader: /readyz tells that, and members that are started one
  // after the other would wait for each other.
  void serve() {
    if (stopping_) return;
    if (!settings_.http_host.empty()) serve_http();
    confmand::notify_service_manager("READY=1");
  }

  void serve_http() {
    api_.server().start();
    const std::string address = settings_.http_host + ":" + std::to_string(settings_.http_port);
    log_(severity::info, event_kind::life, "serving HTTP on " + address);
    if (settings_.http_role.empty() && (!api_.server().is_loopback() || settings_.map.tls))
      log_(severity::warning, event_kind::security,
           "the HTTP port " + address +
               " has no TLS and no roles: anyone who can reach it can read every key" +
               (settings_.read_only ? "" : ", and change keys and members (see --read-only)") +
               (settings_.map.tls ? ". Limit it with --http-role, or leave out --http and use `confman ui`"
                                  : ". Listen on 127.0.0.1, behind a proxy that authenticates clients"));
  }

  void await_signal() {
    signals_.async_wait([this](std::error_code cancelled, int signal) {
      if (cancelled || stopping_) return;
      if (signal != SIGHUP) return stop();
      reload();
      await_signal();
    });
  }

  void reload() {
    if (!settings_.map.tls)
      return log_(severity::info, event_kind::host, "SIGHUP: there are no certificates to reload");
    if (const failure error = settings_.map.tls->reload())
      return log_(severity::warning, event_kind::security,
                  "SIGHUP: reload failed, so the old certificates stay in use: " + error.what);
    log_(severity::info, event_kind::security, "SIGHUP: the certificates were reloaded");
  }

  // The port closes first: what was asked may still be answered. What then still waits is failed by the map.
  void stop() {
    if (std::exchange(stopping_, true)) return;
    if (started_) log_(severity::info, event_kind::life, "stops");
    confmand::notify_service_manager("STOPPING=1");
    signals_.cancel();
    signals_.remove(SIGINT);  // a second signal ends the process at once
    signals_.remove(SIGTERM);
    grace_.expires_after(time_for_requests);
    grace_.async_wait([this](std::error_code) { map_.stop(); });
    api_.stop([this] {
      drained_ = true;
      grace_.cancel();
    });
  }

  // Of the map: after stop(), or by itself.
  void ended() {
    stop();
    if (drained_) return;
    grace_.expires_after(time_for_answers);
    grace_.async_wait([this](std::error_code) { api_.server().close_all(); });
  }

  const confmand::settings& settings_;
  const confmand::logger& log_;
  bool started_ = false, stopping_ = false, drained_ = false;
  asio::io_context io_;  // before all that use it
  asio::signal_set signals_{io_, SIGINT, SIGTERM, SIGHUP};
  asio::steady_timer grace_{io_};
  confman::config_map map_;
  const std::unique_ptr<confmand::store> store_ = confmand::store_of_member(map_, settings_.map.cluster);
  confmand::http_api api_;
};

// For --check: the start would find this when it opens the log.
failure check_directory(const std::string& directory) {
  std::error_code error;
  const std::filesystem::file_status found = std::filesystem::status(directory, error);
  if (error != std::errc::not_a_directory && (!exists(found) || is_directory(found))) return {};
  return {errc::bad_option,
          "--directory " + directory + ": this path or one of its parents is a file; specify a directory"};
}

// A member may start before DHCP or a VPN has given the machine its address.
bool await_address(const confman::options& member, const confmand::logger& log) {
  constexpr std::chrono::seconds limit{30};
  const auto own = member.members.find(member.self);
  const std::string& listen =
      member.listen.empty() && own != member.members.end() ? own->second : member.listen;
  const confman::result<confman::host_port> place = confman::parse_address(listen);
  const auto ip = place ? confman::detail::numeric_address(place->host) : std::nullopt;
  if (!ip || ip->is_loopback() || ip->is_unspecified() || ip->is_multicast()) return true;
  const auto is_missing = [&] {
    return !confman::detail::is_own_address(*ip) &&
           confman::detail::try_to_listen(listen) == errc::bad_address;
  };
  if (!is_missing()) return true;
  log(severity::warning, event_kind::host,
      "no interface of this machine has the address of " + listen + ", so the start waits up to " +
          std::to_string(limit.count()) +
          " s for it. Behind NAT or in a container, set --listen to 0.0.0.0:PORT");
  for (const auto end = std::chrono::steady_clock::now() + limit; is_missing();) {
    if (std::chrono::steady_clock::now() >= end) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  return true;
}

int run(confmand::settings settings) {
  std::error_code unknown;
  if (!settings.backup_directory.empty() &&
      !std::filesystem::is_directory(settings.backup_directory, unknown))
    return fail({errc::bad_option,
                 "--backup-dir " + settings.backup_directory + " is not a directory: create it first"});
  const confmand::logger log(settings.map.self, settings.log_level);
  for (const std::string& warning : settings.warnings) log(severity::warning, event_kind::host, warning);
  // No refusal: scripts have always been able to write --restore "$BACKUP" for every start.
  if (!settings.empty_source.empty() && settings.restore.empty() && settings.recover_from.empty())
    log(severity::warning, event_kind::host,
        settings.empty_source +
            " is empty, so nothing is restored: did its value come from an unset environment variable?");
  if (settings.check) {
    if (const failure error = check_directory(settings.map.directory)) return fail(error);
    std::cout << "the settings are good\n";
    return 0;
  }
  // Unlike a refused start, this one is worth a service manager's retry.
  if (!await_address(settings.map, log)) {
    log(severity::error, event_kind::life, "ended: the listen address has not come up");
    return exit_stopped_by_itself;
  }
  share_out_files(settings, log);
  return service(settings, log).run();
}

}  // namespace

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);
  confman::detail::set_program_vocabulary(confmand::program_words);
  try {
    const auto settings = confmand::parse_command_line(argc, argv);
    if (!settings) return fail(settings.error());
    if (!settings->help && !settings->version) return run(*settings);
    std::cout << (settings->help ? confmand::usage() : "confmand " CONFMAN_VERSION_STRING "\n");
    return 0;
  } catch (const std::bad_alloc&) {
    return fail({errc::bad_option, std::string("out of memory; raise the limits of this process (") +
                                       confman::detail::remedy.memory_limit + ")"});
  } catch (const std::system_error& e) {
    // Asio's threads report the error in a category of its own.
    if (e.code() == std::errc::resource_unavailable_try_again || e.code() == asio::error::try_again)
      return fail(confman::detail::no_more_threads());
    return fail({errc::bad_option, e.what()});
  } catch (const std::exception& e) {
    return fail({errc::bad_option, e.what()});
  }
}
