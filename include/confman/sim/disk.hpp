// The simulated disk is an in-memory `file_system` that loses unsynced data and injects faults.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/sim/detail/dice.hpp"
#include "confman/sim/effect_fuse.hpp"
#include "confman/storage/file_system.hpp"

namespace confman::sim {

// A survival mode selects which unsynced writes survive a power loss or the end of a process.
enum class survival : std::uint8_t {
  none,    // Only synced data survives.
  all,     // All data survives.
  some,    // A random subset of the sectors and names survives, and one sector may be torn.
  cached,  // The process was killed: unsynced data stays visible, but does not become durable.
};

// On a simulated disk, each file and directory has a volatile image, which the process sees, and a durable
// one. A write changes the volatile image. sync() makes a file's content and size durable, and
// sync_directory() the names in a directory. Both cost time in proportion to the change, not to the size of
// the file.
//
// Each call counts as one effect of the effect_fuse. Once the fuse has blown, all calls fail with
// errc::storage_failed until power_off(). The disk is deterministic. Threads: one at a time. Lifetime: it
// must outlive its files.
class disk {
 public:
  static constexpr std::size_t sector_bytes = 512;
  // A block is larger than a sector, so that the log pads its frames as on a real disk.
  static constexpr std::size_t block_bytes = 2 * sector_bytes;

  // A `file` is an open file. Threads and lifetime: Use it only on the thread of its disk, which must
  // outlive it.
  class file {
   public:
    file() noexcept = default;
    file(file&& other) noexcept
        : disk_(std::exchange(other.disk_, nullptr)),
          inode_(other.inode_),
          powered_(other.powered_),
          locked_(std::exchange(other.locked_, false)),
          path_(std::move(other.path_)) {}
    file& operator=(file&& other) noexcept {
      std::swap(disk_, other.disk_);
      std::swap(inode_, other.inode_);
      std::swap(powered_, other.powered_);
      std::swap(locked_, other.locked_);
      std::swap(path_, other.path_);
      return *this;
    }
    ~file() {
      if (disk_ && locked_) disk_->unlock(*this);
    }

    // Returns the path with which the file was opened.
    [[nodiscard]] const std::string& path() const noexcept { return path_; }

   private:
    friend class disk;
    disk* disk_ = nullptr;
    std::uint32_t inode_ = 0;
    std::uint32_t powered_ = 0;  // The file was opened in this power cycle.
    bool locked_ = false;
    std::string path_;
  };

  // The disk counts these events since the disk was created.
  struct counters {
    std::uint64_t calls = 0;
    std::uint64_t syncs = 0;
    std::uint64_t losses = 0;        // This many calls of power_off() lost data.
    std::uint64_t sectors_lost = 0;  // This many unsynced sectors were lost.
    std::uint64_t sectors_torn = 0;
    std::uint64_t names_lost = 0;
    std::uint64_t errors = 0;  // The disk injected this many errors, including those counted below.
    std::uint64_t failed_reads = 0;
    std::uint64_t failed_writes = 0;
    std::uint64_t failed_syncs = 0;       // This many syncs of files failed.
    std::uint64_t failed_name_syncs = 0;  // This many syncs of directories failed.
    std::uint64_t lasting = 0;            // fail_calls() caused this many errors.
    std::uint64_t no_space = 0;           // fill_up() and leave_room() caused this many errors.
    std::uint64_t misdirected = 0;
    std::uint64_t damages = 0;        // This many bytes were corrupted.
    std::uint64_t damaged_reads = 0;  // This many reads returned corrupted bytes.
    std::uint64_t lost_writes = 0;    // This many sectors reverted to their previous content.
  };

  // Creates an empty disk that draws its faults from `seed`. `fuse` must outlive the disk.
  disk(std::uint64_t seed, effect_fuse& fuse) : dice_(seed), fuse_(&fuse) { inodes_.resize(1); }
  disk(const disk&) = delete;
  disk& operator=(const disk&) = delete;

  // These functions implement the file_system concept.
  [[nodiscard]] failure make_directory(const std::string& path);
  [[nodiscard]] result<std::vector<std::string>> list_directory(const std::string& path);
  [[nodiscard]] failure sync_directory(const std::string& path);
  [[nodiscard]] result<file> open_file(const std::string& path, open_mode mode);
  [[nodiscard]] failure rename(const std::string& from, const std::string& to);
  [[nodiscard]] failure remove(const std::string& path);
  [[nodiscard]] result<file> lock(const std::string& path);
  [[nodiscard]] result<std::uint64_t> size(file& f);
  [[nodiscard]] result<std::size_t> read(file& f, std::uint64_t offset, std::span<char> into);
  [[nodiscard]] failure write(file& f, std::uint64_t offset, std::span<const std::string_view> pieces);
  [[nodiscard]] failure zero_fill(file& f, std::uint64_t offset, std::uint64_t bytes);
  [[nodiscard]] failure resize(file& f, std::uint64_t bytes);
  [[nodiscard]] failure sync(file& f);

