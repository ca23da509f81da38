// Type-erased storage and file system, so that the node is compiled only once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/storage/concepts.hpp"
#include "confman/storage/file_system.hpp"
#include "confman/storage/storage_traits.hpp"

namespace confman {

namespace detail {

// A type-erased file system for snapshots. The concept file_system specifies its functions.
class any_file_system {
 public:
  class open_file_base {
   public:
    virtual ~open_file_base() = default;
  };
  using file = std::unique_ptr<open_file_base>;

  any_file_system() = default;
  any_file_system(const any_file_system&) = delete;
  any_file_system& operator=(const any_file_system&) = delete;
  virtual ~any_file_system() = default;

  [[nodiscard]] virtual failure make_directory(const std::string& path) = 0;
  [[nodiscard]] virtual result<std::vector<std::string>> list_directory(const std::string& path) = 0;
  [[nodiscard]] virtual failure sync_directory(const std::string& path) = 0;
  [[nodiscard]] virtual result<file> open_file(const std::string& path, open_mode mode) = 0;
  [[nodiscard]] virtual failure rename(const std::string& from, const std::string& to) = 0;
  [[nodiscard]] virtual failure rename_new(const std::string& from, const std::string& to) = 0;
  [[nodiscard]] virtual failure remove(const std::string& path) = 0;
  [[nodiscard]] virtual result<file> lock(const std::string& path) = 0;
  [[nodiscard]] virtual result<std::uint64_t> size(file& f) = 0;
  [[nodiscard]] virtual result<std::size_t> read(file& f, std::uint64_t offset, std::span<char> into) = 0;
  [[nodiscard]] virtual failure write(file& f, std::uint64_t offset,
                                      std::span<const std::string_view> pieces) = 0;
  [[nodiscard]] virtual failure zero_fill(file& f, std::uint64_t offset, std::uint64_t bytes) = 0;
  [[nodiscard]] virtual failure resize(file& f, std::uint64_t bytes) = 0;
  [[nodiscard]] virtual failure sync(file& f) = 0;
  [[nodiscard]] virtual failure sync_gently(file& f) = 0;
};

static_assert(file_system<any_file_system>);

template <file_system FileSystem>
class file_system_behind final : public any_file_system {
 public:
  explicit file_system_behind(std::shared_ptr<FileSystem> own) : own_(std::move(own)) {}

  [[nodiscard]] failure make_directory(const std::string& path) override {
    return own_->make_directory(path);
  }
  [[nodiscard]] result<std::vector<std::string>> list_directory(const std::string& path) override {
    return own_->list_directory(path);
  }
  [[nodiscard]] failure sync_directory(const std::string& path) override {
    return own_->sync_directory(path);
  }
  [[nodiscard]] result<file> open_file(const std::string& path, open_mode mode) override {
    return wrap(own_->open_file(path, mode));
  }
  [[nodiscard]] failure rename(const std::string& from, const std::string& to) override {
    return own_->rename(from, to);
  }
  [[nodiscard]] failure rename_new(const std::string& from, const std::string& to) override {
    if constexpr (requires { own_->rename_new(from, to); })
      return own_->rename_new(from, to);
    else
      return own_->rename(from, to);
  }
  [[nodiscard]] failure remove(const std::string& path) override { return own_->remove(path); }
  [[nodiscard]] result<file> lock(const std::string& path) override { return wrap(own_->lock(path)); }
  [[nodiscard]] result<std::uint64_t> size(file& f) override { return own_->size(unwrap(f)); }
  [[nodiscard]] result<std::size_t> read(file& f, std::uint64_t offset, std::span<char> into) override {
    return own_->read(unwrap(f), offset, into);
  }
  [[nodiscard]] failure write(file& f, std::uint64_t offset,
                              std::span<const std::string_view> pieces) override {
    return own_->write(unwrap(f), offset, pieces);
  }
  [[nodiscard]] failure zero_fill(file& f, std::uint64_t offset, std::uint64_t bytes) override {
    return own_->zero_fill(unwrap(f), offset, bytes);
  }
  [[nodiscard]] failure resize(file& f, std::uint64_t bytes) override {
    return own_->resize(unwrap(f), bytes);
  }
  [[nodiscard]] failure sync(file& f) override { return own_->sync(unwrap(f)); }
  [[nodiscard]] failure sync_gently(file& f) override {
    if constexpr (requires { own_->sync_gently(unwrap(f)); })
      return own_->sync_gently(unwrap(f));
    else
      return own_->sync(unwrap(f));
  }

