// Only the compiled library has these definitions, because a program must not have the note twice.
#pragma once

#include "confman/detail/settings/library_copy.hpp"

#if defined(CONFMAN_FINDS_PROGRAM)

#include <dlfcn.h>
#include <link.h>

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <utility>

#include "confman/detail/platform/fork_mark.hpp"
#include "confman/detail/settings/impl/pins.ipp"
#include "confman/detail/settings/settings_registry.hpp"

// Before glibc 2.34 this function is in a library that only programs with modules link.
#pragma weak dlopen

namespace confman::detail {

extern "C" {

// The unit with the map's code defines it, so a static link includes it only if the map is used.
[[gnu::weak, gnu::visibility("hidden")]] void confman_has_map_code();

[[gnu::used, gnu::visibility("hidden")]] constinit library_copy confman_library_copy{
    (CONFMAN_VERSION_MAJOR * 1'000'000ULL + CONFMAN_VERSION_MINOR * 1'000ULL + CONFMAN_VERSION_PATCH) << 32 |
        sizeof(settings_registry) << 16 | sizeof(kept_value),
    [](const char* what) { settings_binding::registry_of(settings::of_process()).warn(what); },
    settings::of_process,
    registry_mutex,
    settings_in_process,
    pin_domain::get,
    fork_mark::forks};
}

// The note has the offset of that object, because an address would need a relocation in read-only memory.
asm(R"(.pushsection .note.confman,"a",%note
.balign 4
.long 8, 4, 1
.asciz "confman"
.long confman_library_copy - .
.popsection)");

// It visits the loaded objects, of which the main program is the first (dl_iterate_phdr(3)).
struct __attribute__((visibility("hidden"))) copy_search {
  const library_copy* first = nullptr;  // This is the first copy in the process.
  bool is_of_program = false, has_visited = false;
  const char* own_file = nullptr;

  [[nodiscard]] static const copy_search& get() noexcept {
    static const copy_search done = [] {
      copy_search search;
      (void)::dl_iterate_phdr(visit, &search);
      if (search.shares()) fork_mark::forks() = search.first->forks().load();
      return search;
    }();
    return done;
  }
  [[nodiscard]] bool is_module() const noexcept {
    return own_file != nullptr && first != &confman_library_copy;
  }
  // A module that can run a map may attach its settings itself, which fails if the program has attached them.
  [[nodiscard]] static bool has_map() noexcept { return &confman_has_map_code != nullptr; }
  [[nodiscard]] bool shares() const noexcept {
    return is_module() && is_of_program && !has_map() && first->build == confman_library_copy.build;
  }

  static int visit(dl_phdr_info* object, std::size_t, void* self) noexcept {
    auto& search = *static_cast<copy_search*>(self);
    const library_copy* const found = copy_in(*object);
    if (!std::exchange(search.has_visited, true)) search.is_of_program = found != nullptr;
    if (search.first == nullptr) search.first = found;
    if (found == &confman_library_copy) search.own_file = object->dlpi_name;
    return search.own_file != nullptr ? 1 : 0;
  }

  [[nodiscard]] static const library_copy* copy_in(const dl_phdr_info& object) noexcept {
    constexpr std::size_t head_bytes = 12;
    for (const auto& segment : std::span(object.dlpi_phdr, object.dlpi_phnum)) {
      if (segment.p_type != PT_NOTE) continue;
      const std::size_t step = segment.p_align == 8 ? 8 : 4;
      const auto padded = [step](std::size_t bytes) { return (bytes + step - 1) / step * step; };
      // NOLINTNEXTLINE(performance-no-int-to-ptr): the loader gives addresses as numbers
      const auto* const notes = reinterpret_cast<const char*>(object.dlpi_addr + segment.p_vaddr);
      for (std::size_t at = 0; at + head_bytes + 12 <= segment.p_memsz;) {
        std::uint32_t sizes[2];
        std::memcpy(sizes, notes + at, sizeof sizes);
        const char* const name = notes + at + head_bytes;
        if (sizes[0] == 8 && sizes[1] == 4 && std::memcmp(name, "confman", 8) == 0) {
          std::int32_t offset = 0;
          std::memcpy(&offset, name + 8, sizeof offset);
          return reinterpret_cast<const library_copy*>(name + 8 + offset);
        }
        at += padded(head_bytes + sizes[0]) + padded(sizes[1]);
      }
    }
    return nullptr;
  }
};

const library_copy* program_copy() noexcept {
  static const library_copy* const found = copy_search::get().shares() ? copy_search::get().first : nullptr;
  return found;
}

void note_use_of_process() noexcept {
  static std::atomic<bool> is_noted{false};
  const copy_search& search = copy_search::get();
  if (!search.is_module() || is_noted.exchange(true)) return;
  if (search.shares()) {  // The program's objects will point into this module's code.
    if (&::dlopen != nullptr) (void)::dlopen(search.own_file, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE);
    return;
  }
  if (copy_search::has_map() && !search.is_of_program) return;  // Each library runs its own node.
  const std::string what =
      "the settings of " + detail::quoted(search.own_file, 1024) +
      " do not follow this program's map, because " +
      (copy_search::has_map()
           ? "that module contains a map's code. Unless it runs its own node, declare its "
             "settings in the program's `settings` object, or link the program with -rdynamic"
       : search.is_of_program ? "that module has another build of confman. Build both with the same one"
                              : "another library runs that map. Link both libraries with confman::isolated");
  search.first->warn(what.c_str());
}

}  // namespace confman::detail

#endif
