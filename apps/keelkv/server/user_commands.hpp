// ACL SETUSER and ACL DELUSER. Each is answered when the cluster has the change.
#pragma once

#include "keelkv/commands/command.hpp"

namespace keelkv {

void acl_setuser(KvConnection& connection, Args args, RespWriter& reply);
void acl_deluser(KvConnection& connection, Args args, RespWriter& reply);

}  // namespace keelkv
