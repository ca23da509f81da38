// Keeps a repeated message from flooding the log.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <string>

namespace confman::detail {

// Not thread-safe.
class repeat_filter {
 public:
  explicit repeat_filter(std::size_t max_texts) noexcept : max_texts_(max_texts) {}

  // False if the text has passed within the last ten seconds, or if max_texts others have.
  [[nodiscard]] bool passes(const std::string& text) {
    constexpr std::chrono::seconds quiet{10};
    const auto now = std::chrono::steady_clock::now();
    const auto it = passed_.find(text);
    if (it != passed_.end() && now - it->second < quiet) return false;
    if (passed_.size() >= max_texts_) {
      std::erase_if(passed_, [&](const auto& old) { return now - old.second >= quiet; });
      if (passed_.size() >= max_texts_) return false;
    }
    passed_[text] = now;
    return true;
  }

 private:
  std::size_t max_texts_;
  std::map<std::string, std::chrono::steady_clock::time_point> passed_;
};

}  // namespace confman::detail
