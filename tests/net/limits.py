"""For each row of deploy/doc/limits.md, in their order: the program's constant, and the test that reaches it.

A bare name is a case of ../operator/limit_cases.py. Otherwise the test's file is below tests/.
"""
PROVISION, FEDERATION = "unit/peer/daemon/provision/test_turns.c", "unit/peer/daemon/federation/test_limits.c"
HELD, VIEWERS = "unit/overlay/datapath/test_held.c", "net/check_viewers.py"
SWITCH, KEYS = "unit/overlay/switch/test_switch.c", "unit/peer/common/keys/test_keys.c"
MOVES = "unit/policy/envmove/test_decide.c"

LIMITS = [
    # a guest
    ("HV_VIFS_MAX", "limit_of_a_guests_interfaces"),
    ("HV_DISKS_MAX", "limit_of_a_guests_disks"),
    ("HV_MOVABLE_MAX", "limit_of_a_guests_disks"),
    ("GUEST_DISKS", "limit_of_a_nodes_disks"),
    ("HV_FILE_MAX", "limit_of_a_guests_file"),
    ("SEED_KEYS", "limit_of_a_cloud_guests_seed"),
    ("SEED_USER_DATA", "limit_of_a_cloud_guests_seed"),
    ("SEED_DNS", "limit_of_a_cloud_guests_seed"),
    ("ENV_WITNESSES_MAX", "limit_of_witnesses"),
    ("CONSOLE_KEPT >> 10", "test_recording_gives_way_to_xl", "unit/xen/test_consoles.c"),
    ("SCREEN_VIEWERS_MOST", "viewers_of_a_screen", VIEWERS),

    # a migration
    ("ROUNDS_MAX", "play", "unit/policy/handover/test_rounds.c"),
    ("HELD_BYTES >> 20", "memory_is_bounded_for_each_and_for_all", HELD),
    ("HELD_AGE", "old_frames_are_dropped", HELD),

    # a disk, an image
    ("DISK_SECTORS_MAX >> 31", "limit_of_a_disks_size"),
    ("SNAPS_A_DISK", "limit_of_snapshots"),
    ("IMAGE_CHUNKS_MAX >> 10", "limit_of_an_images_size"),

    # a host
    ("HV_GUESTS_MAX", "limit_of_guests"),
    ("HELD_HOST_BYTES >> 20", "memory_is_bounded_for_each_and_for_all", HELD),
    ("SWITCH_LOCAL_MACS", "limit_of_interfaces_in_an_environment"),
    ("KEEPER_MADE", "limit_of_guests"),
    ("PROVISION_HERE", "limit_of_guests_that_are_being_made"),
    ("DISKS_MAX", "limit_of_disks"),
    ("SNAPS_MAX", "limit_of_a_hosts_snapshots"),
    ("SNAP_PARTS", "limit_of_a_hosts_snapshots"),
    ("DISK_STANDBYS_MAX", "standbys_leave_migrations_their_places", "unit/xen/disks/test_standby.c"),
    ("DISK_MAKINGS", "limit_of_disks_that_are_being_created"),
    ("(BULK_STREAMS_MAX - STREAMS_ELSE) // 2", "limit_of_disks_that_are_being_copied"),
    ("DISK_SETS_MAX", "limit_of_backups"),
    ("HANDOVERS_MAX", "table_is_bounded", "unit/policy/handover/test_handover.c"),
    ("SURVIVE_REPLICAS", "test_a_full_standby_names_its_limit", "unit/policy/survive/test_taker.c"),
    ("SURVIVE_REGISTERS", "test_a_full_table_forgets_only_what_has_ended", "unit/policy/survive/test_witness.c"),
    ("PACE_SAMPLES", "test_stored", "unit/policy/handover/test_pace.c"),
    ("IMAGE_FILES_MAX", "limit_of_images"),
    ("TUNNELS_MOST", "consoles_of_a_host", VIEWERS),
    ("OWNER_CONSOLES", "consoles_of_owners", VIEWERS),
    ("OWNER_CONSOLES_EACH", "consoles_of_owners", VIEWERS),
    ("INVITES_MAX", "limit_of_invitations"),
    ("PROVISION_JOBS", "test_hundreds_are_queued_and_one_more_is_refused", PROVISION),
    ("PROVISION_QUEUED", "test_hundreds_are_queued_and_one_more_is_refused", PROVISION),
    ("PROVISION_WAITING", "test_hundreds_wait_and_few_work", PROVISION),
    ("HOOKS_MOST", "test_hooks", "unit/peer/common/doctor/test_read.c"),
    ("STORE_HISTORY_MAX", "test_history_bound", "unit/peer/base/test_store.c"),
    ("TALLY_MOVES", "only_moves_that_have_ended_give_way", "unit/peer/daemon/gains/test_tally.c"),
    ("RPC_CLIENTS_MAX", "limit_of_connections"),
    ("CALLS_WAITING_MAX", "a_full_queue_refuses_at_once", "unit/peer/common/link/test_client.c"),

    # a setting, a token
    ("CONFIG_LIST", "test_bounds", "unit/peer/common/config/test_config.c"),
    ("INVITE_USES_MAX", "limit_of_a_tokens_uses"),

    # an environment
    ("PROVISION_GUESTS", "limit_of_nodes"),
    ("SWITCH_MACS", "bounds_are_kept", SWITCH),
    ("SWITCH_PEERS", "bounds_are_kept", SWITCH),
    ("ENVMOVE_GUESTS", "limit_of_a_move"),
    ("ENV_RULES", "limit_of_rules"),
    ("CHOICE_GUESTS", "limit_of_chosen_guests"),
    ("POLICY_RULE_GUESTS", "limit_of_a_rules_guests"),
    ("ENV_ALLOWED", "limit_of_allowed_domains"),
    ("ENV_RECEIVERS", "limit_of_receivers"),

    # a receiver of replicas
    ("REPLICATIONS_MAX", "limit_of_replicated_environments"),
    ("REPLICAS_MAX", "limit_of_replicated_guests"),
    ("POINTS_MAX", "limit_of_restore_points"),
    ("RETENTION_MOST", "limit_of_restore_points"),
    ("POINT_ROUNDS_MAX", "limit_of_replicated_guests"),

    # a domain
    ("GOSSIP_MEMBERS_MAX", "every_host_may_have_its_records", "unit/gossip/test_large.c"),
    ("SLEEP_HOSTS", "the_notes_of_further_hosts_are_refused", "unit/policy/sleep/test_sleep.c"),
    ("TURN_IDLE_HOSTS", "test_hosts_beyond_the_limit_are_counted", "unit/policy/turns/test_order.c"),
    ("VIEWS_MOST", "sees_the_last", "net/check_crowd.py"),
    ("ENV_MAX", "limit_of_environments"),
    ("REVOKED_MAX", "test_blocklist_full", KEYS),
    ("DELEGATIONS_MAX", "test_delegations", KEYS),
    ("FEDERATION_DOMAINS", "limit_of_trusted_domains"),
    ("ENVMOVE_LEADS", "limit_of_moves"),
    ("ENVMOVE_ROOMS", "test_few_environments_move_here_at_a_time", MOVES),

    # one other domain
    ("FEDERATION_HOSTS_EACH", "test_hosts", FEDERATION),
    ("FEDERATION_ENVS_EACH", "limit_of_a_partners_environments"),
    ("ENVMOVE_ROOMS_EACH", "test_few_environments_move_here_at_a_time", MOVES),
    ("FEDERATION_GONE_EACH", "test_revocations", FEDERATION),
    ("FEDERATION_REPRESENT_EACH", "test_representatives", FEDERATION),
    ("FEDERATION_AUTHORITIES", "test_authorities", FEDERATION),

    # all other domains
    ("FEDERATION_HOSTS", "test_hosts", FEDERATION),
    ("FEDERATION_ENVS", "test_environments", FEDERATION),
    ("FEDERATION_GONE", "test_revocations", FEDERATION),
]
