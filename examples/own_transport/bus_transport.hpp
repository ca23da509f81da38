// Carries confman's messages over the host's bus. What confman asks of it: docs/develop/custom-policies.md.
#pragma once

#include <memory>
#include <string>

#include "confman/confman.hpp"
#include "message_bus.hpp"

// confman calls all of these on `executor`, and wants its handlers called there, too.
class bus_transport {
 public:
  // The map's constructor passes on what the host gave it after the options; confman adds `self` and
  // `executor`.
  bus_transport(message_bus& bus, confman::node_id self, asio::any_io_executor executor);
  ~bus_transport();

  void start(confman::transport_handlers handlers);
  void stop();
  void send(confman::message&& m);

 private:
  class inbox;

  message_bus& bus_;
  std::string topic_;
  bool stopped_ = false;
  std::shared_ptr<inbox> inbox_;  // letters on their way keep it alive
};
