#include "confman/node.hpp"

#include <algorithm>
#include <filesystem>
#include <new>
#include <optional>
#include <system_error>

#include "confman/detail/base/throw_if_failed.hpp"
#include "confman/detail/config_map/config_map_events.hpp"
#include "confman/detail/config_map/control_access.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/reader/state_file.hpp"
#include "confman/detail/startup/member_options.hpp"
#include "confman/detail/storage/log_format.hpp"
#include "confman/local_cluster.hpp"
#include "confman/reader.hpp"

namespace confman {

namespace {

// A member refuses a new directory that holds other files. A reader's state is only a cache, so a reader that
// has become a member drops it. The lock protects a reader that is still running.
void drop_reader_state(const std::string& directory) {
  const std::string state = directory + '/' + std::string(detail::readers::state_file_name);
  native_file_system files;
  for (const std::string& path : {state + ".new", state}) {
    std::error_code unknown;
    if (!std::filesystem::exists(*detail::to_path(path), unknown)) continue;
    const auto lock = files.lock(directory + '/' + detail::log_format::lock_name);
    detail::throw_if_failed(lock ? files.remove(path) : lock.error());
  }
}

}  // namespace

class node::running {
 public:
  running(node_config config, settings& attached) : kind(config.kind) {
    // The gate keeps the node's own events from running concurrently with the map's.
    auto& on_log = kind == node_kind::reader ? config.reader.on_log : config.member.on_log;
    on_log = log_ =
        detail::event_gate::guard(std::make_shared<detail::event_gate>(), {.on_log = on_log}).on_log;
    if (kind == node_kind::development) {
      develop(config, attached);
    } else if (kind == node_kind::reader) {
      // A reader uses its saved state only after start_timeout, which must therefore end within the wait.
      if (config.ready_timeout.count() > 0)
        config.reader.start_timeout =
            std::min(config.reader.start_timeout, config.ready_timeout - config.ready_timeout / 2);
      map = &as_reader.emplace(std::move(config.reader)).as_map();
      run(*as_reader, config, attached);
    } else {
      detail::throw_if_failed(validate(config.member));
      drop_reader_state(config.member.directory);
      takes_last_snapshot_ = config.member.snapshot_on_stop;
      map = &member_.emplace(std::move(config.member));
      run(*member_, config, attached);
    }
  }
  running(const running&) = delete;
  running& operator=(const running&) = delete;
  ~running() {
    if (!takes_last_snapshot_) return;
    map->stop();
    (void)map->wait();  // A failure is in the log.
  }

  const node_kind kind;
  any_config_map* map = nullptr;
  std::optional<reader> as_reader;

 private:
  template <class Map>
  void run(Map& own, const node_config& config, settings& attached) {
    detail::throw_if_failed(own.attach(attached, config.settings_prefix));
    failure refused = own.start();
    if (kind == node_kind::member && refused.code == errc::address_in_use)
      refused.what += ". If this member is already running on this machine, set CONFMAN_KIND=reader";
    detail::throw_if_failed(refused);
    // A member's own timer for the stored values may be longer than the wait.
    if (config.ready_timeout.count() <= 0) return detail::control_access::take_stored_settings(*map);
    const failure late = own.wait_until_ready(config.ready_timeout);
    if (late.code != errc::timed_out) return detail::throw_if_failed(late);
    detail::control_access::take_stored_settings(*map);
    warn(late.what + ". The program continues, and its settings keep their stored or default values for now",
         late.code);
  }

  // At the default address, the command line needs no flag. Any other port serves if that one is taken.
  void develop(node_config& config, settings& attached) {
    if (config.member.listen.empty()) {
      options usual = config.member;
      usual.listen = "127.0.0.1:" + std::to_string(detail::startup::default_port);
      usual.on_log = [log = log_](const event& e) {
        if (log && e.code != errc::address_in_use) log(e);
      };
      try {
        local_.emplace(attached, std::move(usual), config.settings_prefix);
      } catch (const failure_exception& refused) {
        if (refused.code() != errc::address_in_use) throw;
      }
    }
    if (!local_) local_.emplace(attached, std::move(config.member), config.settings_prefix);
    map = &*local_;
    warn(
        "development mode: one member without TLS, whose data ends with this process. Reach it with "
        "CONFMAN_ADDRESS=" +
        local_->address());
  }

  void warn(std::string what, std::error_code code = {}) const {
    if (log_) log_({severity::warning, event_kind::life, code, std::move(what)});
  }

  std::function<void(const event&)> log_;
  std::optional<config_map> member_;
  std::optional<local_map> local_;
  bool takes_last_snapshot_ = false;
};

node::node(node_config config, settings& attached) {
  const detail::vocabulary_scope words(detail::startup::host_vocabulary());
  running_ = std::make_unique<running>(std::move(config), attached);
}

result<node> node::start(result<node_config> config, settings& attached) {
  if (!config) return config.error();
  try {
    return node(*std::move(config), attached);
  } catch (const std::system_error& refused) {
    return failure(refused.code(), refused.what());
  } catch (const std::bad_alloc&) {
    return failure(std::make_error_code(std::errc::not_enough_memory), "out of memory");
  }
}

node::node(node&& other) noexcept = default;
node& node::operator=(node&& other) noexcept = default;
node::~node() = default;

node_kind node::kind() const noexcept {
  return running_->kind;
}

bool node::ready() const {
  return running_->map->ready() && !running_->map->last_failure();
}

any_config_map& node::map() const noexcept {
  return *running_->map;
}

reader* node::as_reader() const noexcept {
  return running_->as_reader ? &*running_->as_reader : nullptr;
}

}  // namespace confman
