// The compiled bodies of the message in which partitions share a Raft round.
#include "confman/detail/partition/impl/shared_round.ipp"
