// Keys for random tests of the trie: few or many letters, short or long, with a common beginning or without.
#pragma once

#include <random>
#include <string>

namespace map_test {

class random_keys {
 public:
  explicit random_keys(std::mt19937& random)
      : random_(random),
        letters_(random() % 3 == 0 ? 250 : 1 + random() % 4),
        longest_(1 + random() % 12),
        lead_(random() % 2 == 0 ? 0 : random() % 40, 'p') {}

  [[nodiscard]] std::string next() {
    std::string key = "/" + lead_;
    for (std::size_t left = random_() % (longest_ + 1); left != 0; --left)
      key += static_cast<char>(1 + random_() % letters_);
    return key;
  }

 private:
  std::mt19937& random_;
  std::size_t letters_, longest_;
  std::string lead_;
};

}  // namespace map_test
