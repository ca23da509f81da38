#include "development_place.hpp"

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <random>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "confman/detail/node/expected_cluster.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/storage/file_paths.hpp"
#include "confman/detail/storage/replace_file.hpp"
#include "confman/storage/storage_traits.hpp"
#include "this_user.hpp"

namespace confman::detail::startup {

namespace {

constexpr std::string_view place_prefix = "confman-dev-";

std::string random_name() {
  std::random_device device;
  return std::to_string(std::uint64_t{device()} << 32 | device());
}

// The result is 0 if the system has no random numbers, and each process then works alone.
std::uint64_t family_of_processes() noexcept {
  static const std::uint64_t token = []() -> std::uint64_t {
    try {
      return std::stoull(random_name());
    } catch (const std::exception&) {
      return 0;
    }
  }();
  return token;
}
[[maybe_unused]] const std::uint64_t drawn_before_any_fork = family_of_processes();

constinit std::array<std::atomic<bool>, 256> numbers_in_use{};

// Removes the entries of workers that have ended, and returns whether any worker remains.
bool has_workers(native_file_system& files, const std::string& place) {
  bool any = false;
  const result<std::vector<std::string>> names = files.list_directory(place + "/workers");
  for (const std::string& name : names ? *names : std::vector<std::string>()) {
    const std::string worker = place + "/workers/" + name;
    if (files.lock(worker + "/LOCK").error().code == errc::directory_in_use)
      any = true;
    else
      remove_tree(worker);
  }
  return any;
}

// A recent directory may be that of a daemon whose parent has just ended.
void remove_abandoned(native_file_system& files, const std::filesystem::path& temporary) {
  const auto old = std::filesystem::file_time_type::clock::now() - std::chrono::minutes(1);
  const result<std::vector<std::string>> names = files.list_directory(from_path(temporary));
  for (const std::string& name : names ? *names : std::vector<std::string>()) {
    if (!name.starts_with(place_prefix)) continue;
    const std::string place = from_path(temporary / name);
    std::error_code unknown;
    if (!is_own_directory(place) || std::filesystem::last_write_time(temporary / name, unknown) > old)
      continue;
    if (const auto turn = files.lock(place + "/LOCK"); !turn || has_workers(files, place)) continue;
    remove_tree(place);
  }
}

}  // namespace

development_place::development_place() : files_(storage_on_disk::make_file_system()) {}

std::unique_ptr<development_place> development_place::enter() {
  std::unique_ptr<development_place> place(new development_place);
  for (unsigned number = 0; number < numbers_in_use.size() && !place->number_; ++number)
    if (!numbers_in_use.at(number).exchange(true)) place->number_ = number;
  std::error_code error;
  const std::filesystem::path temporary = std::filesystem::temp_directory_path(error);
  if (!place->number_ || error || family_of_processes() == 0) return nullptr;

  native_file_system& files = *place->files_;
  remove_abandoned(files, temporary);
  place->path_ = absolute_path(from_path(temporary / place_prefix)) + std::to_string(family_of_processes()) +
                 '-' + std::to_string(*place->number_);
  if (place->begin_turn()) return nullptr;
  const std::string own = place->path_ + "/workers/" + random_name();
  if (files.make_directory(own)) return nullptr;
  result<native_file_system::file> presence = files.lock(own + "/LOCK");
  if (!presence) return nullptr;
  place->presence_ = *std::move(presence);
  return place;
}

// The last worker may remove the directory at any time before this one has the lock.
failure development_place::begin_turn() {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(1);
  for (;;) {
    if (failure refused = files_->make_directory(path_)) return refused;
    result<native_file_system::file> taken = files_->lock(path_ + "/LOCK");
    if (taken && !files_->check_place(*taken, "LOCK")) {
      turn_ = *std::move(taken);
      return {};
    }
    std::error_code unknown;
    const bool is_denied = !taken && taken.error().code != errc::directory_in_use &&
                           std::filesystem::is_directory(*to_path(path_), unknown);
    if (is_denied) return taken.error();
    if (std::chrono::steady_clock::now() >= deadline) return failure(errc::timed_out);
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
}

development_place::~development_place() {
  try {
    if (!path_.empty() && (turn_ || (presence_ && !begin_turn()))) {
      presence_.reset();
      if (!has_workers(*files_, path_)) {
#if defined(_WIN32)
        turn_.reset();  // Windows cannot remove a locked file, and has no workers that could race with this.
#endif
        remove_tree(path_);
      }
    }
  } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch): a later node removes the directory
  }
  release_name();
}

std::string development_place::listen_address() const {
  return read_small_file(*files_, path_ + "/listen").value_or("");
}

void development_place::end_start(const std::string& listen) {
  if (listen_address() != listen) (void)replace_file(*files_, path_ + "/listen", listen);
  turn_.reset();
}

void development_place::release_name() noexcept {
  if (number_) numbers_in_use[*std::exchange(number_, std::nullopt)] = false;
}

}  // namespace confman::detail::startup
