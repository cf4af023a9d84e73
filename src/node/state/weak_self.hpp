#pragma once

#include <memory>

namespace keel {

// A weak pointer to a part of a node, which expires with the node. A completion that holds it and one number fits into a
// std::move_only_function. With `this` beside the node's own weak pointer, each would need an allocation.
template <class Part>
class WeakSelf {
 public:
  // `owner` returns a weak pointer to the node. It is called only once.
  template <class Owner>
  [[nodiscard]] const std::weak_ptr<Part>& of(Part& part, Owner owner) {
    if (weak_.expired()) weak_ = std::shared_ptr<Part>(owner().lock(), &part);
    return weak_;
  }

 private:
  std::weak_ptr<Part> weak_;
};

}  // namespace keel