 private:
  using own_file = typename FileSystem::file;
  struct open_one final : open_file_base {
    explicit open_one(own_file&& f) : it(std::move(f)) {}
    own_file it;
  };
  [[nodiscard]] static result<file> wrap(result<own_file>&& opened) {
    if (!opened) return opened.error();
    return file(std::make_unique<open_one>(*std::move(opened)));
  }
  [[nodiscard]] static own_file& unwrap(file& f) { return static_cast<open_one&>(*f).it; }

  const std::shared_ptr<FileSystem> own_;
};

// A type-erased storage, as the concept `storage` specifies it.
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
  // Does idle work. Returns false if the wrapped storage lacks this function.
  [[nodiscard]] virtual result<bool> maintain() = 0;
  // Returns the log's size for the metrics, or 0 if the wrapped storage lacks this function.
  [[nodiscard]] virtual std::uint64_t stored_bytes() = 0;
  // Returns the built-in log, whose segments a second thread prepares, or null for any other storage.
  [[nodiscard]] virtual log<native_file_system>* built_in_log() noexcept { return nullptr; }
};

}  // namespace detail

// Each node has its own instance of these traits, which holds the functions of the wrapped type.
template <>
struct storage_traits<detail::any_storage> {
  using file_system = detail::any_file_system;
  using opening = result<std::unique_ptr<detail::any_storage>>(const std::string& directory,
                                                               const log_options&, recovered_log&);

  std::function<std::shared_ptr<file_system>()> make_file_system;
  std::function<opening> open;
  bool blocks = true;
  bool built_in = false;  // The storage is file_storage, so its files are in a real directory.
};

namespace detail {

template <class Storage>
class storage_behind final : public any_storage {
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
  [[nodiscard]] log<native_file_system>* built_in_log() noexcept override {
    if constexpr (std::is_same_v<Storage, log<native_file_system>>)
      return own_.get();
    else
      return nullptr;
  }

 private:
  std::unique_ptr<Storage> own_;
};

// Wraps the functions of storage_traits<Storage> in type-erased traits.
template <class Storage>
[[nodiscard]] storage_traits<any_storage> make_any_traits() {
  using traits = storage_traits<Storage>;
  using file_system = file_system_behind<typename traits::file_system>;
  return {
      []() -> std::shared_ptr<any_file_system> {
        return std::make_shared<file_system>(traits::make_file_system());
      },
      [](const std::string& directory, const log_options& options,
         recovered_log& recovered) -> result<std::unique_ptr<any_storage>> {
        result<std::unique_ptr<Storage>> opened = traits::open(directory, options, recovered);
        if (!opened) return opened.error();
        return std::unique_ptr<any_storage>(std::make_unique<storage_behind<Storage>>(*std::move(opened)));
      },
      traits::blocks, std::is_same_v<Storage, log<native_file_system>>};
}

// The library compiles these, so that users of its storages need not. They are not specialisations of the
// template below, because g++ and clang give such a specialisation different symbol names.
[[nodiscard]] CONFMAN_DECL storage_traits<any_storage> any_traits_of_file_storage();
[[nodiscard]] CONFMAN_DECL storage_traits<any_storage> any_traits_of_memory_storage();

template <class Storage>
[[nodiscard]] storage_traits<any_storage> any_traits_of() {
  if constexpr (std::is_same_v<Storage, file_storage>)
    return any_traits_of_file_storage();
  else if constexpr (std::is_same_v<Storage, memory_storage>)
    return any_traits_of_memory_storage();
  else
    return make_any_traits<Storage>();
}

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/storage/impl/any_storage.ipp"
#endif
