// This keyed hash derives numbers from a secret without revealing it.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <string_view>

#include "confman/detail/wire/archive.hpp"

namespace confman::detail {

// SipHash-2-4, by Aumasson and Bernstein.
[[nodiscard]] inline std::uint64_t sip_hash(std::uint64_t key0, std::uint64_t key1,
                                            std::string_view bytes) noexcept {
  std::array<std::uint64_t, 4> v{key0 ^ 0x736f6d6570736575, key1 ^ 0x646f72616e646f6d,
                                 key0 ^ 0x6c7967656e657261, key1 ^ 0x7465646279746573};
  const auto mix = [&v](int rounds) {
    while (rounds-- != 0) {
      v[1] = std::rotl(v[1], 13) ^ (v[0] += v[1]);
      v[3] = std::rotl(v[3], 16) ^ (v[2] += v[3]);
      v[0] = std::rotl(v[0], 32);
      v[1] = std::rotl(v[1], 17) ^ (v[2] += v[1]);
      v[3] = std::rotl(v[3], 21) ^ (v[0] += v[3]);
      v[2] = std::rotl(v[2], 32);
    }
  };
  const auto absorb = [&](const char* eight) {
    const auto word = load_integer<std::uint64_t>(eight);
    v[3] ^= word;
    mix(2);
    v[0] ^= word;
  };
  std::array<char, 8> last{};
  last[7] = static_cast<char>(bytes.size());
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) absorb(bytes.data());
  bytes.copy(last.data(), bytes.size());
  absorb(last.data());
  v[2] ^= 0xff;
  mix(4);
  return v[0] ^ v[1] ^ v[2] ^ v[3];
}

}  // namespace confman::detail
