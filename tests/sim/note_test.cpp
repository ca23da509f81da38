// The check of who made a change, why and when (invariant 25) can fail, wherever a member tells of the
// change.
#include <doctest/doctest.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/sim/detail/past_readers.hpp"
#include "confman/sim/violation.hpp"
#include "recorded_calls.hpp"
#include "refuses.hpp"

namespace {

using confman::detail::command_kind;
using confman::detail::command_view;
using confman::detail::item_kind;
using confman::detail::map_state;
using namespace confman::sim;
using namespace confman::sim::detail;
using confman_test::authored;
using confman_test::command_entry;
using confman_test::refuses;

const confman::node_id one{1};

// Two members. The liar executes the same transactions, with other notes.
struct members : confman_test::recorded_calls {
  past_account account{calls, log};
  map_state honest{{8192, std::size_t{16} << 20, 1 << 20}};
  map_state liar{{8192, std::size_t{16} << 20, 1 << 20}};
  std::uint64_t index = 0;

  // `items` gets the value to put, and who says that he does it.
  template <class Items>
  void commit(const Items& items, const char* who, const char* liar_says, bool in_pieces = false) {
    const auto call = calls.begin(one, call_kind::transaction, 0);
    command_view command = authored(command_kind::transaction);
    command.timestamp = calls.stamp(call, one);
    const std::string right = items(calls.value_of(call), who),
                      wrong = items(calls.value_of(call), liar_says);
    command.value = right;
    if (in_pieces) {
      send_pieces(right, wrong, call);
      command.key = confman::detail::transaction_upload_key;
      command.upload = call;
      command.value = {};
    }
    ++index;
    const confman::entry e = command_entry(index, command);
    calls.on_applied(one, e, honest.apply(e));
    if (!in_pieces) command.value = wrong;
    CHECK_FALSE(liar.apply(command_entry(index, command)).code);
    honest.publish();
    liar.publish();
  }

 private:
  void send_pieces(std::string_view right, std::string_view wrong, std::uint64_t upload) {
    constexpr std::size_t size = 20;
    REQUIRE(right.size() == wrong.size());
    for (std::size_t at = 0; at < right.size(); at += size) {
      command_view piece = authored(command_kind::upload_piece);
      piece.key = confman::detail::transaction_upload_key;
      piece.timestamp = calls.stamp(calls.begin(one, call_kind::piece, 0), one);
      piece.upload = upload;
      piece.total_bytes = right.size();
      piece.offset = at;
      piece.value = right.substr(at, size);
      ++index;
      const confman::entry e = command_entry(index, piece);
      calls.on_applied(one, e, honest.apply(e));
      piece.value = wrong.substr(at, size);
      CHECK_FALSE(liar.apply(command_entry(index, piece)).code);
    }
  }
};

void add(std::string& items, item_kind kind, std::string_view key, std::string_view value = {}) {
  confman::detail::append_item(items, {kind, key, value, 0});
}

// Whether a read, an earlier version, the difference to it and the history of the key are refused.
std::vector<bool> refused(members& m, const map_state& map, std::uint32_t key) {
  const past_account::reach known{0, m.index};
  return {
      refuses(invariant::notes,
              [&] { m.calls.on_read(one, m.calls.begin(one, call_kind::read_local, key), map.read()); }),
      refuses(invariant::notes, [&] { m.account.on_answer(one, m.index, map.at(m.index), known); }),
      refuses(
          invariant::notes,
          [&] { m.account.on_difference(one, m.index - 1, m.index, map.diff(m.index - 1, m.index), known); }),
      refuses(invariant::notes,
              [&] { m.account.on_history(one, key, map.history(history::key_name(key)), known); }),
  };
}

const std::vector<bool> none{false, false, false, false}, all{true, true, true, true};

}  // namespace

TEST_CASE("whoever is told to have made a change has made it, wherever a member tells of it") {
  members m;
  const auto put = [](const std::string& value, std::string_view who) {
    std::string items;
    if (!who.empty()) add(items, item_kind::note, who, "because");
    add(items, item_kind::put, "/k0", value);
    return items;
  };
  SUBCASE("another one") {
    m.commit(put, "alice", "bobby");
    CHECK(refused(m, m.honest, 0) == none);
    CHECK(refused(m, m.liar, 0) == all);
  }
  SUBCASE("nobody") {
    m.commit(put, "alice", "");
    CHECK(refused(m, m.liar, 0) == all);
  }
  SUBCASE("somebody, where nobody said who") {
    m.commit(put, "alice", "alice");
    m.commit(put, "", "alice");
    CHECK(refused(m, m.honest, 0) == none);
    CHECK(refused(m, m.liar, 0) == all);
  }
  SUBCASE("by a transaction in pieces") {
    m.commit(put, "alice", "bobby", true);
    CHECK(refused(m, m.honest, 0) == none);
    CHECK(refused(m, m.liar, 0) == all);
  }
}

TEST_CASE("an erase has the note of whoever erased, not that of the value") {
  members m;
  m.commit(
      [](const std::string& value, std::string_view who) {
        std::string items;
        add(items, item_kind::note, who, "");
        add(items, item_kind::put, "/k0", value);
        return items;
      },
      "alice", "alice");
  m.commit(
      [](const std::string&, std::string_view who) {
        std::string items;
        add(items, item_kind::note, who, "");
        add(items, item_kind::erase_below, "/");
        return items;
      },
      "bobby", "alice");
  CHECK(refused(m, m.honest, 0) == none);
  // What is gone is in no read and no version.
  CHECK(refused(m, m.liar, 0) == std::vector{false, false, true, true});
}

TEST_CASE("the branch that was applied has its own note, or else that of the transaction") {
  for (const bool own : {false, true}) {
    members m;
    const auto items = [own](const std::string& value, std::string_view who) {
      std::string bytes;
      add(bytes, item_kind::note, own ? "main" : who, "");
      add(bytes, item_kind::expect_present, "/k3");
      add(bytes, item_kind::put, "/k0", value);
      add(bytes, item_kind::otherwise, "");
      if (own) add(bytes, item_kind::note, who, "");
      add(bytes, item_kind::put, "/k0", value);
      return bytes;
    };
    m.commit(items, "alice", "bobby");
    CHECK(refused(m, m.honest, 0) == none);
    CHECK(refused(m, m.liar, 0) == all);
  }
}
