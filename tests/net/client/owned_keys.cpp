// The error that a caller gets when a key of a live session is in the way.
#include "net/client/harness.hpp"

#include "confman/lock.hpp"

namespace confman::testing {

TEST_CASE_FIXTURE(member_and_client,
                  "a transaction that ends with key_owned names the key, at a client and at a member") {
  c.put("/app/a", "1");
  const client_lock lock = c.lock("/app/lock");
  transaction t;
  t.erase_below("/app/");
  failure why;
  c.commit(t, why);
  CHECK_ENDS(why, errc::key_owned);
  CHECK_HAS(why.what, "of the lock '/app/lock'");
  std::error_code code;
  CHECK_HAS(cluster[1].commit(t, code).what, "the key '/app/lock/");
}

}  // namespace confman::testing