  // --- faults ---

  // Simulates a power loss, or with survival::cached a killed process. Draws the surviving data, invalidates
  // all open files and releases all locks. It resets neither the fuse nor the counters.
  void power_off(survival mode) { power_off(mode, dice_.next()); }
  // Simulates a power loss or a killed process, and draws the surviving data from `seed` alone.
  void power_off(survival mode, std::uint64_t seed);

  // Lets `calls` calls pass, and fails the next one with errc::storage_failed. As on Linux, the data of a
  // failed sync never becomes durable, even if a later sync succeeds. Such file data stays readable, even for
  // the next process. Such names disappear when the process ends, as if the file system were remounted.
  void fail_after(std::uint64_t calls) noexcept {
    error_left_ = calls;
    error_armed_ = true;
  }
  enum class call : std::uint8_t { other, read, write, sync };
  // Fails the next `calls` calls of this kind with errc::storage_failed, even across a power loss.
  void fail_calls(call kind, std::uint64_t calls) noexcept {
    bad_kind_ = kind;
    bad_left_ = calls;
  }
  // Simulates a full disk: the next `refusals` calls that create a file or write past its end fail. Existing
  // data can still be overwritten.
  void fill_up(std::uint64_t refusals) noexcept { full_left_ = refusals; }
  // This function and the next are internal. It simulates a disk that fills up: from now on, the files may
  // together grow by only `bytes`. Removing or truncating a file frees its space.
  void leave_room(std::uint64_t bytes) noexcept { capacity_ = used() + bytes; }
  // Removes the limit of leave_room().
  void make_room() noexcept { capacity_ = unlimited; }
  // Cancels the pending failures of fail_after(), fail_calls() and fill_up(), and removes any size limit.
  void stop_failing() noexcept {
    error_armed_ = false;
    bad_left_ = full_left_ = 0;
    make_room();
  }

  // Corrupts synced data that later synced writes to its file follow, so recovery can tell that it was once
  // valid. It flips a bit or misdirects a write, whose intended sector may keep its old content. Call it
  // right after a power loss. Returns false without one, if there is no such data, or if the disk is already
  // corrupt.
  bool rot() { return rot(dice_.next()); }
  bool rot(std::uint64_t seed);
  // Flips a bit in every sector that rot() could corrupt, in the last file by name that begins with `prefix`.
  // Returns false without a power loss, if there is no such file, or if the disk is already corrupt.
  bool rot_throughout(std::string_view prefix, std::uint64_t seed);
  // Corrupts synced data as rot() does, but while the process runs. Returns false if the drawn position holds
  // no such data, or if the disk is already corrupt.
  bool rot_in_use(std::uint64_t seed);
  // Flips a bit in the data of the last sync, which recovery cannot tell from a torn write. Returns false
  // without a power loss, if there is no such data, or if the disk is already corrupt. The last power_off()
  // must have used survival::none, or have found no unsynced data.
  bool rot_tail(std::uint64_t seed);
  // Repairs the corrupted bytes that have not been overwritten, as a restore from a copy would.
  void restore();
  // Forgets the corruption, because the member has continued without the affected data.
  void accept_damage() noexcept { hurt_.clear(); }
  // Erases the whole disk. The disk must not have been used since the last power_off().
  void wipe();
  // Replaces the content with the durable data of `image`. This disk must be unused since power_off().
  void put_back(const disk& image);
  // Returns whether a file that still exists is corrupt.
  [[nodiscard]] bool rotten() const noexcept;

  // Copies the durable data to `other`, as a power loss with survival::none would leave it.
  void copy_durable_to(disk& other) const;

  [[nodiscard]] const counters& counted() const noexcept { return counted_; }  // Returns the event counters.
  // Returns the number of names in all directories, as the running process sees them.
  [[nodiscard]] std::size_t files() const noexcept { return names_.size(); }

 private:
  static constexpr std::uint64_t unlimited = ~std::uint64_t{0};

