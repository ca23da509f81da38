// A member reports the state of its volume, and a reader whether it is current.
#include <confman/confman.hpp>
#include <confman/reader.hpp>

#include "../job.hpp"

int main() try {
  job::within(240);
  const job::scratch files;
  confman::options o;
  o.self = 1;
  o.members = {{1, job::addresses(1)[0]}};
  o.directory = files / "data";
  confman::config_map map(o);
  job::expect(!map.start(), "the member starts");
  job::wait_for("the free space is known", [&] { return map.metrics().disk_free_bytes > 0u; });
  const confman::metrics of_member = map.metrics();
  job::expect(!of_member.disk_is_low && !of_member.disk_is_damaged && of_member.damaged_files == 0 &&
                  !of_member.is_reader,
              "a new member has an intact disk");

  confman::reader copy({.addresses = {o.members[1]}});
  job::expect(!copy.start(), "the reader starts");
  const auto of_reader = [&] { return copy.as_map().metrics(); };
  job::wait_for("the reader is current", [&] { return of_reader().reader_is_current; });
  job::expect(of_reader().is_reader && of_reader().reader_age, "a reader has an age");
  map.stop();
  job::wait_for("the reader is cut off", [&] { return !of_reader().reader_is_current; });
} catch (const std::exception& error) {
  job::fail(error.what());
}
