// These tests import the output of `etcdctl get -w json` and `consul kv export`.
#include "confman/files/read_file.hpp"
#include "files/line_documents.hpp"
#include "files/scratch.hpp"

namespace files_test::lines {
namespace {

std::string etcd_answer(const std::string& entries, const std::string& rest = {}) {
  return R"({"header":{"cluster_id":15118495548433857066,"member_id":2,"revision":8,"raft_term":2},"kvs":[)" +
         entries + ']' + rest + '}';
}

constexpr const char* etcd_rate =
    R"({"key":"L2JpbGxpbmcvcmF0ZQ==","mod_revision":2,"version":1,"value":"NQ=="})";

TEST_CASE("etcd: a listing is recognised and decoded") {
  const std::string text = etcd_answer(std::string(etcd_rate) + R"(,{"key":"cGxhaW4=","value":"eA=="},
      {"key":"L2U="}, {"key":"L2EvL2I=","value":"eg=="}, {"key":"L2Jpbg==","value":"/wA="},
      {"key":"L/8A","value":"eQ=="}, {"key":"L2xvY2s=","value":"bWU=","lease":4111120970849776652})");
  const file_document read = document(file_format::json, text);
  CHECK(read.layout.format == file_format::etcd);
  CHECK(read.tree.entries == std::vector<file_entry>{{"/%FF%00", "y"},
                                                     {"/a/%/b", "z"},
                                                     {"/billing/rate", "5"},
                                                     {"/bin", std::string("\xff\0", 2)},
                                                     {"/e", ""},
                                                     {"/plain", "x"}});
  for (const char* part : {"'/lock' is left out", "'/bin' is binary", "its path is 'a/%/b'"})
    says(joined(read.notes), part);
  CHECK(keys(file_format::etcd,
             R"({"header":{"revision":"0x8"},"kvs":[{"key":"YQ==","value":"YQ==","lease":"0"},
      {"key":"Yg==","value":"YQ==","lease":"0x39"}]})") == "a=a");
  CHECK(keys(file_format::json, R"({"header":{"revision":1},"title":"x"})") == "header/revision=1 title=x");
  says(exported(read, file_format::etcd), "can only be read");
}

TEST_CASE("etcd: read_file() decodes a listing too") {
  const scratch dir;
  dir.put("etcd.json", etcd_answer(etcd_rate));
  CHECK(shown(read_file(dir / "etcd.json")) == "billing/rate=5");
  says(shown(from_text(etcd_answer(etcd_rate), file_format::json)), "header/revision=8");
}

TEST_CASE("gflags: a file is recognised by its content if its name gives no format") {
  const scratch dir;
  dir.put("server.conf.default", "# The port.\n--port=80\n\n--verbose\n");
  const confman::result<file_document> read = read_document(dir / "server.conf.default");
  REQUIRE(read);
  CHECK(read->layout.format == file_format::gflags);
  CHECK(shown(read->tree) == "port=80 verbose=true");
  dir.put("server.conf", "# The port.\r--port=80\r");
  CHECK(read_document(dir / "server.conf"));
  for (const char* other : {"--port=80\nlisten 80;\n", "# Only a comment.\n", "- a\n- b\n"}) {
    dir.put("server.conf", other);
    const confman::result<file_document> refused = read_document(dir / "server.conf");
    REQUIRE_FALSE(refused);
    says(refused.error().what, "set the option `format`");
  }
}

TEST_CASE("etcd: incomplete and damaged listings are rejected") {
  const auto problems = [](const std::string& text) { return keys(file_format::json, text); };
  says(problems(etcd_answer(etcd_rate, R"(,"more":true,"count":7)")), "without --limit");
  says(problems(R"({"header":{"cluster_id":1,"member_id":2,"revision":1,"raft_term":2}})"), "has no keys");
  const std::string keys_only = etcd_answer(R"({"key":"L2U="})");
  says(problems(keys_only), "without --keys-only");
  says(problems(keys_only), "`format` to etcd and the option `dialect` to empty-values");
  CHECK(keys(file_format::etcd, keys_only, "empty-values") == "e=");
  const std::string all =
      problems(etcd_answer(R"({"key":"/a"}, {"value":"eA=="}, {"key":"L2U=","value":"eA=="},
      {"key":"ZQ==","value":"eA=="}, {"key":"YQ==","value":5}, {"key":")" +
                           std::string(800, 'Y') + "\"}"));
  for (const char* part : {"key is not base64", "has no key", "'/e' and 'e' would be the same key",
                           "value is not base64", "rename it in the store"})
    says(all, part);
  says(keys(file_format::etcd, "[1]"), "not the output of `etcdctl get --prefix PREFIX -w json`");
}

TEST_CASE("etcd and Consul: the message for other output names the right command") {
  const std::string answer = etcd_answer(etcd_rate);
  says(keys(file_format::etcd, "/billing/rate\n5\n"),
       "not the output of `etcdctl get --prefix PREFIX -w json`");
  says(keys(file_format::consul, "billing/rate:5\n"), "not the output of `consul kv export PREFIX`");
  says(keys(file_format::etcd, answer + '\n' + answer), "x:2:1: more text follows");
  says(keys(file_format::etcd, answer.substr(0, answer.size() - 9)), "incomplete or damaged");
  says(keys(file_format::json, R"({"header":{"cluster_id":1,"revision":8,"raft_term":2},"prev_kv":{}})"),
       "not the output of `etcdctl get");
}

TEST_CASE("etcd and Consul: max_keys counts the store's keys") {
  const std::string etcd =
      etcd_answer(std::string(etcd_rate) + R"(,{"key":"YQ==","version":1,"value":"eA=="})");
  const std::string consul = R"([{"key":"a","flags":0,"value":"eA=="}, {"key":"b","flags":0,"value":""}])";
  for (const std::string& text : {etcd, consul}) {
    document_options options{.reading = {.max_keys = 2}};
    const confman::result<file_document> read = parse_document(text, file_format::json, options);
    REQUIRE_MESSAGE(read, (read ? "" : read.error().what));
    CHECK(read->tree.entries.size() == 2);
    options.reading.max_keys = 1;
    const confman::result<file_document> refused = parse_document(text, file_format::json, options);
    REQUIRE_FALSE(refused);
    CHECK(refused.error().code == std::errc::value_too_large);
  }
}

TEST_CASE("etcd: a note says when the target repeats the keys' own prefix") {
  for (const std::string prefix : {"/billing", "/bill/", "/"}) {
    const document_options options{.reading = {.prefix = prefix}};
    const confman::result<file_document> read =
        parse_document(etcd_answer(etcd_rate), file_format::etcd, options);
    REQUIRE(read);
    CHECK(read->notes.size() == (prefix == "/billing" ? 1 : 0));
    if (!read->notes.empty()) says(read->notes.front(), "below '/billing/billing/'");
  }
}

TEST_CASE("Consul: locks and semaphores are left out") {
  const file_document read = document(file_format::json, R"([{"key":"a","flags":0,"value":"eA=="},
      {"key":"leader/.lock","flags":3304740253564472344,"value":""},
      {"key":"pool/.lock","flags":16210313421097356768,"value":"e30="}])");
  CHECK(shown(read.tree) == "a=x");
  says(joined(read.notes), "'leader/.lock' is left out, because it belongs to a lock");
}

TEST_CASE("Consul: an export is recognised and decoded") {
  const file_document read = document(file_format::json, R"([
      {"key":"billing/","flags":0,"value":""}, {"key":"billing/rate","flags":0,"value":"NQ=="},
      {"key":"empty/","flags":0,"value":null}, {"key":"none","flags":0,"value":null},
      {"key":"tagged","flags":42,"value":"eA=="}, {"key":"dir/","flags":0,"value":"eQ=="}])");
  CHECK(read.layout.format == file_format::consul);
  CHECK(shown(read.tree) == "billing/rate=5 dir/%=y none= tagged=x");
  says(joined(read.notes), "the flags of 'tagged' are left out");
  says(exported(read, file_format::ini), "[empty]\n");
  CHECK(keys(file_format::json, R"([{"Key":"a","Flags":0,"Value":"NQ==","LockIndex":0},
      {"Key":"lock","Flags":0,"Value":null,"Session":"adf4"}])") == "a=5");
  says(keys(file_format::consul, "[]"), "has no keys");
  says(keys(file_format::consul, "{}"), "not the output of `consul kv export PREFIX`");
  says(keys(file_format::consul, R"([{"key":"a","value":"5"}])"), "not base64");
}

}  // namespace
}  // namespace files_test::lines
