// This file simulates what a process gets from its system: clocks, threads, timers and TCP connections.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/transport/event_loop.hpp"
#include "confman/sim/detail/dice.hpp"
#include "confman/sim/timeline.hpp"

namespace fleet_sim {

using namespace confman;
using namespace confman::detail;
using sim::micros;
using sim::detail::dice;

inline constexpr micros ms = 1000;
inline constexpr micros second = 1000 * ms;

[[nodiscard]] constexpr std::chrono::milliseconds in_ms(micros time) {
  return std::chrono::milliseconds(time / ms);
}

class loop;
struct socket_end;

// A machine outlives its processes, and runs one at a time.
struct machine {
  std::string address;
  std::int64_t drift = 0;  // Its clocks run this many thousandths too fast.
  micros paused_until = 0;
  micros lag = 0;      // Congestion delays everything that is sent to the machine by this time.
  bool muted = false;  // The machine still receives, but nothing that it sends arrives.
  bool powered = true;
  int side = 0;  // Machines on different sides of a partition cannot reach each other.
  // The process behaves as release 0.2.0: each of its connections negotiates client protocol 1.
  bool old = false;
  bool runs_reader = false;
  std::uint64_t certificate = 0;  // Each renewal increments it.
  loop* listener = nullptr;
  std::function<void(std::unique_ptr<byte_stream>)> accept{};
  std::vector<std::weak_ptr<socket_end>> sockets{};
};

// The network owns the virtual time, the machines and the threads of one run.
class network {
 public:
  network(std::uint64_t seed, bool print) : random(seed), tracing(print) {}
  network(network&&) = delete;
  ~network();

  [[nodiscard]] micros now() const noexcept { return events_.now(); }
  void after(micros delay, std::function<void()> work) { events_.schedule(delay, std::move(work)); }
  // Runs events until the time has passed or `halted` is set.
  void run(micros time);

  machine& add_machine();
  [[nodiscard]] machine* machine_at(const std::string& address);
  [[nodiscard]] std::deque<machine>& machines() noexcept { return machines_; }
  // The thread stays valid until the end of the run, also after it has ended.
  loop& add_thread(machine& on);

  [[nodiscard]] bool reaches(const machine& from, const machine& to) const noexcept {
    return to.powered && !from.muted && from.side == to.side;
  }
  [[nodiscard]] micros delay() { return latency + random.skewed(0, jitter); }
  // Closes the sockets of a killed process, or silences them if its machine has lost power.
  void end_process(machine& on, bool power_loss);
  // Resets one open connection, or makes this machine forget it, so that the other end is half-open.
  bool break_connection(machine& on, bool half_open);
  // Counts the open connections of which either side has renewed its certificate, or those of which none has.
  [[nodiscard]] static std::size_t count_connections(const machine& on, bool outdated);

  void mix(std::uint64_t fact) noexcept { digest = (digest ^ fact ^ now() << 20) * 0x100000001B3u; }
  template <class... Arguments>
  void trace(const machine& on, fmt::format_string<Arguments...> text, Arguments&&... arguments) const {
    if (tracing) print(on, fmt::format(text, std::forward<Arguments>(arguments)...));
  }

  dice random;
  const bool tracing;
  bool halted = false;
  std::uint64_t digest = 0;
  micros latency = 200;
  micros jitter = 300;
  std::uint64_t loss = 0;            // This many of 1,000 messages between members are lost.
  std::size_t window = 16 << 10;     // A connection holds this many unread bytes in each direction.
  std::uint64_t bytes_per_ms = 400;  // Each connection has this bandwidth, as on a fairly shared link.

 private:
  void print(const machine& on, const std::string& text) const;

  std::deque<machine> machines_;
  std::vector<std::unique_ptr<loop>> threads_;
  sim::timeline<std::function<void()>> events_;
};

// A loop is one thread of a process. It does nothing while its machine is paused or it is busy.
class loop final : public event_loop {
 public:
  loop(network& in, machine& on) : net(in), host(on), random_(in.random.next()) {}

  [[nodiscard]] loop_time now() const noexcept override { return loop_time(boot_now()); }
  [[nodiscard]] std::chrono::nanoseconds boot_now() const noexcept override;
  bool post(std::function<void()> work) noexcept override;
  [[nodiscard]] std::chrono::nanoseconds cpu_time() const noexcept override {
    return std::chrono::microseconds(computed_);
  }
  [[nodiscard]] std::uint64_t random() override { return random_.next(); }
  [[nodiscard]] std::unique_ptr<loop_timer> make_timer(std::function<void()> due) override;
  [[nodiscard]] std::unique_ptr<byte_stream> make_stream() override;

  // Posts `work` after this much true time, unless the thread has ended by then.
  void later(micros delay, std::function<void()> work);
  void compute(micros time) noexcept;
  // From now on the thread has no effect outside its process, and only drain() runs its handlers. So the
  // objects of a crashed process can be shut down as their contracts require.
  void end() noexcept { ended_ = true; }
  [[nodiscard]] bool ended() const noexcept { return ended_; }
  bool drain();

  network& net;
  machine& host;

 private:
  void wake();
  void run();

  dice random_;
  std::deque<std::function<void()>> ready_;
  micros computed_ = 0;
  micros busy_until_ = 0;
  bool awake_ = false;
  bool ended_ = false;
};

// Returns a certificate for the simulated handshake, which costs CPU time and compares the clusters' names.
[[nodiscard]] std::shared_ptr<security> certificate_of(tls_identity who);

}  // namespace fleet_sim
