// A security_view forwards every call, so that a derived class overrides only what differs.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "confman/transport/security.hpp"

namespace confman::detail {

class security_view : public security {
 public:
  explicit security_view(std::shared_ptr<security> own) noexcept : own_(std::move(own)) {}

  std::unique_ptr<secure_channel> make_channel(side which) override { return own_->make_channel(which); }
  [[nodiscard]] tls_identity self() const override { return own_->self(); }
  [[nodiscard]] tls_stage stage() const noexcept override { return own_->stage(); }
  [[nodiscard]] expiry_times expiry() const override { return own_->expiry(); }
  failure reload() override { return own_->reload(); }
  std::shared_ptr<void> observe(std::function<void(const event&)> observer) override {
    return own_->observe(std::move(observer));
  }

 private:
  const std::shared_ptr<security> own_;
};

// Returns whether a process has the cluster's secret. `tls` may be null.
[[nodiscard]] inline bool holds_secret(const std::shared_ptr<security>& tls) {
  return tls && tls->self().holds_secret;
}

}  // namespace confman::detail
