// The security object that load_tls() returns. It reloads its credentials and reports on them.
#include "confman/tls.hpp"

#include <algorithm>
#include <condition_variable>
#include <ctime>
#include <list>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "channel.hpp"
#include "confman/detail/platform/fork_mark.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/transport/quiet_thread.hpp"
#include "credentials.hpp"

namespace confman {

using namespace detail;
namespace detail::tls {
namespace {

// Files that have changed are taken when they are still the same so much later: a certificate and its key are
// not replaced at one moment, and a file of authorities that is half written may lack one.
constexpr std::chrono::milliseconds settling_time{1000};
constexpr std::int64_t seconds_between_warnings = 24 * 3600;

// Subscriptions share this, since they may outlive the security.
struct observer_list {
  std::mutex mutex;  // held during calls
  std::list<std::pair<fork_mark, std::function<void(const event&)>>> all;
};

// Calls a function, which says when it is to be called again.
class repeating_thread {
 public:
  repeating_thread(std::chrono::milliseconds first, std::function<std::chrono::milliseconds()> work)
      : work_(std::move(work)), thread_(start_quiet_thread([this, first] { run(first); })) {}
  ~repeating_thread() {
    {
      const std::lock_guard lock(mutex_);
      ending_ = true;
    }
    wake_.notify_one();
    thread_.join();
  }
  // This is a child of the process that has the thread, or Windows has ended it.
  [[nodiscard]] bool is_lost() const noexcept { return process_.forked_since(); }

 private:
  void run(std::chrono::milliseconds pause) {
    name_this_thread("confman tls");
    std::unique_lock lock(mutex_);
    while (!wake_.wait_for(lock, pause, [this] { return ending_; })) {
      lock.unlock();
      try {
        pause = work_();
      } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the next round tries again
      }
      lock.lock();
    }
  }

  const fork_mark process_;
  std::function<std::chrono::milliseconds()> work_;
  std::mutex mutex_;
  std::condition_variable wake_;
  bool ending_ = false;
  std::thread thread_;
};

// This channel fails instead of calling OpenSSL after OpenSSL's cleanup.
class guarded_channel final : public secure_channel {
 public:
  // `inner` is null if the cleanup has begun.
  explicit guarded_channel(std::unique_ptr<secure_channel> inner) : inner_(std::move(inner)) {}

  result<bool> handshake(std::string_view& received, std::string& to_send) override {
    const openssl_use use;
    return use ? inner_->handshake(received, to_send) : refusal();
  }
  [[nodiscard]] const tls_identity& peer() const noexcept override { return inner_->peer(); }
  result<std::size_t> read(std::string_view& received, std::span<char> plain, std::string& to_send) override {
    const openssl_use use;
    return use ? inner_->read(received, plain, to_send) : refusal();
  }
  [[nodiscard]] bool pending() const noexcept override {
    const openssl_use use;
    return !use || inner_->pending();
  }
  [[nodiscard]] bool ended() const noexcept override { return inner_ && inner_->ended(); }
  failure write(std::string_view plain, std::string& to_send) override {
    const openssl_use use;
    return use ? inner_->write(plain, to_send) : refusal();
  }
  void end(std::string& to_send) noexcept override {
    if (const openssl_use use; use) inner_->end(to_send);
  }
  [[nodiscard]] bool certificate_replaced() const override {
    const openssl_use use;
    return use && inner_->certificate_replaced();
  }
  [[nodiscard]] bool uses_other_authority() const override {
    return inner_ && inner_->uses_other_authority();
  }

 private:
  [[nodiscard]] static failure refusal() { return openssl_use::refusal(errc::bad_frame); }

  const std::unique_ptr<secure_channel> inner_;
};

class file_security final : public security {
 public:
  file_security(tls_options options, std::shared_ptr<const credentials> first)
      : options_(std::move(options)), current_(std::make_shared<current_credentials>(std::move(first))) {}
  ~file_security() override { leave_lost_thread(); }

  std::unique_ptr<secure_channel> make_channel(side which) override {
    const openssl_use use;
    watch_files();
    return std::make_unique<guarded_channel>(use ? tls::make_channel(current_, which) : nullptr);
  }

