#pragma once

#include <algorithm>
#include <optional>
#include <utility>

#include "confman/detail/base/text.hpp"
#include "confman/detail/rollout/plan.hpp"

namespace confman::detail::rollout {

// A number that is too large for any stage becomes a million.
[[nodiscard]] inline std::optional<std::uint32_t> whole_number(std::string_view digits) noexcept {
  if (digits.empty() || digits.find_first_not_of("0123456789") != std::string_view::npos) return {};
  std::uint32_t number = 0;
  for (const char digit : digits)
    number = std::min<std::uint32_t>(number * 10 + static_cast<std::uint32_t>(digit - '0'), 1'000'000);
  return number;
}

CONFMAN_DECL result<std::uint32_t> parse_share(std::string_view text) {
  text = strip_spaces(text);
  if (text == "0") return std::uint32_t{0};
  const failure wrong(errc::bad_option,
                      detail::quoted(text) +
                          " is not a share. Write a percentage from 0% to 100% with at most "
                          "two decimals, such as 0.5%");
  if (!text.ends_with('%')) return wrong;
  const std::string_view number = strip_spaces(text.substr(0, text.size() - 1));
  const std::size_t point = std::min(number.find('.'), number.size());
  std::string decimals(number.substr(std::min(point + 1, number.size())));
  if (point == 0 && decimals.empty()) return wrong;
  while (decimals.size() > 2 && decimals.back() == '0') decimals.pop_back();
  if (decimals.size() > 2) return wrong;
  decimals.resize(2, '0');
  const auto share = whole_number(std::string(number.substr(0, point)) + decimals);
  if (!share || *share > whole_fleet) return wrong;
  return *share;
}

[[nodiscard]] inline result<stage> parse_stage(std::string_view text) {
  if (text == "pause") return stage::pause();
  if (text.starts_with('='))
    return failure(errc::bad_option, "a stage has a label without a name. Write it like zone=eu");
  if (const std::size_t equals = text.find('='); equals != std::string_view::npos)
    return stage{stage_kind::label, 0, std::string(strip_spaces(text.substr(0, equals))),
                 std::string(strip_spaces(text.substr(equals + 1)))};
  if (text.ends_with('%')) {
    const result<std::uint32_t> share = parse_share(text);
    if (!share) return share.error();
    return stage{stage_kind::share, *share};
  }
  if (const auto count = whole_number(text)) return stage{stage_kind::count, *count};
  return failure(errc::bad_option,
                 (text.empty() ? std::string("a stage is empty") : detail::quoted(text) + " is not a stage") +
                     ". Write numbers of processes, labels, percentages or `pause` between commas, such as "
                     "1,zone=eu,10%,100%");
}

// Returns what is wrong with one stage alone, or "".
[[nodiscard]] inline std::string stage_problem(const stage& one) {
  constexpr std::size_t max_label_bytes = 64;
  if (one.kind == stage_kind::trial) return "a trial can only be the first stage";
  if (one.kind == stage_kind::label) {
    if (one.label.empty()) return "a stage has a label without a name. Write it like zone=eu";
    if (one.label.size() + one.value.size() <= max_label_bytes) return {};
    return "the stage " + stage_text(one) + " matches no process, because a label has at most 64 bytes";
  }
  if (one.amount == 0) return "the stage " + stage_text(one) + " selects no process. Remove it";
  if (one.kind == stage_kind::share && one.amount > whole_fleet)
    return "a stage has more than 100%. Lower it to 100% or less";
  if (one.kind == stage_kind::count && one.amount > max_stage_count)
    return "a stage can count at most " + std::to_string(max_stage_count) + " processes. Use a percentage";
  return {};
}

// Checks stages without a trial, and appends 100% if it is missing.
[[nodiscard]] inline result<std::vector<stage>> complete_stages(std::vector<stage> stages) {
  if (std::find(stages.begin(), stages.end(), stage{}) == stages.end()) stages.emplace_back();
  if (stages.size() > max_stages)
    return failure(errc::bad_option, "a rollout has at most " + std::to_string(max_stages) +
                                         " stages, including 100%. Remove some");
  for (auto next = stages.begin(); next != stages.end(); ++next) {
    if (next->is_pause()) {
      if (next != stages.begin() && !next[-1].is_pause() && next[-1] != stage{}) continue;
      return failure(errc::bad_option, "a pause must stand between two other stages, as in 1,pause,100%");
    }
    if (std::string problem = stage_problem(*next); !problem.empty())
      return failure(errc::bad_option, std::move(problem));
    const auto covering = std::find_if(stages.begin(), next, [&next](const stage& earlier) {
      if (earlier == stage{} || earlier == *next) return true;
      return earlier.kind == next->kind && next->kind != stage_kind::label && earlier.amount >= next->amount;
    });
    if (covering != next)
      return failure(errc::bad_option, "the stage " + stage_text(*next) + " adds no process after " +
                                           stage_text(*covering) +
                                           ". Each stage includes the earlier ones, so list them in "
                                           "increasing order");
  }
  return stages;
}

CONFMAN_DECL std::vector<stage> default_stages() {
  return {{stage_kind::count, 1}, {stage_kind::share, 100}, {stage_kind::share, 1000}, stage{}};
}

CONFMAN_DECL result<std::vector<stage>> parse_stages(std::string_view text) {
  std::vector<stage> stages;
  for (bool more = true; more && stages.size() <= max_stages;) {
    const std::size_t comma = text.find(',');
    result<stage> next = parse_stage(strip_spaces(text.substr(0, comma)));
    if (!next) return next.error();
    stages.push_back(std::move(*next));
    more = comma != std::string_view::npos;
    if (more) text.remove_prefix(comma + 1);
  }
  // Other tools write percentages so. As counts, 10,50,100 would begin with all of a small fleet.
  const auto is_share = [](const stage& one) { return one.kind == stage_kind::share; };
  if (stages.back() == stage{stage_kind::count, 100} && std::none_of(stages.begin(), stages.end(), is_share))
    return failure(errc::bad_option,
                   "the stages end with 100, which may be a percentage or a number of processes. Write "
                   "percentages as 10%,50%,100%, or numbers as 10,50,100,100%");
  return complete_stages(std::move(stages));
}

CONFMAN_DECL std::string share_text(std::uint32_t share) {
  std::string text = std::to_string(share / 100);
  if (share % 100 != 0) text += '.' + std::to_string(share / 10 % 10);
  if (share % 10 != 0) text += std::to_string(share % 10);
  return text + '%';
}

CONFMAN_DECL std::string stage_text(const stage& one) {
  if (one.kind == stage_kind::trial) return "trial";
  if (one.is_pause()) return "pause";
  if (one.kind == stage_kind::label) return one_line(one.label + '=' + one.value, 128);
  return one.kind == stage_kind::count ? std::to_string(one.amount) : share_text(one.amount);
}

CONFMAN_DECL std::string stages_text(const std::vector<stage>& stages) {
  std::string text;
  for (const stage& one : stages)
    if (one.kind != stage_kind::trial) text.append(text.empty() ? "" : ",").append(stage_text(one));
  return text;
}

CONFMAN_DECL std::string_view phase_name(phase state) noexcept {
  constexpr std::string_view names[] = {"running", "holding",    "promoted",    "accepted",
                                        "refused", "unanswered", "rolled_back", "aborted"};
  return names[std::min<std::size_t>(static_cast<std::size_t>(state), last_enumerator<phase>)];
}

CONFMAN_DECL result<plan> complete_plan(plan asked) {
  if (asked.bake_ms > max_bake_ms)
    return failure(errc::bad_option, "a stage can bake for at most 7 days. Choose a shorter time");
  if (asked.tolerance > whole_fleet)
    return failure(errc::bad_option, "the tolerance is above 100%. Choose 0% to 100%");
  std::vector<stage> stages;
  if (!asked.trial_only) {
    if (!asked.stages.empty() && asked.stages.front().kind == stage_kind::trial)
      asked.stages.erase(asked.stages.begin());
    auto checked = complete_stages(asked.stages.empty() ? default_stages() : std::move(asked.stages));
    if (!checked) return checked.error();
    stages = std::move(*checked);
  }
  stages.insert(stages.begin(), stage{stage_kind::trial, 1});
  asked.stages = std::move(stages);
  return asked;
}

}  // namespace confman::detail::rollout
