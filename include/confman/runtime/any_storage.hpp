// A storage of any type, for a node that is compiled before that type is known.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/runtime/any_file_system.hpp"
#include "confman/runtime/storage_traits.hpp"
#include "confman/storage/concepts.hpp"

namespace confman {

// `Blocks`: see storage_traits. What the functions do: docs/develop/custom-policies.md.
template <bool Blocks>
class any_storage {
 public:
  any_storage() = default;
  any_storage(const any_storage&) = delete;
  any_storage& operator=(const any_storage&) = delete;
  virtual ~any_storage() = default;

  [[nodiscard]] virtual failure append(const write_batch& batch) = 0;
  [[nodiscard]] virtual failure sync() = 0;
  [[nodiscard]] virtual result<std::vector<entry>> read(log_index from, log_index last,
                                                        std::size_t max_bytes) = 0;
  // A storage without this function has nothing to do.
  [[nodiscard]] virtual result<bool> maintain() = 0;
  // For the metrics; 0 of a storage without this function.
  [[nodiscard]] virtual std::uint64_t stored_bytes() = 0;
};

// Each node has its own: these are the functions of the type behind it.
template <bool Blocks>
struct storage_traits<any_storage<Blocks>> {
  static constexpr bool blocks = Blocks;
  using file_system = any_file_system;
  using opening = result<std::unique_ptr<any_storage<Blocks>>>(const std::string& directory,
                                                               const log_options&, recovered_log&);

  std::function<std::shared_ptr<file_system>()> make_file_system;
  std::function<opening> open;
};

namespace detail {

template <class Storage, bool Blocks>
class storage_behind final : public any_storage<Blocks> {
 public:
  explicit storage_behind(std::unique_ptr<Storage> own) : own_(std::move(own)) {}

  [[nodiscard]] failure append(const write_batch& batch) override { return own_->append(batch); }
  [[nodiscard]] failure sync() override { return own_->sync(); }
  [[nodiscard]] result<std::vector<entry>> read(log_index from, log_index last,
                                                std::size_t max_bytes) override {
    return own_->read(from, last, max_bytes);
  }
  [[nodiscard]] result<bool> maintain() override {
    if constexpr (requires { own_->maintain(); })
      return own_->maintain();
    else
      return false;
  }
  [[nodiscard]] std::uint64_t stored_bytes() override {
    if constexpr (requires { std::uint64_t{own_->stored_bytes()}; })
      return own_->stored_bytes();
    else
      return 0;
  }

 private:
  std::unique_ptr<Storage> own_;
};

// The same functions as storage_traits<Storage>, behind one type.
template <class Storage, bool Blocks>
[[nodiscard]] storage_traits<any_storage<Blocks>> make_any_traits() {
  using traits = storage_traits<Storage>;
  using file_system = file_system_behind<typename traits::file_system>;
  return {[]() -> std::shared_ptr<any_file_system> {
            return std::make_shared<file_system>(traits::make_file_system());
          },
          [](const std::string& directory, const log_options& options,
             recovered_log& recovered) -> result<std::unique_ptr<any_storage<Blocks>>> {
            result<std::unique_ptr<Storage>> opened = traits::open(directory, options, recovered);
            if (!opened) return opened.error();
            return std::unique_ptr<any_storage<Blocks>>(
                std::make_unique<storage_behind<Storage, Blocks>>(*std::move(opened)));
          }};
}

// The library compiles this, so that users of memory_storage need not. It is not a specialisation of the
// template below, because g++ and clang give such a specialisation different symbol names.
[[nodiscard]] CONFMAN_DECL storage_traits<any_storage<false>> any_traits_of_memory_storage();

template <class Storage>
[[nodiscard]] storage_traits<any_storage<storage_traits<Storage>::blocks>> any_traits_of() {
  if constexpr (std::is_same_v<Storage, memory_storage>)
    return any_traits_of_memory_storage();
  else
    return make_any_traits<Storage, storage_traits<Storage>::blocks>();
}

}  // namespace detail
}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/runtime/impl/any_storage.ipp"
#endif