  [[nodiscard]] tls_identity self() const override { return current_->get()->own.who; }
  [[nodiscard]] tls_stage stage() const noexcept override { return options_.stage; }
  [[nodiscard]] expiry_times expiry() const override {
    const verified now = with_dates();
    return {now.own.until, now.authority.until};
  }
  [[nodiscard]] std::int64_t valid_from() const override { return with_dates().own.from; }
  [[nodiscard]] std::int64_t authority_valid_from() const override { return with_dates().authority.from; }
  [[nodiscard]] std::uint64_t authority_id() const override { return current_->get()->own.root; }

  failure reload() override {
    const openssl_use no_fork;  // A child would inherit the locked mutex.
    const std::lock_guard lock(loading_);
    complained_of_.clear();
    failure error = take(read_files(options_));
    warn_if_due();
    return error;
  }

  std::shared_ptr<void> observe(std::function<void(const event&)> observer) override {
    const openssl_use no_fork;
    watch_files();
    const std::lock_guard loading(loading_);
    if (const std::optional<event> warning = expiry_warning()) {
      observer(*warning);
      note_warning(*warning);
    }
    if (!std::exchange(was_observed_, true))
      if (std::string exposure = exposure_of(options_); !exposure.empty())
        observer({severity::warning, event_kind::security, {}, std::move(exposure)});
    std::unique_lock lock(observers_->mutex);
    const auto place = observers_->all.emplace(observers_->all.end(), fork_mark(), std::move(observer));
    lock.unlock();
    return {observers_.get(), [list = observers_, place](void*) {
              const std::lock_guard leaving(list->mutex);
              list->all.erase(place);
            }};
  }

 private:
  // A secret does not expire, so its dates are 0.
  [[nodiscard]] verified with_dates() const {
    const auto now = current_->get();
    return now->own.who.holds_secret ? verified() : now->own;
  }

  // From the first use on, and not from loading: a server may fork in between.
  void watch_files() {
    if (options_.check_interval.count() == 0 || !options_.secret.empty()) return;
    const std::lock_guard lock(starting_);
    leave_lost_thread();
    if (watcher_) return;
    try {
      watcher_ = std::make_unique<repeating_thread>(options_.check_interval, [this] { return look(); });
    } catch (const std::system_error&) {  // NOLINT(bugprone-empty-catch): the next connection tries again
    }
  }

  // Nobody can join it, or destroy what it waits on.
  void leave_lost_thread() noexcept {
    if (watcher_ && watcher_->is_lost()) (void)watcher_.release();
  }

  std::chrono::milliseconds look() {
    const openssl_use no_fork;
    const std::lock_guard lock(loading_);
    const result<file_contents> files = read_files(options_);
    const std::string state = files ? files->digest() : files.error().what;
    const bool settled = std::exchange(last_seen_, state) == state;
    if (!settled && state != current_->get()->digest) return std::min(settling_time, options_.check_interval);
    (void)take(files);  // again and again: a certificate that isn't valid yet will be
    warn_if_due();
    return options_.check_interval;
  }

  failure take(const result<file_contents>& files) {
    failure error = files ? renew(*files) : files.error();
    if (std::exchange(complained_of_, error.what) != error.what && error)
      tell({severity::warning, event_kind::security, error.code,
            "TLS reload failed, so the current certificate and CAs stay in use: " + error.what});
    return error;
  }

  failure renew(const file_contents& files) {
    const auto before = current_->get();
    if (files.digest() == before->digest) return {};
    const auto next = make_credentials(files, options_);
    if (!next) return next.error();
    const verified& now = (*next)->own;
    // A client or reader needs a certificate for the new name to follow a restored cluster.
    if ((now.who.may_be_member() || before->own.who.may_be_member()) && now.who != before->own.who)
      return {errc::bad_certificate, "'" + options_.certificate + "' is the certificate of " +
                                         to_string(now.who) + ", but this process is " +
                                         to_string(before->own.who) +
                                         ": install the certificate that was issued for this process"};
    current_->replace(*next);
    warned_at_ = 0;
    tell({severity::info,
          event_kind::security,
          {},
          now.who.holds_secret
              ? "new connections use the reloaded secret file '" + options_.secret_file + "'"
              : "new connections use the reloaded files '" + options_.certificate + "' and '" +
                    options_.authority + "': the certificate is valid until " + date_text(now.own.until)});
    return {};
  }

