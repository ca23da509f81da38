// A forked child inherits the library's locks and sockets. It would keep them open after the parent has
// ended, so that no process could take over the member, and its peers would not notice its end.
#pragma once

#include "confman/config.hpp"

namespace confman::detail {

// Enables keep_from_children(). A program without a confman::node does not call it, and so may lock a file
// for its child.
CONFMAN_DECL void release_in_children() noexcept;

// Makes each child replace its copy of the descriptor by a harmless one. The mark ends when the descriptor is
// closed. A negative descriptor is ignored. Any thread may call it. Windows has no fork.
CONFMAN_DECL void keep_from_children(int descriptor) noexcept;
// Ends the mark. Call it before closing a file that the application may open under the same number.
CONFMAN_DECL void leave_to_children(int descriptor) noexcept;

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/platform/impl/inherited.ipp"
#endif
