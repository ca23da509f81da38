// The workers of a server in development share one member, through a temporary directory.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "confman/error.hpp"
#include "confman/storage/file_system.hpp"

namespace confman::detail::startup {

// The directory's name is drawn when the library loads, so only forked processes share it. The last of them
// removes it. If they are all killed, a later development node of the same user does.
class development_place {
 public:
  // Waits until no other worker is starting. Returns null if the directory cannot be created.
  [[nodiscard]] static std::unique_ptr<development_place> enter();
  development_place(const development_place&) = delete;
  development_place& operator=(const development_place&) = delete;
  ~development_place();

  [[nodiscard]] std::string data_directory() const { return path_ + "/data"; }
  // Returns where the member listens, or "" if this is the first worker.
  [[nodiscard]] std::string listen_address() const;
  // Records that address, and lets the next worker start.
  void end_start(const std::string& listen);
  // Lets a forked child use the name that its parent's place has.
  void release_name() noexcept;

 private:
  development_place();
  [[nodiscard]] failure begin_turn();

  const std::shared_ptr<native_file_system> files_;
  std::optional<unsigned> number_;  // It tells the development nodes of one process apart.
  std::string path_;
  std::optional<native_file_system::file> turn_, presence_;
};

}  // namespace confman::detail::startup
