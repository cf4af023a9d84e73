#pragma once

#include <cstddef>

#include <boost/beast/http/error.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

#include "runtime/net/framer.hpp"

namespace keel {

// Gives Beast's parser the bytes that have arrived, up to the end of its message. Returns no error if the message is
// complete or needs more bytes; `parser.is_done()` tells which. At most `most_waiting` bytes may wait for the end of a
// line.
template <class Parser>
boost::beast::error_code parse_arrived(Parser& parser, net::Framer& input, std::size_t most_waiting) {
  namespace http = boost::beast::http;
  boost::beast::error_code error;
  while (!error && !parser.is_done() && !input.arrived().empty()) {
    const ByteView bytes = input.arrived();
    // Beast 1.81 fails an assertion if an empty chunked body, "0" CRLF CRLF, arrives in parts.
    if (parser.is_header_done() && parser.chunked() && bytes.size() < 5 && bytes.front() == std::byte{'0'}) return {};
    input.take(parser.put(boost::beast::net::const_buffer(bytes.data(), bytes.size()), error));
  }
  if (error != http::error::need_more) return error;
  return input.arrived().size() < most_waiting ? boost::beast::error_code()
                                               : make_error_code(http::error::buffer_overflow);
}

}  // namespace keel
