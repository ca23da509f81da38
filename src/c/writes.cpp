// These C functions write single keys and transactions.
#include "running_node.hpp"

using namespace confman::detail::c_api;

struct confman_transaction {
  confman::transaction items;
  confman::failure mistake;
};

namespace {

// Calls write(store, error), so that OUTCOME_UNKNOWN is the only error after which it may have been applied.
template <class Write>
void send_change(running_node& to, std::uint64_t* revision, Write write) {
  confman::failure error;
  std::uint64_t answer = 0;
  try {
    answer = to.with_store([&](auto& store) { return write(store, error); });
  } catch (const std::exception&) {
    error.code = confman::errc::outcome_unknown;  // The exception may have come after the request was sent.
  }
  if (error.code == confman::errc::session_expired) error.code = confman::errc::outcome_unknown;
  if (revision != nullptr && (!error || error.code == confman::errc::compare_failed)) *revision = answer;
  throw_if_failed(error);
}

std::uint64_t revision_after(const confman::write_result& done, const confman::failure& error) {
  return error ? done.previous_revision : done.revision;
}

const confman::transaction& transaction_argument(const confman_transaction* given) {
  throw_if_failed(required(given, "transaction")->mistake);
  return given->items;
}

}  // namespace

extern "C" {

int confman_put(confman_node* node, const char* key, const void* value, size_t size, uint64_t* revision) {
  clear_output(revision);
  return attempt_on(__func__, node, [&](running_node& to) {
    const std::string_view name = key_argument(key), bytes = value_argument(value, size);
    send_change(to, revision,
                [&](auto& store, confman::failure& error) { return store.put(name, bytes, error).revision; });
  });
}

int confman_erase(confman_node* node, const char* key, uint64_t* revision) {
  clear_output(revision);
  return attempt_on(__func__, node, [&](running_node& to) {
    const std::string_view name = key_argument(key);
    send_change(to, revision,
                [&](auto& store, confman::failure& error) { return store.erase(name, error).revision; });
  });
}

int confman_compare_exchange(confman_node* node, const char* key, uint64_t expected, const void* value,
                             size_t size, uint64_t* revision) {
  clear_output(revision);
  return attempt_on(__func__, node, [&](running_node& to) {
    const std::string_view name = key_argument(key), bytes = value_argument(value, size);
    to.require_in_reach(name);
    send_change(to, revision, [&](auto& store, confman::failure& error) {
      return revision_after(store.compare_exchange(name, expected, bytes, error), error);
    });
  });
}

int confman_compare_erase(confman_node* node, const char* key, uint64_t expected, uint64_t* revision) {
  clear_output(revision);
  return attempt_on(__func__, node, [&](running_node& to) {
    const std::string_view name = key_argument(key);
    to.require_in_reach(name);
    send_change(to, revision, [&](auto& store, confman::failure& error) {
      return revision_after(store.compare_erase(name, expected, error), error);
    });
  });
}

confman_transaction* confman_transaction_new() {
  return new_handle<confman_transaction>(__func__);
}

void confman_transaction_free(confman_transaction* transaction) {
  delete transaction;
}

void confman_transaction_expect(confman_transaction* transaction, const char* key, uint64_t revision) {
  build(__func__, transaction, [&](confman_transaction& t) { t.items.expect(key_argument(key), revision); });
}

void confman_transaction_expect_value(confman_transaction* transaction, const char* key, const void* value,
                                      size_t size) {
  build(__func__, transaction, [&](confman_transaction& t) {
    t.items.expect_value(key_argument(key), value_argument(value, size));
  });
}

void confman_transaction_expect_lock(confman_transaction* transaction, const confman_lock* lock) {
  build(__func__, transaction, [&](confman_transaction& t) { t.items.expect(required(lock, "lock")->held); });
}

void confman_transaction_put(confman_transaction* transaction, const char* key, const void* value,
                             size_t size) {
  build(__func__, transaction,
        [&](confman_transaction& t) { t.items.put(key_argument(key), value_argument(value, size)); });
}

void confman_transaction_erase(confman_transaction* transaction, const char* key) {
  build(__func__, transaction, [&](confman_transaction& t) { t.items.erase(key_argument(key)); });
}

void confman_transaction_erase_below(confman_transaction* transaction, const char* directory) {
  build(__func__, transaction,
        [&](confman_transaction& t) { t.items.erase_below(key_argument(directory, "directory")); });
}

void confman_transaction_note(confman_transaction* transaction, const char* actor, const char* comment) {
  build(__func__, transaction, [&](confman_transaction& t) {
    t.items.note(required(actor, "actor"), comment != nullptr ? comment : "");
  });
}

int confman_commit(confman_node* node, const confman_transaction* transaction, uint64_t* revision) {
  clear_output(revision);
  return attempt_on(__func__, node, [&](running_node& to) {
    const confman::transaction& items = transaction_argument(transaction);
    send_change(to, revision, [&](auto& store, confman::failure& error) {
      const std::uint64_t at = store.commit(items, error).revision;
      return error ? 0 : at;
    });
  });
}

int confman_validate(confman_node* node, const confman_transaction* transaction) {
  return attempt_on(__func__, node, [&](running_node& of) {
    const confman::transaction& items = transaction_argument(transaction);
    if (of.as_client() != nullptr || of.as_reader() != nullptr)
      fail(CONFMAN_ERR_UNSUPPORTED,
           "only a member has the catalogs: just commit the transaction, because members check the writes of "
           "readers and clients");
    throw_if_failed(of.map()->check(items));
  });
}

}  // extern "C"
