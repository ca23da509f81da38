"""Observes the type and the default value of options. A probe has the form `STRUCT in HEADER`."""

from facts import CannotObserve, Observation, subject
from installation import includes

DESCRIBE = r"""
#include <chrono>
#include <cstdio>
#include <string>
#include <type_traits>

template <class T>
std::string describe(const T& value) {
  using std::to_string;
  if constexpr (std::is_same_v<T, bool>) return value ? "true" : "false";
  else if constexpr (std::is_enum_v<T>) return "enumerator " + to_string(static_cast<long long>(value));
  else if constexpr (std::is_integral_v<T>)
    return to_string(value) + (std::is_signed_v<T> ? " (int" : " (uint") + to_string(8 * sizeof(T)) + ")";
  else if constexpr (std::is_floating_point_v<T>) return to_string(value);
  else if constexpr (std::is_same_v<T, std::string>) return '"' + value + '"';
  else if constexpr (std::is_same_v<T, std::chrono::milliseconds>) return to_string(value.count()) + " ms";
  else if constexpr (requires { typename T::period; })
    return to_string(value.count()) + " ticks of " + to_string(std::chrono::nanoseconds(T(1)).count()) + "ns";
  else if constexpr (requires { value.has_value(); }) return value ? ::describe(*value) : "no value";
  else if constexpr (requires { value.size(); }) return to_string(value.size()) + " elements";
  else if constexpr (std::is_constructible_v<bool, T>) return value ? "not null" : "null";
  else return "a compound value";
}

// A field that is gone prints nothing, so that the other fields are still compared.
#define SHOW(probe, field, ...)                                                   \
  [](const auto& options) {                                                       \
    if constexpr (requires { options.field; })                                    \
      std::printf("%d %s: %s\n", probe, #field, ::describe(options.field).c_str()); \
  }(__VA_ARGS__{});
"""


def observe(installation, probes, _folder, scratch):
    structs, headers = zip(*(probe.text.split(" in ") for probe in probes), strict=True)
    shown = "".join(
        f"SHOW({number}, {subject(fact)}, {structs[number]})\n"
        for number, probe in enumerate(probes)
        for fact in probe.facts
    )
    source = includes(dict.fromkeys(headers)) + DESCRIBE + "int main() {\n" + shown + "}\n"
    program = str(scratch / "defaults")
    done = installation.compile(source, "-o", program, *installation.pkg_config("--libs", "--static"))
    if done.returncode:
        raise CannotObserve(
            "The option structs do not compile or link. Restore what is missing:\n" + done.stderr[:1500]
        )
    done = installation.run(program)
    lines = [line.split(" ", 1) for line in done.stdout.splitlines()]
    for number in range(len(probes)):
        yield Observation({fact for owner, fact in lines if int(owner) == number}, done.stderr)
