// A thread-local object with a destructor.
#pragma once

#if defined(__MINGW32__) && !defined(__clang__)
#include <cxxabi.h>

#include <new>

extern "C" void* __dso_handle;
#endif

namespace confman::detail {

// The calling thread's T, made by the first call and destroyed when the thread ends; null without memory.
// The thread must not ask for it again once the destructor has begun.
template <class T>
[[nodiscard]] T* object_of_this_thread() noexcept {
#if defined(__MINGW32__) && !defined(__clang__)
  // There g++ emulates thread_local, and frees the variables of a thread before it runs their destructors.
  thread_local T* mine = nullptr;
  if (mine != nullptr) return mine;
  T* const made = new (std::nothrow) T;
  const auto destroy = [](void* object) { delete static_cast<T*>(object); };
  if (made != nullptr) (void)abi::__cxa_thread_atexit(destroy, made, &__dso_handle);
  return mine = made;
#else
  thread_local T mine;
  return &mine;
#endif
}

}  // namespace confman::detail
