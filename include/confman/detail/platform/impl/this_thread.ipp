#pragma once

#include <cstddef>
#include <cstdint>

#include "confman/detail/platform/host_sanitizer.hpp"
#include "confman/detail/platform/this_thread.hpp"
#include "confman/detail/platform/thread_object.hpp"
#include "confman/detail/platform/windows.hpp"

#if !defined(_WIN32)
#include <pthread.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>
#endif
#if defined(__linux__)
#include <sys/syscall.h>
#elif defined(__APPLE__)
#include <pthread/qos.h>
#endif
#if defined(__GLIBC__)
#include <link.h>
#include <sys/auxv.h>

// NOLINTNEXTLINE(bugprone-reserved-identifier, readability-identifier-naming): the linker defines it
extern "C" [[gnu::weak, gnu::visibility("hidden")]] const ElfW(Ehdr) __ehdr_start;
#endif

namespace confman::detail {

inline thread_local constinit bool is_own_thread = false;

CONFMAN_DECL bool code_outlives_this_thread() noexcept {
#if defined(__GLIBC__)
  const auto header = reinterpret_cast<std::uintptr_t>(&__ehdr_start);
  if (header != 0 && header + __ehdr_start.e_phoff == ::getauxval(AT_PHDR)) return true;
#endif
  return is_own_thread;
}

CONFMAN_DECL void name_this_thread([[maybe_unused]] const char* name) noexcept {
  is_own_thread = true;
#if defined(CONFMAN_INFORMS_SANITIZER)
  if (host_has_sanitizer()) (void)object_of_this_thread<hidden_from_sanitizer>();
#endif
#if defined(_WIN32)
  // Windows 10 before version 1607 lacks the function, and Server 2016 has it in this library only.
  const auto describe =
      system_function<HRESULT WINAPI(HANDLE, PCWSTR)>(L"kernelbase.dll", "SetThreadDescription");
  wchar_t wide[16] = {};
  for (std::size_t i = 0; i < 15 && name[i] != '\0'; ++i) wide[i] = static_cast<wchar_t>(name[i]);
  if (describe != nullptr) (void)describe(::GetCurrentThread(), wide);
#elif defined(__APPLE__)
  (void)::pthread_setname_np(name);
#elif defined(__linux__)
  (void)::pthread_setname_np(::pthread_self(), name);
#endif
}

CONFMAN_DECL void lower_priority_of_this_thread() noexcept {
#if defined(__APPLE__)
  // Within its class: a lower class would also delay the thread's timers and its use of the disk.
  const qos_class_t own = ::qos_class_self();
  (void)::pthread_set_qos_class_self_np(own == QOS_CLASS_UNSPECIFIED ? QOS_CLASS_DEFAULT : own, -5);
#elif defined(__linux__)
  // Each thread has a nice value of its own there (setpriority(2)).
  const auto self = static_cast<id_t>(::syscall(SYS_gettid));
  (void)::setpriority(PRIO_PROCESS, self, ::getpriority(PRIO_PROCESS, self) + 5);
#endif
}

CONFMAN_DECL std::chrono::nanoseconds processor_time_of_this_thread() noexcept {
#if defined(_WIN32)
  FILETIME began{}, ended{}, in_kernel{}, in_program{};
  (void)::GetThreadTimes(::GetCurrentThread(), &began, &ended, &in_kernel, &in_program);
  const auto span = [](const FILETIME& time) {
    return std::chrono::nanoseconds((std::int64_t{time.dwHighDateTime} << 32 | time.dwLowDateTime) * 100);
  };
  return span(in_kernel) + span(in_program);
#else
  timespec now{};
  (void)::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
#endif
}

}  // namespace confman::detail
