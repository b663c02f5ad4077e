#include "server/admin/handlers.h"

namespace redraft::admin {
namespace {

using enum Parameter::Kind;

constexpr Parameter kNodes{"NODE", {}, "A node's id, or its HOST:PORT.", kOneOrMore};
constexpr Parameter kForce{"--force", {}, "Make the change even if no quorum is reachable after it."};
constexpr Parameter kShard{
    "--shard", "NUMBER",
    "The shard. The default is that of a node that is named by its address, or else that of the node that is asked.",
    kNumber};
constexpr Parameter kArchivedCluster{"--cluster", "ID", "The cluster to choose if the archives belong to several."};
constexpr Parameter kToIndex{"--to-index", "INDEX",
                             "The state of archives after this log entry; with shards, SHARD:INDEX."};
constexpr Parameter kToTime{"--to-time", "TIME",
                            "The state of archives at this time: RFC 3339 with a zone, or milliseconds since 1970."};
constexpr Parameter kOutput{"FILE", {}, "The file to write, or - for standard output.", kRequired};
constexpr Parameter kAllowStale{"--allow-stale", {}, "Accept data that the node cannot confirm to be up to date."};
constexpr Parameter kSingleShard{"--single-shard", {}, "With several shards, take only the shard of this node."};
constexpr Parameter kVoters{"--voters", "N", "Accept groups of N voters, although the source had more.", kNumber};
constexpr Parameter kRestoredUser{"--restored-user", "NAME", "The ACL user for --restored-pass."};
constexpr Parameter kRestoredPassword{
    "--restored-pass", "PASSWORD",
    "The password in the restored data, if the nodes keep it. The default is REDRAFT_RESTORED_AUTH."};

}  // namespace

std::span<const Parameter> common_options() {
  static const std::vector<Parameter> options{
      {"-h,--host", "HOST", "Any node of the cluster. The default is 127.0.0.1."},
      {"-p,--port", "PORT", "Its port. The default is 6379.", kNumber},
      {"-s,--socket", "PATH", "Its unix socket, instead of a host and a port."},
      {"-u,--url", "URL", "redis://USER:PASSWORD@HOST:PORT, or rediss:// for TLS."},
      {"--user", "NAME", "The ACL user."},
      {"-a,--pass", "PASSWORD", "The password. The default is the environment variable REDISCLI_AUTH."},
      {"--tls", {}, "Connect with TLS."},
      {"--cacert", "FILE", "Accept any certificate of these CAs. The default is the system's CAs."},
      {"--cacertdir", "DIR", "Accept any certificate of the CAs in this directory."},
      {"--cert", "FILE", "The client certificate."},
      {"--key", "FILE", "Its private key."},
      {"--sni", "HOST", "The server name for TLS, instead of the host."},
      {"--insecure", {}, "Do not verify the server's certificate."},
      {"--tls-ciphers", "LIST", "The ciphers for TLS 1.2."},
      {"--tls-ciphersuites", "LIST", "The cipher suites for TLS 1.3."},
      {"-t,--connect-timeout", "SECONDS", "How long a node may take to answer a query. The default is 3.", kNumber},
      {"--timeout", "SECONDS", "How long to wait for a change to finish. The default is 60.", kNumber},
      {"--json", {}, "Print the result as one JSON object, whose member ok says whether the exit status is 0."},
      {"-y,--yes", {}, "Do not ask before a destructive step."},
  };
  return options;
}

std::span<const Command> all_commands() {
  static const std::vector<Command> commands{
      {"status",
       "Show the nodes and proxies, what is wrong, and what to do",
       "Queries every node of every shard. The exit status is 0 if the cluster is healthy: all slots are served, each "
       "shard answers a linearizable read, all members are up, linked and fit to vote, none is drained, and there is "
       "no warning. It is 1 if the cluster is degraded but serves clients. It is 2 if the cluster or some of its slots "
       "are unavailable, if it cannot be queried, or if the node is in a group that is detached or has left. A group "
       "of one or two voters can be healthy, so the output also says how many voters may fail.",
       {},
       "-h 10.0.0.1 status",
       show_status},
      {"init",
       "Write the configuration, secrets and certificates of a new cluster",
       "DIR gets a folder for each machine and one for the proxies, which `install` puts in place. The scripts "
       "DIR/admin and DIR/cli run this program and redis-cli with the cluster's address and credentials. Nothing is "
       "overwritten. Keep DIR private: it has the secrets and the CA's key, with which --join and --meet add machines "
       "later.",
       {{"ADDRESS", {}, "HOST or HOST:PORT of each machine. The default port is 6379.", kOneOrMore},
        {"--dir", "DIR", "Where the files go. The default is redraft-setup."},
        {"--archive-dir", "PATH", "The directory on the machines in which the nodes archive a week of writes."},
        {"--proxy-port", "PORT", "The port of the proxies. The default is 6379.", kNumber},
        {"--join", "HOST:PORT", "Write the files of further members for the group of this node."},
        {"--meet", "HOST:PORT", "Write the files of a further shard for the cluster of this node."}},
       "init 10.0.0.1 10.0.0.2 10.0.0.3",
       write_setup},
      {"install",
       "Put a machine's folder from `init` in place, and start its service",
       "Run it as root. The files go to /etc/redraft and belong to the user redraft. It asks before it replaces other "
       "files than the package's samples, and keeps those as NAME.previous. It lets the service write to archive-dir. "
       "A machine of the same cluster keeps its password and secrets, because the folder's may be out of date.",
       {{"FOLDER", {}, "The folder, or - for a tar archive of its content on standard input.", kRequired},
        {"--no-start", {}, "Do not enable and start the service."},
        {"--replace-secrets", {}, "Give the machine the folder's password and secrets, even if it has others."}},
       "install redraft-setup/10.0.0.1",
       install_setup},
      {"bootstrap",
       "Make new groups that wait with 'bootstrap no' an empty cluster",
       "Leaves groups that have a cluster as they are, and waits until all groups are complete. Refuses a group at the "
       "address of a lost shard, and one that a restore has not finished.",
       {{"--nodes", "LIST",
         "HOST:PORT of each node of a group, separated by commas. Repeat it for each group. Alone, it may name one "
         "node of each initial-cluster. The default is the node of -h."},
        {"--voters", "N", "The size of each group, if one --nodes names nodes without initial-cluster.", kNumber},
        {"--new-shards",
         {},
         "Bootstrap only groups that a running cluster among --nodes does not know, and let all others wait."}},
       "bootstrap --nodes 10.0.0.1:6379",
       bootstrap_groups},
      {"member list",
       "List the members",
       "Shows the id, address and role of each member. Without a leader it warns, and shows what one node knows.",
       {kShard},
       "member list",
       list_members},
      {"member add",
       "Add a node that was started with --join wait",
       "Asks the node for its peer port, and refuses a node of another group. The exit status is 0 once the node has "
       "caught up and votes. Raise --timeout if the cluster has much data.",
       {{"ADDRESS", {}, "The new node's HOST:PORT, or HOST:PORT@PEER-PORT.", kRequired}, kShard},
       "member add 10.0.0.4:6379",
       add_member},
      {"member remove",
       "Remove members for good",
       "Refuses unless the healthy voters are a quorum afterwards, and transfers leadership first if necessary. The "
       "exit status is 0 once the change is committed. A removed node can only join again with an empty data "
       "directory.",
       {kNodes, kForce, kShard},
       "member remove 4",
       remove_members},
      {"member promote",
       "Make learners voters",
       "A learner must have caught up. The exit status is 0 once the change is committed.",
       {kNodes, kForce, kShard},
       "member promote 4",
       promote_members},
      {"member demote",
       "Make voters learners",
       "A learner replicates the data, but neither votes nor leads. Refuses unless the healthy voters are "
       "a quorum afterwards. The exit status is 0 once the change is committed.",
       {kNodes, kForce, kShard},
       "member demote 4",
       demote_members},
      {"leader transfer",
       "Transfer leadership to another node",
       "No write fails or is lost. The exit status is 0 once the node leads. It must be a healthy voter that is not "
       "drained. With shards, leader-spread may move the leadership again.",
       {{"NODE", {}, "The new leader's id or HOST:PORT. The default is the most suitable follower."}, kShard},
       "leader transfer 2",
       transfer_leader},
      {"drain",
       "Prepare a node for being stopped",
       "The exit status is 0 only if another node leads, and the other healthy voters have caught up, are a quorum and "
       "satisfy min-replicas-to-write. Until it restarts, the node is not ready, gets no leadership transfer, and does "
       "not count as healthy, so a drain that needs it is refused. It leads only while no other node can. Its "
       "leader-priority becomes 0, and with shards its leader-spread becomes no.",
       {{"NODE", {}, "The node's id or HOST:PORT.", kRequired}, kShard},
       "drain 1",
       drain_node},
      {"shard list",
       "List the shards",
       "Shows the leader, slots, keys and size of each shard, the slots that are moving, and the locks. "
       "It warns of a shard without a leader, but only status judges the health.",
       {},
       "shard list",
       list_shards},
      {"shard check",
       "Report what the present traffic would lose with shards",
       "Watches all nodes with MONITOR, which slows busy nodes, and changes nothing. The exit status is 1 if a command "
       "or a setting would not work with several shards, or if a running node cannot be watched. It says nothing about "
       "commands that were not sent in that time.",
       {{"--seconds", "SECONDS", "How long to watch. The default is 60.", kNumber}},
       "shard check --seconds 600",
       check_sharding},
      {"shard add",
       "Add a group that was started with --initial-slots none",
       "Asks the node for its peer port. The exit status is 0 once all shards that have a leader list the new one. It "
       "takes over the cluster's users and settings, and has no slots until the next rebalance.",
       {{"ADDRESS", {}, "HOST:PORT or HOST:PORT@PEER-PORT of any node of the new group.", kRequired}},
       "shard add 10.0.0.4:6379",
       add_shard},
      {"shard rebalance",
       "Move slots until each shard has its share",
       "First assigns the slots that no shard owns. Waits for the moves, and gives up if no slot moves within "
       "--timeout. The moves continue if the command ends "
       "early. Run it again to keep waiting.",
       {{"--weight", "LIST", "SHARD=WEIGHT, separated by commas. Weights default to 1, and are not remembered."}},
       "shard rebalance --weight 3=2",
       rebalance_shards},
      {"shard remove",
       "Move a shard's slots away and remove it",
       "If the shard has slots, all other shards end up with equal shares. The exit status is 0 once the shard "
       "has left the map. Run the command again to continue after an "
       "interruption.",
       {{"SHARD", {}, "The shard's number.", kRequired},
        {"--force", {}, "Give up a shard that is lost for good. Its keys are lost, and its slots become unassigned."}},
       "shard remove 3",
       remove_shard},
      {"shard restore",
       "Bring a lost shard back into the running cluster",
       "The shard gets its state in SOURCE, for the slots that it still owns. The other shards keep their keys. With "
       "--nodes, waits until the cluster is healthy, and needs space for the shard in TMPDIR. Run the command again to "
       "continue after an interruption. -h and -p name a node of another shard.",
       {{"SHARD", {}, "The lost shard's number.", kRequired},
        {"SOURCE", {}, "A backup, - for a backup on standard input, or directories with archives.", kOneOrMore},
        {"--nodes", "LIST",
         "HOST:PORT of each node that waits with an empty directory and 'bootstrap no', separated by commas. One node "
         "stands for its initial-cluster."},
        kVoters,
        kRestoredUser,
        kRestoredPassword,
        {"--dir", "DIR", "Instead of --nodes: the data directory to create for the shard's first node."},
        {"--node-id", "ID", "The id of that node. The default is 1.", kNumber},
        {"--to-index", "INDEX", "Restore an archive to the state after this entry of the shard's log."},
        kToTime,
        kArchivedCluster},
       "-h 10.0.0.1 shard restore 2 /mnt/backup/monday --nodes 10.0.0.4:6379",
       restore_shard},
      {"backup",
       "Back up a running cluster",
       "The backup has every write that was acknowledged before it began. FILE is replaced only by a complete and "
       "verified backup. With several shards, FILE gets all of them, and is a directory with a file for each if it is "
       "one already, or if it is new and its name has no extension.",
       {kOutput,
        {"--rate", "MB", "Megabytes per second. The default is 100, and 0 means no limit.", kNumber},
        kAllowStale,
        kSingleShard,
        {"--replace",
         {},
         "Replace the backup of another cluster, instead of keeping it beside FILE, even if this cluster is empty."}},
       "backup /mnt/backup/monday",
       take_backup},
      {"restore",
       "Restore a backup or an archive as a new cluster",
       "With --nodes, sends the data to nodes that were started with empty directories and 'bootstrap no', and waits "
       "until the cluster is healthy. That needs space for the data in TMPDIR. Run the command again to continue after "
       "an interruption. With --dir, creates the data directory of the new cluster's first node.",
       {{"SOURCE", {}, "A backup, - for a backup on standard input, or the archives of all shards.", kOneOrMore},
        {"--nodes", "LIST",
         "HOST:PORT of each node of a group, separated by commas. Repeat it for each shard, in their order. Alone, it "
         "may name one node of each initial-cluster."},
        kVoters,
        kRestoredUser,
        kRestoredPassword,
        {"--dir", "DIR", "The data directory to create."},
        {"--shard", "N", "Restore only this shard into DIR. Without it, each shard gets DIR/shard-N."},
        kArchivedCluster,
        kToIndex,
        kToTime,
        {"--node-id", "ID", "The id of the restored node. The default is 1."}},
       "restore /mnt/backup/monday --nodes 10.0.0.1:6379",
       restore_backup},
      {"verify",
       "Verify a backup, an archive or a stopped node's directory",
       "Reads all data and changes nothing. The exit status is 4 if something is corrupt or missing, or if the "
       "archives "
       "of several shards cannot restore the cluster's newest state.",
       {{"PATH", {}, "What to verify: - for standard input, and several paths for archives.", kOneOrMore},
        kArchivedCluster,
        {"--restore",
         {},
         "Also restore the backup or archive into TMPDIR, load it on loopback, count the keys, and clean up."}},
       "verify --restore /mnt/backup/monday",
       verify_backup},
      {"export",
       "Write the data as an RDB file for Redis or Valkey",
       "FILE is replaced only by a complete and verified file. Complete means that it has all shards, unless "
       "--single-shard is given, and every write that was acknowledged before, unless --allow-stale is given.",
       {kOutput,
        {"--for", "SERVER", "valkey or redis-7.0, for hash fields with TTLs. The default suits Redis 7.4."},
        kAllowStale,
        kSingleShard},
       "export dump.rdb",
       export_data},
      {"import",
       "Load keys from Redis's files, a backup or an archive into a running cluster",
       "Asks before it replaces keys. The exit status is 0 only if nothing was left out: no key was unreadable, "
       "refused or evicted. The dumps of a Redis Cluster are refused before anything is changed if one is missing, or "
       "if two differing ones are of the same master. Function libraries come only with a plain import of Redis's "
       "files.",
       {{"FILE",
         {},
         "An RDB file, an append-only file or its directory, optionally compressed with gzip, and one for each master "
         "of a Redis Cluster. Or a backup, or the archives of all shards.",
         kOneOrMore},
        {"--match", "PATTERN", "Only the keys that match, in all databases. It can be repeated."},
        kToIndex,
        kToTime,
        kArchivedCluster,
        {"--skip-existing", {}, "Keep the keys that the cluster has."},
        {"--dry-run", {}, "Only tell which keys are missing and which exist."},
        {"--partial", {}, "Import the files even if they are not those of a whole Redis Cluster."}},
       "import /mnt/backup --to-index 1842 --match 'order:*'",
       import_data},
      {"recover",
       "Rebuild a group from a survivor after quorum is lost for good",
       "Makes the survivor with the most recent log a new group, which the other nodes join with empty data "
       "directories. A shard is reattached. Writes that only the lost nodes had are lost. Without DIR, the survivors "
       "are running, and the command waits until the group is full and healthy. Run it again to keep waiting.",
       {{"DIR", {}, "The data directories of stopped survivors. The first must have the most recent log.", kZeroOrMore},
        {"--detached", {}, "With DIR: replace neither the former group nor a shard, as for a test."},
        {"--dry-run", {}, "Only compare the survivors."}},
       "-h 10.0.0.1 recover",
       recover_cluster},
      {"log",
       "Search the commands in an archive or a stopped node's directory",
       "Each line has the log index and the time, which restore accepts. Long arguments are shortened, and passwords "
       "are hidden. The exit status is 4 if entries are corrupt or missing. Notes say where the log begins, and if "
       "newer entries are not archived yet.",
       {{"PATH", {}, "The archive, the archives of all shards, or the data directory.", kRequired},
        kArchivedCluster,
        {"--from", "TIME", "Only from this time on: RFC 3339 with a zone, or milliseconds since 1970."},
        {"--to", "TIME", "Only up to this time."},
        {"--key", "PATTERN", "Only commands that name a matching key, or may remove any, as FLUSHALL does."},
        {"--command", "NAMES", "Only these commands, separated by commas."},
        {"--wait", {}, "First wait until the running nodes have archived their present entries."}},
       "log /mnt/archive --key 'order:*' --command del,unlink",
       search_log},
      {"migrate",
       "Move the data of a running Redis into an empty cluster",
       "Replicates the Redis, fences it so that it refuses writes, compares the data, and makes the cluster writable. "
       "If anything was left out or differs, or the data exceed maxmemory, the Redis stays writable. Run the command "
       "again to continue. ACL users are not copied, and a node of a Redis Cluster is refused.",
       {{"REDIS",
         {},
         "HOST:PORT or a URL that the nodes can reach too. REDRAFT_SOURCE_AUTH may hold the password.",
         kRequired},
        {"--no-cutover", {}, "Stop once the cluster follows the Redis, for a rehearsal."},
        {"--compare", "KEYS", "How many keys of each database to compare. The default is 1000; 0 means all.", kNumber}},
       "-h 10.0.0.1 migrate old-redis:6379",
       migrate},
      {"upgrade status",
       "Show the release and feature level of each node",
       "Says which nodes are old. The upgrade is complete if every node answers, all run the same release, that "
       "release is not older than this tool, and every shard has a leader and the release's feature level. The exit "
       "status is 0 also if it is not.",
       {},
       "upgrade status",
       show_upgrade},
      {"upgrade finalize",
       "Raise the cluster's feature level",
       "Lifts feature-level-max on all nodes of all shards, once all answer and run the same release. The exit status "
       "is 0 once every shard has the new level. After that, a downgrade is no longer possible in place.",
       {},
       "upgrade finalize",
       finalize_upgrade},
      {"config check",
       "Validate a configuration file without starting a node or proxy",
       "Also reads the files that it names: included files, the ACL file and certificates. Valid means that a node "
       "accepts the directives, or a proxy if the file has `nodes`. Addresses and directories that this machine lacks "
       "are warnings. Root checks a file of the user redraft with that user's permissions. The data directory and "
       "ports that are in use are not checked.",
       {{"FILE", {}, "The configuration file.", kRequired}},
       "config check /etc/redraft/redraft.conf",
       check_configuration},
      {"config secret",
       "Print the password or secret in a file",
       "Reads the file as requirepass-file does: without a byte-order mark, and without white space around the text.",
       {{"FILE", {}, "A file with one line.", kRequired}},
       "config secret redraft-setup/password",
       print_secret},
      {"cert create",
       "Create a CA and certificates for nodes and clients",
       "Writes NAME.crt and NAME.key, signed by ca.key in the same directory. Creates that CA if it does not exist. "
       "No certificate is valid for longer than its CA. Only that of a node can be a server's. A node's NAME has a "
       "host name or an address, or begins with node, redraft or server, and never with proxy, admin or client.",
       {{"NAME", {}, "A name, followed by further host names and IP addresses with commas between them.", kOneOrMore},
        {"--dir", "DIR", "Where the files go. The default is the current directory."},
        {"--days", "DAYS", "How long the certificates are valid. The default is 365.", kNumber},
        {"--server", {}, "Make all of them certificates of nodes, whatever their names are."}},
       "cert create --dir tls node-1,10.0.0.1 node-2,10.0.0.2 client",
       create_certificates},
      {"report",
       "Collect facts for a bug report",
       "Writes the status, INFO, settings, latencies and slow commands of every node to a text file. The file has no "
       "keys, values or passwords, but it has addresses and paths. The exit status is 0 once it is written; warnings "
       "name the parts that could not be queried.",
       {{"FILE", {}, "The file to write, or - for standard output. The default is redraft-report.txt."}},
       "report",
       write_report},
      {"generate",
       "Print a man page or the completion for bash",
       "The build installs these files.",
       {{"WHAT", {}, "redraft-admin.1, redraft-server.1 or bash-completion.", kRequired}},
       "generate bash-completion",
       print_generated},
  };
  return commands;
}

}  // namespace redraft::admin
