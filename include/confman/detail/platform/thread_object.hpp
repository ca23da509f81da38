// A thread-local object with a destructor.
#pragma once

#include <new>

#include "confman/detail/platform/this_thread.hpp"

#if defined(__GLIBC__)
#include <pthread.h>
#elif defined(__MINGW32__) && !defined(__clang__)
#include <cxxabi.h>

extern "C" void* __dso_handle;
#endif

namespace confman::detail {

#if defined(__GLIBC__)
// Registering a thread_local destructor takes the lock of dlopen(). A thread that holds the settings' mutex
// would then deadlock with a module that declares a setting. A POSIX key needs no such lock.
template <class T>
[[nodiscard]] T* object_under_key() noexcept {
  thread_local constinit T* mine = nullptr;
  alignas(T) thread_local constinit unsigned char storage[sizeof(T)]{};
  if (mine != nullptr) return mine;
  static pthread_key_t key;
  static const bool has_key = ::pthread_key_create(&key, [](void* it) { static_cast<T*>(it)->~T(); }) == 0;
  if (has_key && ::pthread_setspecific(key, storage) == 0) mine = ::new (storage) T;
  return mine;
}
#endif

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
#if defined(__GLIBC__)
  if (code_outlives_this_thread()) return object_under_key<T>();
#endif
  thread_local T mine;  // Its destructor keeps a shared library loaded until the thread ends.
  return &mine;
#endif
}

}  // namespace confman::detail
