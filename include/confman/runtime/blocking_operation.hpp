// Operations whose caller blocks.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "confman/runtime/latch.hpp"
#include "confman/runtime/mail.hpp"

namespace confman::detail {

// An `Operation` whose caller blocks. The queue keeps it until it is answered: the caller may give up before.
template <class Operation, class Answer>
class blocking_operation : public Operation, public mail {
 public:
  rendezvous<Answer> answer;

  // Call keep() before the operation is handed to the queue, and release() if the queue didn't take it.
  void keep(std::shared_ptr<void> self) { self_ = std::move(self); }
  void release() { self_.reset(); }

  [[nodiscard]] bool may_wait() const noexcept override { return is_small_write<Operation>(*this); }
  void deliver(mail_receiver& to) override { to.accept(*this); }
  void discard() noexcept override { finish(std::move(not_taken_)); }
  void abandon() noexcept override { finish(std::move(given_up_)); }

 protected:
  // The answers if the queue never takes it, and if the map ends first.
  blocking_operation(Answer not_taken, Answer given_up)
      : not_taken_(std::move(not_taken)), given_up_(std::move(given_up)) {}
  ~blocking_operation() = default;
  void finish(Answer with) {
    const std::shared_ptr<void> self = std::move(self_);  // this may be its last owner
    answer.set(std::move(with));
  }

 private:
  Answer not_taken_, given_up_;
  std::shared_ptr<void> self_;
};

struct write_answer {
  std::error_code code;
  apply_result outcome;
};

class blocking_write final : public blocking_operation<write_operation, write_answer> {
 public:
  blocking_write() : blocking_operation({errc::stopped, {}}, {errc::outcome_unknown, {}}) {}
  void complete(std::error_code code, const apply_result& outcome) override {
    count_write(code);
    finish({code, outcome});
  }
};

struct commit_answer {
  std::error_code code;
  apply_result outcome;
  std::string why;
};

class blocking_commit final : public blocking_operation<write_operation, commit_answer> {
 public:
  blocking_commit() : blocking_operation({errc::stopped, {}, {}}, {errc::outcome_unknown, {}, {}}) {}
  void complete(std::error_code code, const apply_result& outcome) override {
    count_write(code);
    finish({code, outcome, std::move(why)});
  }
};

class blocking_read final : public blocking_operation<read_operation, std::error_code> {
 public:
  blocking_read() : blocking_operation(errc::stopped, errc::stopped) {}
  void complete(std::error_code code) override {
    count_read(*this, code);
    finish(code);
  }
};

struct cluster_answer {
  failure error;
  version at;
};

[[nodiscard]] inline failure map_was_destroyed() {
  return {errc::stopped,
          "the map was destroyed before the call finished; the call may still have taken effect"};
}

class blocking_cluster final : public blocking_operation<cluster_operation, cluster_answer> {
 public:
  blocking_cluster() : blocking_operation({map_was_destroyed(), {}}, {map_was_destroyed(), {}}) {}
  void complete(const failure& error, version at) override { finish({error, at}); }
};

// Takes a snapshot, then copies it.
template <class Node>
class blocking_backup final : public blocking_operation<cluster_operation, failure> {
  using base = blocking_operation<cluster_operation, failure>;

 public:
  blocking_backup(Node& node, std::string path)
      : base(map_was_destroyed(), map_was_destroyed()), node_(node), path_(std::move(path)) {}
  void complete(const failure& error, version at) override {
    if (error) return this->finish(error);
    node_.copy_snapshot(at, path_, [this](const result<version>& copied) {
      this->finish(copied ? failure() : copied.error());
    });
  }

 private:
  Node& node_;
  std::string path_;
};

}  // namespace confman::detail
