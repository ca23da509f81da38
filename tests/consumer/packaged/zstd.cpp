// This program checks that the library was built with zstd, and that its users link zstd.
#include <confman/storage/compression.hpp>

#include <cstdio>
#include <string>

int main() {
  const std::string original(10'000, 'a');
  std::string compressed;
  std::string restored;
  const bool good = confman::compress_block(original, compressed) &&
                    confman::decompress_block(compressed, original.size(), restored) && restored == original;
  std::printf("zstd: %s\n", good ? "ok" : "wrong");
  return good ? 0 : 1;
}
