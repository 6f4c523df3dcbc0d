"""Upgrades the data to another major version (design 0139).

The primary stops its Patroni, renews the leader lock itself, and lets pg_upgrade write a copy of the data. One
conditional write to the lock commits the upgrade. Before that write, any failure is an ordinary restart or failover of
the old version. That write also makes the lock last until the primary renews it, so no member can promote old data.
"""
import fcntl
import json
import re
import shutil
import subprocess
import tempfile
import threading
import time

import volume
from cluster import APPLICATION, UPGRADE_ANNOTATION, ApiError, Cluster, report_of, sync_command
from database import Database
from processes import Patroni, kill_group, log, stop_postgres
from volume import DATA, MIB, UPGRADE, VOLUME

# The last upgrade that this member has seen, for the case that the cluster is restored from an earlier backup.
RECORD = VOLUME / 'upgraded.json'
MAX_ATTEMPTS = 5
FICLONE = 0x40049409


class Refused(Exception):
    """The upgrade cannot work, and is not tried again until the next request."""


class Interrupted(Exception):
    pass


def wanted_version(cluster: Cluster) -> int:
    return int(cluster.parameters.get('version', 0))


def _request(cluster: Cluster, version: int) -> str:
    """The job NAME-update writes `VERSION ID` into the state. A rollback withdraws that by lowering the parameter."""
    request, wanted = cluster.state.get('request', ''), wanted_version(cluster)
    return request if wanted > version and request.startswith(f'{wanted} ') else ''


def pending_request(cluster: Cluster, version: int) -> str:
    request = _request(cluster, version)
    return '' if cluster.state.get('refused') == request else request


def refusal(cluster: Cluster, version: int) -> str:
    if not _request(cluster, version) or pending_request(cluster, version):
        return ''
    return (f'version {version} still serves, because the upgrade to {wanted_version(cluster)} cannot work: '
            f'{cluster.state["problem"]}. Try again with {sync_command()}, or stay with --set version={version}')


def problem_of_member(name: str, wanted: int) -> str:
    if not (volume.binaries(wanted) / 'pg_upgrade').exists():
        return f'the image has no {volume.binaries(wanted)}/pg_upgrade'
    needed = (volume.size_of(DATA) - volume.size_of(DATA / 'pg_wal')) * 1.1 + 128 * MIB
    if shutil.disk_usage(VOLUME).free < needed:
        return (f'claim postgresql-{name} needs {int(needed // MIB)} MiB of free space for a second copy of the data; '
                'raise the parameter size')
    return ''


def unprepared_member(cluster: Cluster, primary: Database, pods: dict) -> str:
    """Returns a member that does not stream, has not seen the request, or is part of a rolling update."""
    serving = [cluster.leader, *primary.streaming_replicas()]
    templates = set()
    for name in cluster.members:
        if name not in pods or name not in serving or report_of(pods[name]).get('request') != cluster.state['request']:
            return name
        metadata = pods[name]['metadata']
        templates.add(metadata['labels'].get('gantry.dev/template-hash'))
        if 'deletionTimestamp' in metadata or len(templates) > 1:
            return name
    return ''


def _can_clone() -> bool:
    with open(UPGRADE / 'PG_VERSION') as source, tempfile.TemporaryFile(dir=UPGRADE) as target:
        try:
            fcntl.ioctl(target, FICLONE, source.fileno())
        except OSError:
            return False
    return True


def _explain(output: str) -> str:
    """Returns the failed step of pg_upgrade, and the details that it has left in files."""
    files = UPGRADE / 'pg_upgrade_output.d'
    lines = re.split(r'^.*\sok *$', output, flags=re.M)[-1].splitlines()
    summary = [line for line in lines if not re.search('pg_upgrade_output|^Failure, exiting|^[-=]+$', line)]
    lists = [path.read_text(errors='replace') for path in sorted(files.glob('*/*.txt'))]
    errors = [line for path in sorted(files.glob('*/log/*.log'))
              for line in re.findall('(?:error:|FATAL:|from TOC entry).*', path.read_text(errors='replace'))]
    # A report can be cut short, and an error says more than the step at which it occurred.
    parts = [' '.join(' '.join(part).split()) for part in ((summary, lists) if lists else (errors, summary)) if part]
    return ' '.join(part[:450] for part in parts).rstrip('. ')


