#pragma once

#include <functional>
#include <memory>
#include <new>
#include <string>
#include <utility>

#include "confman/detail/node/host/host_backups.hpp"
#include "confman/detail/node/host/host_clients.hpp"
#include "confman/detail/node/host/host_watches.hpp"
#include "confman/detail/partition/health_codec.hpp"
#include "confman/detail/service/partition_requests.hpp"
#include "confman/detail/service/served_partitions.hpp"

namespace confman::detail {

class host_clients final : public service::served_partitions {
 public:
  explicit host_clients(any_host_node& node) noexcept : node_(node) {}

  [[nodiscard]] std::uint32_t count() const noexcept override { return node_.replicas().partitions(); }
  [[nodiscard]] timeline_id timeline() const noexcept override { return node_.replicas().timeline(); }
  [[nodiscard]] partitioned_status status() const override { return node_.host_status(); }
  [[nodiscard]] std::string encoded_health() const override { return encode_health(status().health); }
  void serve(const service::request_context& o, protocol::request_body&& asked) override {
    service::serve_on_host(o, std::move(asked));
  }

  void route(route_request request, std::function<void(route_answer)> done) override {
    partitioned_request what;
    what.key_bytes = request.key.size();
    what.bytes.append(request.key)
        .append(request.kind == route_kind::list ? request.start_after : request.value);
    request.key = request.value = request.start_after = {};
    what.route = std::move(request);
    submit(*new routed_call(std::move(done)), std::move(what));
  }
  [[nodiscard]] std::shared_ptr<service::served_watch> watch(
      partitioned_watch_options what, std::function<void(partitioned_batch)> deliver) override {
    const auto made = std::make_shared<served_receiver>(node_.watches(), std::move(deliver));
    node_.watches()->add(made, std::move(what));
    return made;
  }
  void change(shard_change what, std::function<void(result<host_recovery_report>)> done) override {
    partitioned_request asked = request_change(std::move(what));
    asked.until_done = false;
    submit(*new change_call(std::move(done)), std::move(asked));
  }
  [[nodiscard]] std::unique_ptr<backup_stream> backup(capture_timeout timeout) override {
    return node_.backups()->open(timeout);
  }

 private:
  // The node abandons a call only after the service has finished, so nobody is told.
  class routed_call final : public partitioned_call {
   public:
    explicit routed_call(std::function<void(route_answer)> done) : done_(std::move(done)) {}
    void complete(route_answer&& answer) override {
      const std::unique_ptr<routed_call> own(this);
      count(answer.error.code);
      done_(std::move(answer));
    }
    void abandon() noexcept override { delete this; }

   private:
    const std::function<void(route_answer)> done_;
  };

  class change_call final : public partitioned_call {
   public:
    explicit change_call(std::function<void(result<host_recovery_report>)> done) : done_(std::move(done)) {}
    void complete(route_answer&& answer) override { complete_change(answer.error, {}); }
    void complete_change(const failure& error, host_recovery_report&& report) override {
      const std::unique_ptr<change_call> own(this);
      error ? done_(error) : done_(std::move(report));
    }
    void abandon() noexcept override { delete this; }

   private:
    const std::function<void(result<host_recovery_report>)> done_;
  };

  class served_receiver final : public service::served_watch, public watch_receiver {
   public:
    served_receiver(const std::shared_ptr<watch_service>& service, std::function<void(partitioned_batch)> to)
        : service_(service), to_(std::move(to)) {}
    served_receiver(served_receiver&&) = delete;
    ~served_receiver() override {
      try {
        if (const auto watches = service_.lock()) watches->remove(id_);
      } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): its streams stop at their next batch
      }
    }

    void deliver(partitioned_batch&& batch) noexcept override { to_(std::move(batch)); }
    void taken(partition_id partition) override {
      if (const auto watches = service_.lock()) watches->taken(id_, partition);
    }
    void report_position() override {
      if (const auto watches = service_.lock()) watches->report_position(id_);
    }

   private:
    const std::weak_ptr<watch_service> service_;
    const std::function<void(partitioned_batch)> to_;
  };

  void submit(partitioned_call& call, partitioned_request&& what) {
    call.id = node_.next_operation();
    node_.submit(call, std::move(what));
  }

  any_host_node& node_;
};

CONFMAN_DECL std::shared_ptr<service::served_partitions> make_host_clients(any_host_node& node) {
  return std::make_shared<host_clients>(node);
}

}  // namespace confman::detail
