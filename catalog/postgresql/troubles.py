"""Finds the conditions under which a member serves, but is in trouble. The readiness probe prints the first one."""
import shutil

import passwords
import upgrade
import volume
from cluster import APPLICATION, Cluster, sync_command
from database import Database

# A primary without member.py takes new passwords only when it restarts, and it restarts only once the replicas are
# ready. A replica that such a primary refuses therefore counts as ready.
OLD_PASSWORDS = 'PrimaryHasOldPasswords: the primary refuses the new passwords until it has restarted'


def of_member(database: Database, name: str):
    total, _, free = shutil.disk_usage(volume.VOLUME)
    grow = f'raise its size with {sync_command("size=...")}'
    if free < 32 * volume.MIB:
        yield f'VolumeFull: claim postgresql-{name} is full, so writes can fail; {grow}'
    if free < total / 5 and volume.old_versions():
        old = volume.old_versions()[-1]
        yield (f'OldDataUsesSpace: claim postgresql-{name} is over 80% full, and still holds the data of version '
               f'{old}; delete that with {sync_command(f"deleteOldVersion={old}")}')
    if database.value('select sum(checksum_failures) > 0 from pg_stat_database'):
        yield ("ChecksumFailures: the member has read damaged pages; check its node's disk, and replace the member "
               f"with 'patronictl reinit {APPLICATION}-patroni {name}' once it is a replica")
    if database.value('''select count(*) >= 0.9 * (current_setting('max_connections')::int
            - current_setting('superuser_reserved_connections')::int)
            from pg_stat_activity where backend_type = 'client backend' '''):
        yield ("ConnectionsNearlyUsedUp: clients use over 90% of max_connections; shrink their pools, or raise the "
               "limit with 'patronictl edit-config --pg max_connections=...' and restart the members")


def of_primary(database: Database, cluster: Cluster, secret: dict):
    changed = passwords.changed_role(database, secret)
    if changed:
        yield (f'PasswordChanged: the role {changed} no longer has the password of its Secret; set new passwords with '
               f'{sync_command("passwordVersion=...")}')
    # The archiver can confirm commits too, but no failover can use it.
    synchronous = database.column("select application_name from pg_stat_replication where sync_state <> 'async'")
    if database.value('show synchronous_standby_names') and not set(synchronous) & set(cluster.members):
        yield ('NoSynchronousReplica: no replica confirms commits, so they wait unless the archiver does, and no '
               'failover is possible; bring another member back')
    # PostgreSQL stops assigning transaction IDs at an age of about 2.1 billion.
    oldest = database.value('''select datname from pg_database
        where greatest(age(datfrozenxid), mxid_age(datminmxid)) > 1.5e9 order by datname''')
    if oldest:
        yield (f'TransactionIdWraparound: database {oldest} will soon refuse writes; end old transactions, drop unused '
               'replication slots, and run VACUUM (FREEZE) in it')
    reordered = database.value('''select datname from pg_database
        where datallowconn and datcollversion <> pg_database_collation_actual_version(oid) order by datname''')
    if reordered:
        yield (f'CollationChanged: the image may sort text differently from the indexes of database {reordered}; run '
               f'REINDEX DATABASE and ALTER DATABASE {reordered} REFRESH COLLATION VERSION in it')
    if cluster.dynamic_configuration.get('pause'):
        yield "FailoverPaused: Patroni is paused, so no failover happens; run 'patronictl resume'"
    if upgrade.refusal(cluster, database.version):
        yield f'UpgradeRefused: {upgrade.refusal(cluster, database.version)}'
