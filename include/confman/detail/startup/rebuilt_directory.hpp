// `confman restore` and `confman recover` replace the data of a machine's directory through these types. They
// report an error by throwing failure_exception.
#pragma once

#include <memory>
#include <string>

#include "confman/options.hpp"

namespace confman::detail::startup {

class machine_directory;

struct stored_member {
  bool has_data = false;
  bool is_host = false;              // The data belongs to a partitioned cluster.
  std::string cluster{}, address{};  // They are empty if they are unknown.
};
[[nodiscard]] stored_member inspect_stored_member(const std::string& directory);

// Returns a name from which no other cluster's id has been derived.
[[nodiscard]] std::string unused_cluster_name();

// The object keeps servers away from the directory while it exists. The directory may be a mount point, so
// the new and the old files stay inside it.
class rebuilt_directory {
 public:
  explicit rebuilt_directory(const std::string& path);
  rebuilt_directory(const rebuilt_directory&) = delete;
  rebuilt_directory& operator=(const rebuilt_directory&) = delete;
  ~rebuilt_directory();

  // Returns the path at which to create the new data.
  [[nodiscard]] std::string draft() const { return own_ + "/restored.new"; }
  // Moves the member's files away, and returns their new place, or "" if there were none.
  std::string set_aside();
  // Calls set_aside(), and puts the draft in force. That was created with `made`, but gets the name
  // `cluster`.
  std::string install(const options& made, const std::string& cluster);

  // Running readers follow only a cluster with higher revisions than their own, which may come from an
  // earlier restore. This function listens at the member's address for 4 s, and returns the highest revision
  // that they report. It fails if the member cannot start.
  [[nodiscard]] result<std::uint64_t> listen_for_readers(options member) const;

 private:
  const std::string path_, own_;
  bool is_unused_;  // This object has created the directory, and has installed nothing in it.
  const std::unique_ptr<machine_directory> machine_;
};

}  // namespace confman::detail::startup
