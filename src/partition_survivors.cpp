// The compiled bodies of the rules that the online and the offline recovery share.
#include "confman/detail/partition/impl/shard_survivors.ipp"
