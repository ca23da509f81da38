// A member's log in an SQLite database. What confman asks of it: docs/develop/custom-policies.md.
#pragma once

#include <sqlite3.h>

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <string>
#include <vector>

#include "confman/confman.hpp"

// A transaction holds all that was appended since the last sync(), which commits it. So SQLite does the hard
// part: after a crash a batch is there as a whole or not at all.
class sqlite_log {
 public:
  // A map calls this at its start. The database is DIRECTORY/log.sqlite.
  static confman::result<std::unique_ptr<sqlite_log>> open(const std::string& directory,
                                                           const confman::log_options& options,
                                                           confman::recovered_log& found);

  confman::failure append(const confman::write_batch& batch);
  confman::failure sync();
  confman::result<std::vector<confman::entry>> read(confman::log_index from, confman::log_index last,
                                                    std::size_t max_bytes);

  [[nodiscard]] sqlite3* database() const { return database_.get(); }

 private:
  struct closer {
    void operator()(sqlite3* database) const { sqlite3_close(database); }
  };

  explicit sqlite_log(std::string file);

  // Says whose database this is, or that it is another's, and counts the start.
  confman::failure claim(const confman::log_options& options);
  confman::failure load(confman::recovered_log& found);

  // Does nothing after a failure. So whoever runs several statements looks at failed_ once, at the end.
  void run(const char* sql, std::initializer_list<std::uint64_t> numbers = {},
           const confman::shared_bytes* blob = nullptr);

  [[nodiscard]] confman::failure problem() const;  // of the last call of SQLite

  std::string file_;
  std::unique_ptr<sqlite3, closer> database_;
  bool in_transaction_ = false;
  confman::failure failed_;  // the first failure; it never goes away
};