  [[nodiscard]] std::optional<event> expiry_warning() const {
    const auto in_use = current_->get();
    const std::int64_t now = std::time(nullptr);
    const auto soon = [&](const validity& v) {
      return v.until - now <= std::min<std::int64_t>(options_.warn_before.count(), (v.until - v.from) / 4);
    };
    const validity &own = in_use->own.own, &authority = in_use->own.authority;
    if (!soon(own) && !soon(authority)) return std::nullopt;
    const bool of_own = soon(own) && own.until <= authority.until;
    const std::int64_t end = of_own ? own.until : authority.until;
    const std::string which = of_own ? "the certificate in '" : "the CA of the certificate in '";
    return event{now < end ? severity::warning : severity::error, event_kind::security, errc::bad_certificate,
                 which + options_.certificate + (now < end ? "' expires on " : "' expired on ") +
                     date_text(end) + ", and peers reject " + to_string(in_use->own.who) +
                     " after that date: replace the files; no restart is needed"};
  }

  void warn_if_due() {
    const std::optional<event> warning = expiry_warning();
    if (!warning ||
        (warning->severity == warned_of_ && std::time(nullptr) - warned_at_ < seconds_between_warnings))
      return;
    note_warning(*warning);
    tell(*warning);
  }

  void note_warning(const event& warning) {
    warned_at_ = std::time(nullptr);
    warned_of_ = warning.severity;
  }

  void tell(const event& news) {
    const std::lock_guard lock(observers_->mutex);
    for (const auto& [process, observer] : observers_->all)
      if (!process.forked_since()) observer(news);
  }

  const tls_options options_;
  const std::shared_ptr<current_credentials> current_;
  const std::shared_ptr<observer_list> observers_ = std::make_shared<observer_list>();

  std::mutex loading_;         // held while files are read; guards the next five
  std::string last_seen_;      // the files' digest at the last look, or why there was none
  std::string complained_of_;  // is not said again
  std::int64_t warned_at_ = 0;
  severity warned_of_ = severity::info;
  bool was_observed_ = false;

  std::mutex starting_;                        // guards the next
  std::unique_ptr<repeating_thread> watcher_;  // the last, so that it ends first
};

}  // namespace
}  // namespace detail::tls

result<std::shared_ptr<security>> load_tls(tls_options options) {
  const bool has_secret = !options.secret.empty() || !options.secret_file.empty();
  if (has_secret && (options.secret.empty() == options.secret_file.empty() ||
                     !(options.certificate + options.key + options.authority).empty()))
    return failure(
        errc::bad_option,
        "TLS takes a secret, a secret's file, or the files of a certificate: specify only one of them");
  if (!options.secret_file.empty()) options.secret_file = detail::absolute_path(options.secret_file);
  for (const auto& [name, path] :
       {std::pair("certificate", &options.certificate), std::pair("key", &options.key),
        std::pair("authority", &options.authority)}) {
    if (has_secret) break;
    if (path->empty())
      return failure(errc::bad_option,
                     std::string("TLS needs a certificate, its key and the CA certificate, but no ") + name +
                         " file is specified");
    *path = detail::absolute_path(*path);
  }
  if (options.check_interval.count() < 0 || options.check_interval > std::chrono::hours(24) ||
      options.warn_before.count() < 0)
    return failure(
        errc::bad_option,
        "tls_options.check_interval must be from 0 to 24 hours, and warn_before must not be negative");
  const detail::tls::openssl_use use;
  if (!use) return detail::tls::openssl_use::refusal(errc::bad_option);
  if (!detail::tls::start_openssl())
    return failure(errc::bad_option,
                   "OpenSSL can't start (" + detail::tls::take_error() + "): check its openssl.cnf");
  const auto files = detail::tls::read_files(options);
  if (!files) return files.error();
  const auto first = detail::tls::make_credentials(*files, options);
  if (!first) return first.error();
  return std::shared_ptr<security>(std::make_shared<detail::tls::file_security>(std::move(options), *first));
}

result<tls_stage> parse_tls_stage(std::string_view text) {
  if (text == "accept") return tls_stage::accept;
  if (text == "dial") return tls_stage::dial;
  if (text == "only") return tls_stage::only;
  return failure(errc::bad_option,
                 "'" + std::string(text) +
                     "' is not a TLS stage: write 'accept', 'dial' or 'only'. To enable TLS on a running "
                     "plain-text cluster, move all members through these stages in that order");
}

}  // namespace confman
