#include "deployment.hpp"

#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <deque>
#include <filesystem>
#include <fstream>
#include <stdexcept>
#include <string_view>
#include <system_error>
#include <vector>

#include "route.hpp"
#include "samples.hpp"

namespace bench {
namespace {

constexpr std::string_view device_name = "delayed0";
// RFC 5737 reserves these addresses. The device has the first, and returns what is sent to the second.
constexpr const char* near_address = "192.0.2.1";
constexpr const char* far_address = "192.0.2.2";

[[noreturn]] void throw_errno(const char* what) {
  throw std::system_error(errno, std::generic_category(), what);
}

bool write_to_proc(const char* path, const std::string& text) {
  return static_cast<bool>(std::ofstream(path) << text << std::flush);
}

void enter_namespaces() {
  const std::string user = fmt::format("0 {} 1", ::geteuid()), group = fmt::format("0 {} 1", ::getegid());
  if (::unshare(CLONE_NEWUSER | CLONE_NEWNET | CLONE_NEWNS) != 0)
    throw_errno("delayed links need a user namespace; allow those, or choose other parts");
  if (!write_to_proc("/proc/self/uid_map", user) || !write_to_proc("/proc/self/setgroups", "deny") ||
      !write_to_proc("/proc/self/gid_map", group))
    throw_errno("cannot map this user into the new user namespace");
  // Otherwise a connection would start with what TCP has learned from earlier ones.
  if (!write_to_proc("/proc/sys/net/ipv4/tcp_no_metrics_save", "1"))
    fmt::print("/proc/sys is read-only, so new connections may profit from earlier ones\n");
}

// With segmentation offload, as on a real interface, a packet has up to 64 KiB. The link then takes little of
// the CPU time that the members need, while TCP still counts segments of the usual size.
int open_device() {
  const int device = ::open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
  if (device < 0) throw_errno("delayed links need /dev/net/tun; get access to it, or choose other parts");
  ifreq request{};
  request.ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR;
  device_name.copy(request.ifr_name, IFNAMSIZ - 1);
  if (::ioctl(device, TUNSETIFF, &request) != 0 ||
      ::ioctl(device, TUNSETOFFLOAD, static_cast<unsigned long>(TUN_F_CSUM | TUN_F_TSO4)) != 0)
    throw_errno("cannot create a tun device");
  const std::string commands =
      fmt::format("ip link set lo up && ip address add {1}/24 dev {0} && ip link set {0} txqueuelen 20000 up",
                  device_name, near_address);
  if (std::system(commands.c_str()) != 0)
    throw std::runtime_error("cannot configure the tun device; install iproute2");
  return device;
}

// Returns each packet to the device after `delay`, with its source and destination exchanged. That leaves
// the checksums valid.
void reflect_packets(int device, std::chrono::microseconds delay, const std::atomic<bool>& stopping) {
  constexpr std::ptrdiff_t ip = 10;  // A virtio_net_hdr precedes the IP header.
  constexpr std::ptrdiff_t source = ip + 12, destination = ip + 16, end_of_header = ip + 20;
  struct packet {
    clock::time_point due;
    std::vector<unsigned char> bytes;
  };
  std::deque<packet> under_way;
  std::vector<unsigned char> buffer(ip + 65'536);
  ::prctl(PR_SET_TIMERSLACK, 1UL);
  while (!stopping) {
    for (; !under_way.empty() && under_way.front().due <= clock::now(); under_way.pop_front())
      if (::write(device, under_way.front().bytes.data(), under_way.front().bytes.size()) < 0)
        std::perror("the delayed link has lost a packet");
    std::chrono::nanoseconds wait = std::chrono::milliseconds(50);
    if (!under_way.empty())
      wait = std::min<std::chrono::nanoseconds>(wait, under_way.front().due - clock::now());
    const timespec timeout{0, std::max<long>(wait.count(), 0)};
    pollfd readable{device, POLLIN, 0};
    if (::ppoll(&readable, 1, &timeout, nullptr) <= 0) continue;
    const ssize_t size = ::read(device, buffer.data(), buffer.size());
    if (size < end_of_header || buffer[ip] >> 4 != 4) continue;
    const auto first = buffer.begin();
    std::swap_ranges(first + source, first + destination, first + destination);
    under_way.push_back({clock::now() + delay, {first, first + size}});
  }
}

}  // namespace

deployment::deployment(const std::string& parent_directory, const delays& d)
    : directory_(parent_directory + "/tmpfs") {
  static bool entered = false;
  if (!entered) enter_namespaces();
  entered = true;
  std::filesystem::create_directories(directory_);
  if (::mount("tmpfs", directory_.c_str(), "tmpfs", 0, nullptr) != 0) throw_errno("cannot mount a tmpfs");
  device_ = open_device();
  ::setenv(listen_host_variable, near_address, 1);
  ::setenv(dial_host_variable, far_address, 1);
  ::setenv("BENCH_SYNC_US", std::to_string(d.sync.count()).c_str(), 1);
  link_ = std::thread([this, delay = d.one_way] { reflect_packets(device_, delay, stopping_); });
}

deployment::~deployment() {
  stopping_ = true;
  link_.join();
  for (const char* variable : {listen_host_variable, dial_host_variable, "BENCH_SYNC_US"})
    ::unsetenv(variable);
  ::close(device_);
  ::umount2(directory_.c_str(), MNT_DETACH);
  ::rmdir(directory_.c_str());
}

}  // namespace bench
