// The processor's instructions for CRC32C: those of SSE4.2 and of ARMv8. CONFMAN_WITH_CRC32C is defined where
// the compiler has them, and stands before each function that uses them.
#pragma once

#include <cstdint>

#if defined(__x86_64__) && defined(__clang__)
#define CONFMAN_WITH_CRC32C [[gnu::target("sse4.2,crc32")]]
#elif defined(__x86_64__) && defined(__GNUC__)
#define CONFMAN_WITH_CRC32C [[gnu::target("sse4.2")]]
#elif defined(_M_X64) && !defined(_M_ARM64EC)
#include <intrin.h>
#define CONFMAN_WITH_CRC32C
#elif defined(__AARCH64EL__) && defined(__ARM_FEATURE_CRC32)
#define CONFMAN_WITH_CRC32C
#elif defined(__AARCH64EL__) && defined(__linux__)
#include <sys/auxv.h>
#if defined(__clang__)
#define CONFMAN_WITH_CRC32C [[gnu::target("crc")]]
#else
#define CONFMAN_WITH_CRC32C [[gnu::target("+crc")]]
#endif
#endif

#if defined(CONFMAN_WITH_CRC32C)

namespace confman::detail {

// Slow: ask once.
[[nodiscard]] inline bool processor_has_crc32c() noexcept {
#if defined(__x86_64__)
  // Not by <cpuid.h>, whose macros break <intrin.h>; __builtin_cpu_supports() needs a library that may be
  // missing.
  unsigned a = 1, b = 0, c = 0, d = 0;
  __asm__("cpuid" : "+a"(a), "=b"(b), "+c"(c), "=d"(d));
  return (c >> 20 & 1u) != 0;
#elif defined(_M_X64)
  int registers[4] = {};
  __cpuid(registers, 1);
  return (registers[2] >> 20 & 1) != 0;
#elif defined(__ARM_FEATURE_CRC32)
  return true;
#else
  return (::getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
#endif
}

// The checksum's register after eight more bytes. It has 32 bits; as a wider number it saves x86 a move.
[[nodiscard]] CONFMAN_WITH_CRC32C inline std::uint64_t crc32c_step(std::uint64_t crc,
                                                                   std::uint64_t word) noexcept {
#if defined(__x86_64__)
  return __builtin_ia32_crc32di(crc, word);
#elif defined(_M_X64)
  return _mm_crc32_u64(crc, word);
#elif defined(__clang__)
  return __builtin_arm_crc32cd(static_cast<std::uint32_t>(crc), word);
#else
  return __builtin_aarch64_crc32cx(static_cast<std::uint32_t>(crc), word);
#endif
}

// The same after one more byte.
[[nodiscard]] CONFMAN_WITH_CRC32C inline std::uint32_t crc32c_byte_step(std::uint32_t crc,
                                                                        std::uint8_t byte) noexcept {
#if defined(__x86_64__)
  return __builtin_ia32_crc32qi(crc, byte);
#elif defined(_M_X64)
  return _mm_crc32_u8(crc, byte);
#elif defined(__clang__)
  return __builtin_arm_crc32cb(crc, byte);
#else
  return __builtin_aarch64_crc32cb(crc, byte);
#endif
}

}  // namespace confman::detail

#endif
