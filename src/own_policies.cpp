// The nodes behind maps that have a transport or a storage of another type than config_map.
#include "confman/detail/features/config_map_make_node.hpp"

namespace confman::detail {

template std::shared_ptr<any_node> make_node(node_plan<any_transport, any_storage<true>>&&);
template std::shared_ptr<any_node> make_node(node_plan<any_transport, any_storage<false>>&&);

}  // namespace confman::detail
