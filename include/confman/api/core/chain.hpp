// The chain hash h(i) = H(h(i-1), term, type, payload) detects accidental damage. It is not cryptographic.
#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "confman/api/core/ids.hpp"

namespace confman {

namespace detail {

// Implements fold_multiply() for compilers without 128-bit integers, such as Visual C++.
[[nodiscard]] constexpr std::uint64_t fold_multiply_by_halves(std::uint64_t a, std::uint64_t b) noexcept {
  constexpr std::uint64_t half = 0xFFFFFFFFu;
  const std::uint64_t first = (a >> 32) * (b & half) + ((a & half) * (b & half) >> 32);
  const std::uint64_t second = (a & half) * (b >> 32) + (first & half);
  return (a * b) ^ ((a >> 32) * (b >> 32) + (first >> 32) + (second >> 32));
}

// Folds a 128-bit product to 64 bits, so that every input bit affects every output bit in a few cycles.
[[nodiscard]] inline std::uint64_t fold_multiply(std::uint64_t a, std::uint64_t b) noexcept {
#if defined(__SIZEOF_INT128__)
  __extension__ using uint128 = unsigned __int128;
  const uint128 product = static_cast<uint128>(a) * b;
  return static_cast<std::uint64_t>(product) ^ static_cast<std::uint64_t>(product >> 64);
#else
  return fold_multiply_by_halves(a, b);
#endif
}

[[nodiscard]] inline std::uint64_t load_little_endian(const char* bytes) noexcept {
  std::uint64_t word = 0;
  if constexpr (std::endian::native == std::endian::little) {
    std::memcpy(&word, bytes, sizeof word);
  } else {
    for (int i = 7; i >= 0; --i) word = word << 8 | static_cast<unsigned char>(bytes[i]);
  }
  return word;
}

}  // namespace detail

// Returns the chain hash after one entry is appended to a log whose hash is `previous` (0 for an empty log).
[[nodiscard]] inline chain_hash extend_chain(chain_hash previous, term_t term, std::uint8_t type,
                                             std::string_view payload) noexcept {
  constexpr std::uint64_t k0 = 0x9E3779B97F4A7C15u, k1 = 0xD1B54A32D192ED03u;
  std::uint64_t h = detail::fold_multiply(previous.value() ^ k0, (term.value() << 8 | type) ^ k1);
  const char* at = payload.data();
  std::size_t left = payload.size();
  for (; left >= 16; at += 16, left -= 16)
    h = detail::fold_multiply(detail::load_little_endian(at) ^ h ^ k0,
                              detail::load_little_endian(at + 8) ^ k1);
  char tail[16] = {};
  if (left != 0) std::memcpy(tail, at, left);
  h = detail::fold_multiply(detail::load_little_endian(tail) ^ h ^ k1,
                            detail::load_little_endian(tail + 8) ^ k0);
  return chain_hash(detail::fold_multiply(h ^ payload.size(), k0));
}

}  // namespace confman
