#pragma once

#include "server/admin/command.h"

// The functions that run the commands, grouped by source file.
namespace redraft::admin {

Handler show_status;
Handler write_setup;
Handler install_setup;
Handler list_members, add_member, remove_members, promote_members, demote_members, transfer_leader, drain_node;
Handler list_shards, add_shard, remove_shard, rebalance_shards;
Handler restore_shard;
Handler check_sharding;
Handler take_backup, restore_backup, verify_backup, export_data, recover_cluster;
Handler import_data;
Handler bootstrap_groups;
Handler search_log;
Handler migrate;
Handler show_upgrade, finalize_upgrade;
Handler check_configuration, print_secret;
Handler create_certificates;
Handler write_report;
Handler print_generated;

}  // namespace redraft::admin
