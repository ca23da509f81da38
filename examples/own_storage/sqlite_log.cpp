#include "sqlite_log.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>

using confman::errc;
using confman::failure;

namespace {

// A prepared statement and its row. SQLite knows no unsigned numbers: they are stored as the signed ones of
// the same bits, which keeps the order of places in the log, since none gets near 2^63.
class statement {
 public:
  statement(sqlite3* database, const char* sql, std::initializer_list<std::uint64_t> numbers = {}) {
    sqlite3_prepare_v2(database, sql, -1, &prepared_, nullptr);
    for (const std::uint64_t n : numbers)
      sqlite3_bind_int64(prepared_, ++bound_, static_cast<std::int64_t>(n));
  }
  statement(const statement&) = delete;
  statement& operator=(const statement&) = delete;
  ~statement() { sqlite3_finalize(prepared_); }

  void bind(std::string_view blob) {
    // An empty payload may have no address, and SQLite would take a null pointer for NULL.
    sqlite3_bind_blob64(prepared_, ++bound_, blob.empty() ? "" : blob.data(), blob.size(), SQLITE_STATIC);
  }
  // Goes to the next row. False: there is none, or something went wrong.
  bool next() { return (outcome_ = sqlite3_step(prepared_)) == SQLITE_ROW; }
  [[nodiscard]] bool good() const { return outcome_ == SQLITE_ROW || outcome_ == SQLITE_DONE; }
  [[nodiscard]] std::uint64_t number(int column) const {
    return static_cast<std::uint64_t>(sqlite3_column_int64(prepared_, column));
  }
  [[nodiscard]] std::string_view blob(int column) const {
    const void* const bytes = sqlite3_column_blob(prepared_, column);
    return {static_cast<const char*>(bytes),
            static_cast<std::size_t>(sqlite3_column_bytes(prepared_, column))};
  }

 private:
  sqlite3_stmt* prepared_ = nullptr;
  int bound_ = 0;
  int outcome_ = SQLITE_DONE;
};

// The columns of `entries`, in their order.
confman::entry entry_of(const statement& row) {
  return {confman::term_t(row.number(1)), confman::log_index(row.number(0)),
          static_cast<confman::entry_type>(row.number(2)), confman::shared_bytes::copy(row.blob(4)),
          confman::chain_hash(row.number(3))};
}

}  // namespace

sqlite_log::sqlite_log(std::string file) : file_(std::move(file)) {
  sqlite3* database = nullptr;
  sqlite3_open(file_.c_str(), &database);
  database_.reset(database);
  // The exclusive lock keeps a second process out, which would write to the same log. With FULL a commit is
  // on the disk when it returns; SQLite's default for this journal would lose the last ones with the power.
  run("PRAGMA locking_mode = EXCLUSIVE");
  run("PRAGMA journal_mode = WAL");
  run("PRAGMA synchronous = FULL");
}

void sqlite_log::run(const char* sql, std::initializer_list<std::uint64_t> numbers,
                     const confman::shared_bytes* blob) {
  if (failed_) return;
  statement s(database_.get(), sql, numbers);
  if (blob) s.bind(blob->view());
  while (s.next()) {
  }
  if (!s.good()) failed_ = problem();
}

failure sqlite_log::problem() const {
  const std::string what = file_ + ": " + sqlite3_errmsg(database_.get());
  if (sqlite3_errcode(database_.get()) == SQLITE_BUSY)
    return {errc::directory_in_use, what + "; stop the other process that uses it"};
  return {errc::storage_failed, what + "; see to the disk, then start this member again"};
}

confman::result<std::unique_ptr<sqlite_log>> sqlite_log::open(const std::string& directory,
                                                              const confman::log_options& options,
                                                              confman::recovered_log& found) {
  // Unlike std::filesystem this also syncs the directory above, or a loss of power could take all of it.
  if (failure f = confman::native_file_system().make_directory(directory)) return f;
  // SQLite would let everybody read a new database. This one is private, and its journal gets the same mode.
  // Closing a database that exists could drop the locks that this process has on it (fcntl(2)).
  const std::string path = directory + "/log.sqlite";
  if (std::error_code unknown; !std::filesystem::exists(path, unknown))
    if (const auto made = confman::native_file_system().open_file(path, confman::open_mode::create); !made)
      return made.error();
  std::unique_ptr<sqlite_log> log(new sqlite_log(path));
  if (failure f = log->claim(options)) return f;
  if (failure f = log->load(found)) return f;
  return log;
}

