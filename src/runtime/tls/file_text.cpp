#include "runtime/tls/file_text.hpp"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/words.hpp"

namespace keel::tls {
namespace {

constexpr std::string_view pem_begin = "-----BEGIN ";
constexpr std::string_view pem_dashes = "-----";
constexpr std::size_t pem_columns = 64;

// Checks that a line outside the PEM blocks is neither binary data nor a part of a damaged block.
Result<void> check_comment(std::string_view line) {
  if (std::ranges::any_of(line, [](unsigned char c) { return c < '\t'; })) {
    return fail(ErrorCode::invalid,
                "binary data: expected PEM text in one encoding; convert DER or PKCS #12 with 'openssl'");
  }
  if (line.starts_with('#')) return {};
  const bool has_marker = line.contains("--BEGIN") || line.contains("--END") || line.contains("BEGIN CERTIFICATE");
  const bool is_cut_marker = line.size() > pem_dashes.size() && pem_begin.starts_with(line);
  const bool is_bare_base64 = line.starts_with("MII") && line.size() >= pem_columns;
  if (!has_marker && !is_cut_marker && !is_bare_base64) return {};
  return fail(ErrorCode::invalid,
              "a block is damaged or cut off: expected it to start with a line such as -----BEGIN CERTIFICATE-----");
}

// `text` starts with `pem_begin`.
Result<PemBlock> take_block(std::string_view& text, std::size_t line) {
  text.remove_prefix(pem_begin.size());
  const std::string_view label =
      text.substr(0, std::min(pem_columns, text.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789 .#")));
  text.remove_prefix(label.size());
  if (!text.starts_with(pem_dashes))
    return fail(ErrorCode::invalid, "a block is damaged or cut off: expected ----- at the end of its BEGIN line");
  text.remove_prefix(pem_dashes.size());
  const std::string_view body = text.substr(0, text.find(pem_dashes));
  const std::string end = fmt::format("-----END {}-----", label);
  if (!text.substr(body.size()).starts_with(end))
    return fail(ErrorCode::invalid, fmt::format("this block is damaged or cut off: expected {} at its end", end));
  if (body.contains("\\n"))
    return fail(ErrorCode::invalid, "this block has the characters \\n: expected real line ends");
  text.remove_prefix(body.size() + end.size());
  PemBlock block{std::string(label), {}, line};
  std::ranges::copy_if(body, std::back_inserter(block.body), [](char c) { return !typed::blanks.contains(c); });
  return block;
}

}  // namespace

std::string tidy_text(std::string_view bytes) {
  using Replacement = std::pair<std::string_view, std::string_view>;
  static constexpr std::array<Replacement, 7> replacements{{{"\r\n", "\n"},
                                                            {"\r", "\n"},
                                                            {"\u00a0", " "},
                                                            {"\u2007", " "},
                                                            {"\u202f", " "},
                                                            {"\u200b", ""},
                                                            {"\ufeff", ""}}};
  const std::string decoded = decode_text(bytes);
  std::string_view rest = decoded;
  if (rest.ends_with('\0') || rest.ends_with('\x1a')) rest.remove_suffix(1);  // ends a string in C, or a file in DOS
  std::string tidy;
  while (!rest.empty()) {
    const auto found =
        std::ranges::find_if(replacements, [&](const auto& each) { return rest.starts_with(each.first); });
    const auto [from, to] = found == replacements.end() ? Replacement(rest.substr(0, 1), rest.substr(0, 1)) : *found;
    tidy += to;
    rest.remove_prefix(from.size());
  }
  return tidy;
}

bool may_restrict_trust(std::string_view marker) {
  return marker.contains("X509 CRL") || marker.contains("TRUSTED CERT");
}

bool PemBlock::is_certificate() const {
  return label == "CERTIFICATE" || label == "TRUSTED CERTIFICATE" || label == "X509 CERTIFICATE";
}

std::string PemBlock::text() const {
  std::string lines;
  for (std::size_t at = 0; at < body.size(); at += pem_columns)
    lines += body.substr(at, pem_columns) + '\n';
  return fmt::format("-----BEGIN {0}-----\n{1}-----END {0}-----\n", label, lines);
}

Result<std::vector<PemBlock>> pem_blocks(std::string_view bytes, Flaw* skipped) {
  const std::string text = tidy_text(bytes);
  std::vector<PemBlock> blocks;
  std::size_t line = 1;
  const auto at_line = [&](const Error& why) { return fail(why.code, fmt::format("line {}: {}", line, why.message)); };
  for (std::string_view rest = text; !rest.empty();) {
    const std::string_view before = rest;
    rest.remove_prefix(std::min(rest.find_first_not_of(" \t"), rest.size()));
    const std::string_view first_line = rest.substr(0, rest.find('\n'));
    if (first_line.starts_with(pem_begin) && first_line.substr(pem_begin.size()).contains(pem_dashes)) {
      auto block = take_block(rest, line);
      if (!block) return at_line(block.error());
      blocks.push_back(std::move(*block));
    } else if (const auto harmless = check_comment(take_until(rest, '\n')); !harmless) {
      if (skipped == nullptr || may_restrict_trust(first_line)) return at_line(harmless.error());
      if (!*skipped) *skipped = at_line(harmless.error()).error();
    }
    line += std::ranges::count(before.substr(0, before.size() - rest.size()), '\n');
  }
  return blocks;
}

}  // namespace keel::tls
