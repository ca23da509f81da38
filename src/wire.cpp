// The compiled bodies of the wire layer.
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/crc32c.hpp"
#include "confman/wire/gather_buffer.hpp"
#include "confman/wire/message_codec.hpp"
#include "confman/wire/value_codec.hpp"

#include "confman/detail/wire/impl/crc32c.ipp"
#include "confman/detail/wire/impl/message_codec.ipp"