failure sqlite_log::claim(const confman::log_options& options) {
  run("BEGIN IMMEDIATE");
  run("CREATE TABLE IF NOT EXISTS entries "
      "(place INTEGER PRIMARY KEY, term INTEGER, type INTEGER, hash INTEGER, payload BLOB)");
  // The table has one row: whose log it is, how often it was opened, what Raft must remember, and the place
  // before the first entry, which is not 0 once entries were released.
  run("CREATE TABLE IF NOT EXISTS log (cluster INTEGER, node INTEGER, incarnation INTEGER, boot INTEGER, "
      "term INTEGER, vote INTEGER, commit_place INTEGER, base INTEGER, base_term INTEGER, base_hash "
      "INTEGER)");
  run("INSERT INTO log SELECT ?, ?, ?, 0, 0, 0, 0, 0, 0, 0 WHERE NOT EXISTS (SELECT * FROM log)",
      {options.cluster.value(), options.node.value(), options.fresh_incarnation.value()});
  if (failed_) return failed_;
  {
    statement owner(database_.get(), "SELECT cluster, node FROM log");
    if (!owner.next()) return problem();
    if (owner.number(0) != options.cluster.value())
      return {errc::wrong_cluster,
              file_ + " belongs to another cluster; check options.cluster and directory"};
    if (owner.number(1) != options.node.value())
      return {errc::wrong_node, file_ + " belongs to node " + std::to_string(owner.number(1)) +
                                    "; check options.self and options.directory"};
  }
  run("UPDATE log SET boot = boot + 1");
  run("COMMIT");
  return failed_;
}

failure sqlite_log::load(confman::recovered_log& found) {
  statement log(
      database_.get(),
      "SELECT cluster, incarnation, boot, term, vote, commit_place, base, base_term, base_hash FROM log");
  if (!log.next()) return problem();
  found.cluster = confman::cluster_id(log.number(0));
  found.incarnation = confman::incarnation_id(log.number(1));
  found.boot = log.number(2);
  found.state = {confman::term_t(log.number(3)), confman::node_id(log.number(4)),
                 confman::log_index(log.number(5))};
  found.base = {confman::term_t(log.number(7)), confman::log_index(log.number(6))};
  found.base_hash = confman::chain_hash(log.number(8));
  statement row(database_.get(), "SELECT * FROM entries ORDER BY place");
  // The hash of an entry covers all before it. SQLite has no checksums: without this look a byte that the
  // disk has changed would make this member's state differ from that of the others.
  confman::chain_hash hash = found.base_hash;
  while (row.next()) {
    const confman::entry e = entry_of(row);
    hash = extend_chain(hash, e.term, static_cast<std::uint8_t>(e.type), e.payload.view());
    if (hash != e.hash)
      return {errc::log_damaged, file_ + ": entry " + std::to_string(e.index.value()) +
                                     " is damaged; check the disk, then let this member join anew"};
    found.entries.push_back(e);
  }
  return row.good() ? failure() : problem();
}

failure sqlite_log::append(const confman::write_batch& batch) {
  if (!std::exchange(in_transaction_, true)) run("BEGIN");
  if (batch.reset) {
    run("DELETE FROM entries");
    run("UPDATE log SET base = ?, base_term = ?, base_hash = ?",
        {batch.reset->at.index.value(), batch.reset->at.term.value(), batch.reset->hash.value()});
  }
  if (batch.truncate_from) run("DELETE FROM entries WHERE place >= ?", {batch.truncate_from->value()});
  for (const confman::entry& e : batch.entries)
    run("INSERT INTO entries VALUES (?, ?, ?, ?, ?)",
        {e.index.value(), e.term.value(), static_cast<std::uint64_t>(e.type), e.hash.value()}, &e.payload);
  if (batch.state)
    run("UPDATE log SET term = ?, vote = ?, commit_place = ?",
        {batch.state->term.value(), batch.state->vote.value(), batch.state->commit.value()});
  if (batch.release_before) {
    const std::uint64_t before = batch.release_before->value();
    run("UPDATE log SET base = last.place, base_term = last.term, base_hash = last.hash FROM "
        "(SELECT * FROM entries WHERE place < ? ORDER BY place DESC LIMIT 1) AS last",
        {before});
    run("DELETE FROM entries WHERE place < ?", {before});
  }
  return failed_;
}

failure sqlite_log::sync() {
  if (std::exchange(in_transaction_, false)) run("COMMIT");
  return failed_;
}

confman::result<std::vector<confman::entry>> sqlite_log::read(confman::log_index from,
                                                              confman::log_index last,
                                                              std::size_t max_bytes) {
  statement log(database_.get(), "SELECT base FROM log");
  if (!log.next()) return problem();
  if (from.value() <= log.number(0))
    return failure(errc::compacted, file_ + " has released entry " + std::to_string(from.value()));
  std::vector<confman::entry> found;
  statement row(database_.get(), "SELECT * FROM entries WHERE place BETWEEN ? AND ? ORDER BY place",
                {from.value(), last.value()});
  while (row.next()) {
    confman::entry e = entry_of(row);
    if (!found.empty() && cost(e) > max_bytes) break;  // the first one always goes
    max_bytes -= std::min(max_bytes, cost(e));
    found.push_back(std::move(e));
  }
  if (!row.good()) return problem();
  return found;
}
