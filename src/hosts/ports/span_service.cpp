#include "hosts/ports/span_service.hpp"

#include <memory>
#include <utility>

#include "client/groups/span_protocol.hpp"
#include "hosts/ranges/range_queries.hpp"

namespace keel::multi {

void serve_span(client::Service& service, const RangeOptions* ranges, client::Request request,
                client::Responder::Reply reply) {
  auto span = client::decode_span_question(client::span_in(request));
  if (!span || ranges == nullptr) {
    return reply({.id = request.id,
                  .error = ErrorCode::invalid,
                  .body = span ? "this group is not a range, so it has no span of keys" : span.error().message});
  }
  request.body.resize(client::text_in(request).size());
  auto answer =
      std::make_shared<const client::Service::AnswerQuery>([ranges, span = std::move(*span)](std::string_view query) {
        return RangeQuery::current().answer_span(*ranges, span, query);
      });
  service.read(std::move(request), std::move(answer), [reply = std::move(reply)](client::Answer result) mutable {
    if (!result.error) result.position = client::extended_answer;
    reply(std::move(result));
  });
}

}  // namespace keel::multi