  struct dirty_sector {
    std::uint32_t sector;
    bool absent;  // The sector was beyond the durable end, so it reads as zeros.
    bool doomed;  // Its sync has failed, so it never becomes durable by itself.
  };
  // An old_sector keeps what a sector held before a sync.
  struct old_sector {
    std::uint64_t offset = 0;
    std::vector<char> bytes;  // It is empty if no sector is kept.
  };
  struct inode {
    std::vector<char> bytes;  // The volatile image is at least `size` and `durable_size` long.
    std::uint64_t size = 0;
    std::uint64_t durable_size = 0;
    std::vector<dirty_sector> dirty;         // They are ordered by their first change since the last sync.
    std::vector<char> before;                // It holds the durable content of each dirty sector.
    std::vector<std::uint32_t> dirty_place;  // Each sector has 1 + its index in `dirty`, or 0 if it is clean.
    bool locked = false;
    std::uint64_t written_from = ~std::uint64_t{0};  // The writes since the last sync begin at this offset.
    std::uint64_t written_to = 0;                    // The highest of those writes ends here.
    std::uint64_t settled = 0;                       // Earlier bytes were synced before the last sync.
    std::uint64_t tail = 0;                          // The data of the last sync ends here.
    old_sector replaced;                             // The last sync replaced this sector, among others.
    old_sector replaced_before;                      // The sync before the last replaced this sector.
  };
  // A hurt_byte records a corrupted byte.
  struct hurt_byte {
    std::uint64_t offset;
    char was;
    char is;
    bool overwritten = false;  // The overwrite may not be durable yet.
  };
  // A directory sync makes a name_change durable atomically. Inode 0 means that the name does not exist.
  struct name_change {
    std::string directory;
    std::vector<std::pair<std::string, std::uint32_t>> names;
    bool doomed = false;  // A sync of the directory has failed, so the change never becomes durable.
  };

  [[nodiscard]] static failure no_power(const char* operation, const std::string& path);
  [[nodiscard]] static failure refused(const char* operation, const std::string& path, const char* why);
  [[nodiscard]] bool stale(const file& f) const noexcept { return f.disk_ != this || f.powered_ != powered_; }
  template <class Effect>
  [[nodiscard]] failure effect(const char* operation, const std::string& path, Effect&& perform,
                               call kind = call::other);
  [[nodiscard]] failure take_room(const char* operation, const std::string& path, std::uint64_t size,
                                  std::uint64_t end);
  [[nodiscard]] std::uint64_t used() const noexcept;
  [[nodiscard]] failure check(const char* operation, const file& f) const;
  void unlock(const file& f) noexcept;
  void change_names(const std::string& directory, std::vector<std::pair<std::string, std::uint32_t>> names);
  static void apply(const name_change& change, std::map<std::string, std::uint32_t>& names);
  static void reserve(inode& n, std::uint64_t bytes);
  void touch(inode& n, std::uint64_t offset, std::uint64_t bytes);
  static void clean(inode& n, bool keep_doomed);
  void close_all() noexcept;
  void lose_doomed_names();
  void settle(inode& n, survival mode, std::uint64_t keep_per_mille, detail::dice& own);
  void turn_bit(inode& n, std::uint64_t at, detail::dice& own);
  void misdirect(inode& n, detail::dice& own);
  void hurt(inode& n, std::uint64_t offset, const char* bytes);
  [[nodiscard]] bool hurt_anything(const std::vector<std::uint32_t>& candidates, detail::dice& own);
  [[nodiscard]] static bool is_clean(const inode& n, std::uint64_t offset) noexcept {
    return n.dirty_place[static_cast<std::size_t>(offset / sector_bytes)] == 0;
  }
  static void keep_old(inode& n);
  static std::string parent(const std::string& path);

  detail::dice dice_;
  effect_fuse* fuse_;
  std::vector<inode> inodes_;  // Inode 0 stands for no file.
  std::map<std::string, std::uint32_t> names_;
  std::map<std::string, std::uint32_t> durable_names_;
  std::vector<name_change> changes_;
  std::set<std::string> lost_names_;  // The last sync of these directories has failed.
  std::map<std::string, bool> directories_;
  std::uint32_t powered_ = 1;
  bool lost_power_ = false;  // It says whether the last power_off() was a power loss.
  std::uint64_t error_left_ = 0;
  bool error_armed_ = false;
  call bad_kind_ = call::other;
  std::uint64_t bad_left_ = 0;
  std::uint64_t full_left_ = 0;
  std::uint64_t capacity_ = unlimited;
  std::vector<hurt_byte> hurt_;  // All these bytes are in one file.
  std::uint32_t hurt_inode_ = 0;
  std::uint32_t last_synced_ = 0;  // This file was synced last.
  counters counted_;
};

static_assert(file_system<disk>);

}  // namespace confman::sim