class Attempt:
    """One try of the primary. `settle` afterwards completes or discards its result."""

    def __init__(self, cluster: Cluster, name: str, patroni: Patroni, stopping: threading.Event) -> None:
        self._cluster, self._name, self._patroni, self._stopping = cluster, name, patroni, stopping
        self._old, self._new = patroni.version, wanted_version(cluster)
        self._request = pending_request(cluster, self._old)
        self.has_halted = False

    def _run(self, program: str, *arguments) -> str:
        # pg_upgrade leaves a script in its working directory that would delete the new data.
        with tempfile.TemporaryDirectory() as directory, tempfile.TemporaryFile('w+', errors='replace') as output:
            process = subprocess.Popen([volume.binaries(self._new) / program, *arguments], cwd=directory,
                                       stdout=output, stderr=subprocess.STDOUT, start_new_session=True)
            try:
                self._wait_for(process)
            finally:
                kill_group(process)
            output.seek(0)
            text = output.read()
        if process.returncode < 0:
            raise Interrupted(f'{program} was killed')
        if process.returncode > 0:
            log(text)
            raise Refused(f'{program} failed: {_explain(text)}')
        return text

    def _wait_for(self, process: subprocess.Popen) -> None:
        renewed = time.monotonic()
        while process.poll() is None:
            if self._stopping.wait(0.05):
                raise Interrupted('the member is stopping')
            if self.has_halted and time.monotonic() > renewed + 2:
                renewed = time.monotonic()
                try:
                    self._cluster.renew_lock(self._name)
                except ApiError as error:
                    log(str(error))

    def _check(self, database: Database) -> list:
        """Prepares and checks the new directory while the old version serves. Returns the arguments of pg_upgrade."""
        if self._cluster.dynamic_configuration.get('pause'):
            raise Refused("Patroni is paused; run 'patronictl resume'")
        # After a failure, the old version would start with a setting that it has never run with.
        pending = database.value('select name from pg_settings where pending_restart')
        if pending:
            raise Refused(f"a change of {pending} waits for a restart; run 'patronictl restart {APPLICATION}-patroni'")
        lost = database.value('''select 'logical replication slot ' || slot_name from pg_replication_slots
              where slot_type = 'logical'
            union select 'subscription ' || subname from pg_subscription
            union select 'tablespace ' || spcname from pg_tablespace where spcname !~ '^pg_' ''')
        if lost:
            raise Refused(f'it would not carry over the {lost}; drop that first')
        volume.discard(UPGRADE)
        # These are the options of bootstrap.initdb in settings.yaml.
        self._run('initdb', '--pgdata', UPGRADE, '--username=postgres', '--no-sync', '--data-checksums',
                  '--encoding=UTF8', '--locale=C', '--locale-provider=icu', '--icu-locale=und')
        # The check starts the new version, so it fails if that lacks a library or a setting.
        shutil.copy(DATA / 'postgresql.auto.conf', UPGRADE)
        options = [f'-c {name}=' + "'" + database.value(f'show {name}').replace("'", "'\\''").replace('"', '') + "'"
                   for name in ('shared_preload_libraries', 'max_locks_per_transaction', 'max_connections')]
        arguments = ['--old-bindir', volume.binaries(self._old), '--new-bindir', volume.binaries(self._new),
                     '--old-datadir', DATA, '--new-datadir', UPGRADE, '--username=postgres',
                     '--new-options', ' '.join([*options, '-c shared_buffers=32MB']),
                     *(['--clone'] if _can_clone() else [])]
        self._run('pg_upgrade', '--check', '--old-port=5432', *arguments)
        return arguments

    def _require_request(self) -> None:
        self._cluster.refresh()
        if pending_request(self._cluster, self._old) == '' or wanted_version(self._cluster) != self._new:
            raise Interrupted('the request was withdrawn')

    def carry_out(self, database: Database) -> None:
        attempts = int(self._cluster.state.get('attempts', 0)) + 1
        if attempts > MAX_ATTEMPTS:
            raise Refused(f'it was interrupted {MAX_ATTEMPTS} times; see the log and the memory limit of {self._name}')
        # From now on, gantry refuses a lower version.
        self._cluster.write_state(attempts=str(attempts), version=str(self._new))
        log(f'checking the upgrade to version {self._new}')
        try:
            arguments = self._check(database)
            # This shortens the checkpoint of the shutdown.
            database.column('set statement_timeout = 0; checkpoint')
            self._require_request()
            if self._cluster.leader != self._name:
                raise Interrupted('another member has become the primary')
            log('stopping the old version')
            self.has_halted = True
            self._run_halted(arguments)
        finally:
            stop_postgres(UPGRADE, self._new)
            if self.has_halted:
                stop_postgres(DATA, self._old)
            else:
                volume.discard(UPGRADE)

    def _run_halted(self, arguments: list) -> None:
        self._patroni.halt()
        self._cluster.renew_lock(self._name)
        self._run('pg_upgrade', *arguments)
        system_id = re.search(r'system identifier: *(\d+)', self._run('pg_controldata', UPGRADE))[1]
        self._require_request()
        record = json.dumps({'version': self._new, 'member': self._name, 'systemId': system_id})
        self._cluster.renew_lock(self._name, {UPGRADE_ANNOTATION: record, 'ttl': str(2 ** 31 - 1)})
        log(f'the upgrade to version {self._new} is committed')


def settle(cluster: Cluster, name: str) -> None:
    """Makes the volume and Patroni's keys match the last committed upgrade. Runs before each start of Patroni."""
    if UPGRADE.exists() and cluster.leader == name:
        # A commit whose response was lost can no longer arrive after this write.
        cluster.renew_lock(name)
    if RECORD.exists() and json.loads(RECORD.read_text())['version'] > cluster.last_upgrade['version']:
        cluster.write_patroni('leader', {UPGRADE_ANNOTATION: RECORD.read_text()})
    last = cluster.last_upgrade
    if last['version']:
        volume.write(RECORD, json.dumps(last))
    present = volume.version_of(DATA)
    if present < last['version']:
        if present:
            log(f'keeping the data of version {present} in {volume.old_directory(present)}')
            volume.rename(DATA, volume.old_directory(present))
        if last['member'] == name and volume.version_of(UPGRADE) == last['version']:
            volume.rename(UPGRADE, DATA)
    volume.discard(UPGRADE)
    is_upgraded = volume.version_of(DATA) == last['version'] > 0
    if is_upgraded and cluster.patroni('config').get('initialize') != last['systemId']:
        # Patroni refuses to run data with another system identifier.
        cluster.write_patroni('config', {'initialize': last['systemId'], 'history': None})
