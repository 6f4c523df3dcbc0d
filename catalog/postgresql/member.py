"""Runs Patroni for one member, and does what Patroni does not: passwords, major upgrades, repairs and reports."""
import json
import os
import signal
import subprocess
import sys
import threading
import time

import database
import passwords
import repair
import troubles
import upgrade
import volume
from cluster import REPORT_ANNOTATION, Cluster, report_of
from database import Database
from processes import SCRATCH, Patroni, copy_certificate, log
from volume import DATA

NAME = os.environ['PATRONI_NAME']
# While this file exists, the data is that of a new database to which no client has written.
CREATING = volume.VOLUME / 'creating'


class Member:
    def __init__(self) -> None:
        self._cluster = Cluster()
        self._stopping = threading.Event()
        self._patroni = None
        self._passwords = {}
        self._annotations = {}
        self._analysis = None
        self._since = {}
        self._hurry_until = time.monotonic() + 30

    def run(self) -> None:
        signal.signal(signal.SIGTERM, self._on_terminate)
        last_error = ''
        while not self._stopping.is_set():
            try:
                self._supervise() if self._patroni else self._start()
                last_error = ''
            except Exception as error:
                if str(error) != last_error:
                    log(f'{type(error).__name__}: {error}')
                last_error = str(error)
                if not self._patroni:
                    self._set_unready(f'the member cannot start: {error}')
            self._stopping.wait(0.5 if time.monotonic() < self._hurry_until else 2)
        if self._patroni:
            self._patroni.process.terminate()
            self._patroni.process.wait()

    def _on_terminate(self, *_arguments) -> None:
        # The main thread may hold the event's lock, so another thread sets it.
        threading.Thread(target=self._stopping.set).start()

    def _set_unready(self, reason: str) -> None:
        if volume.write(SCRATCH / 'unready', reason) and reason:
            log(reason)

    def _has_lasted(self, topic: str, value, seconds: float) -> bool:
        """Returns whether each call for the topic has had the same true value for that long."""
        if topic not in self._since or self._since[topic][0] != value:
            self._since[topic] = (value, time.monotonic())
        return bool(value) and time.monotonic() - self._since[topic][1] >= seconds

    def _halt(self, reason: str) -> None:
        self._set_unready(reason)
        self._patroni.halt()
        self._patroni = None
        self._since.clear()
        self._hurry_until = time.monotonic() + 30

    def _connect_to_leader(self) -> Database:
        """Does not use the Service, which leads to the primary only once that is ready."""
        leader = self._cluster.leader
        address = leader != NAME and self._cluster.pods().get(leader, {}).get('status', {}).get('podIP')
        if not address:
            raise database.Error('no other member holds the leader lock')
        return Database(address, self._passwords['superuser'])

    def _version_of_primary(self) -> int:
        try:
            with self._connect_to_leader() as leader:
                return leader.version if leader.is_primary else 0
        except database.Error:
            return 0

    def _start(self) -> None:
        cluster = self._cluster
        cluster.refresh()
        self._passwords = cluster.passwords()
        upgrade.settle(cluster, NAME)
        if CREATING.exists() and not cluster.patroni('config').get('initialize'):
            volume.discard(DATA)
            cluster.write_patroni('config', {'initialize': None})
        version = volume.version_of(DATA)
        # Only the first member may create an empty database, and not if the data is to come from an archive.
        is_first = NAME.endswith('-0') and not cluster.parameters.get('restoreFrom')
        is_new = not (DATA / 'PG_VERSION').exists() and not volume.old_versions()
        if is_first and is_new and 'initialize' not in cluster.patroni('config'):
            volume.write(CREATING, '')
            version = upgrade.wanted_version(cluster)
        elif version:
            DATA.chmod(0o700)
        else:
            version = self._version_of_primary()
            if version < max(1, cluster.last_upgrade['version']):
                return self._set_unready('this member has no current data, and waits for a primary to copy it from')
            volume.discard(DATA)
        if not volume.binaries(version).exists():
            return self._set_unready(f'the image has no {volume.binaries(version)}')
        self._set_unready(f'PostgreSQL {version} is starting, or copies its data from the primary')
        volume.write(SCRATCH / 'trouble', '')
        self._patroni = Patroni(version, self._passwords, cluster)
        self._hurry_until = time.monotonic() + 30

    def _supervise(self) -> None:
        cluster, patroni = self._cluster, self._patroni
        has_exited = patroni.process.poll() is not None
        if copy_certificate():
            subprocess.run(['pg_ctl', 'reload', '--silent'])
        cluster.refresh(may_be_stale=not has_exited)
        if patroni.version < cluster.last_upgrade['version']:
            return self._halt('the primary has been upgraded')
        if has_exited:
            self._halt('Patroni has exited')
            sys.exit(1)
        if CREATING.exists() and cluster.patroni('config').get('initialize'):
            CREATING.unlink()
            volume.flush(volume.VOLUME)
        self._passwords = cluster.passwords()
        self._report(patroni.configure(self._passwords, cluster))
        try:
            local = Database()
        except database.Error:
            return self._supervise_stalled_replica()
        with local:
            if local.is_primary:
                self._supervise_primary(local)
            else:
                self._set_unready('')
                if not local.is_streaming():
                    return self._supervise_stalled_replica()
                self._since.pop('segment', None)
            if self._patroni:
                self._maintain(local)

    def _report(self, has_passwords: bool) -> None:
        request = upgrade.pending_request(self._cluster, self._patroni.version)
        report = {'passwords': has_passwords and passwords.fingerprint(self._passwords)}
        if request:
            self._hurry_until = time.monotonic() + 5
            # Measuring the data takes time, so a member that has enough space does that once for each request.
            last = json.loads(self._annotations.get(REPORT_ANNOTATION, '{}'))
            is_prepared = last.get('request') == request and not last['problem']
            problem = '' if is_prepared else upgrade.problem_of_member(NAME, upgrade.wanted_version(self._cluster))
            report.update(request=request, problem=problem)
        # A rolling update replaces the task with the highest cost last, and so causes one switchover.
        annotations = {'controller.kubernetes.io/pod-deletion-cost': '1' if self._cluster.leader == NAME else '0',
                       REPORT_ANNOTATION: json.dumps(report)}
        if annotations != self._annotations:
            self._cluster.annotate(NAME, annotations)
            self._annotations = annotations

    def _supervise_stalled_replica(self) -> None:
        segment = repair.needed_segment()
        is_stuck = self._has_lasted('segment', segment, 15)
        if not segment:
            return
        try:
            with self._connect_to_leader() as leader:
                is_hopeless = is_stuck and leader.is_primary and repair.is_removed(leader, segment)
        except database.Error as error:
            is_refused = 'password authentication failed' in str(error)
            is_old = is_refused and not report_of(self._cluster.pods()[self._cluster.leader])
            volume.write(SCRATCH / 'trouble', f'DEGRADED {troubles.OLD_PASSWORDS}\n' if is_old else '')
            return
        volume.write(SCRATCH / 'trouble', '')
        # Only the primary and its synchronous replica may have commits that no other member has.
        if is_hopeless and NAME not in self._cluster.patroni('sync').get('sync_standby', '').split(','):
            self._halt('the primary has removed log that this replica needs, so the replica copies the data again')
            volume.discard(DATA)

    def _supervise_primary(self, local: Database) -> None:
        cluster = self._cluster
        if cluster.leader != NAME:
            return
        if not passwords.are_applied(local, self._passwords):
            passwords.apply(local, self._passwords)
            log('the roles have the passwords of the Secrets')
        self._set_unready('')
        configuration = cluster.dynamic_configuration
        if configuration.get('single_member') and cluster.patroni('sync').get('sync_standby'):
            del configuration['single_member']
            cluster.write_patroni('config', {'config': json.dumps({**configuration, 'synchronous_mode_strict': True})})
            log('commits need a replica from now on')
        if cluster.last_upgrade['version'] == local.version and cluster.state.get('finished') != str(local.version):
            self._finish_upgrade(local)
        elif upgrade.pending_request(cluster, local.version):
            return self._upgrade(local)
        cluster.write_state(version=str(local.version))

    def _upgrade(self, local: Database) -> None:
        cluster = self._cluster
        request = cluster.state['request']
        pods = cluster.pods()
        reports = [report_of(pod) for pod in pods.values()]
        problem = next((one['problem'] for one in reports if one.get('request') == request and one['problem']), '')
        unprepared = upgrade.unprepared_member(cluster, local, pods)
        attempt = upgrade.Attempt(cluster, NAME, self._patroni, self._stopping)
        try:
            # The same release may be growing the volumes or restarting the members.
            if self._has_lasted('problem', problem and request, 10):
                raise upgrade.Refused(problem)
            if self._has_lasted('unprepared', unprepared and request, 120):
                raise upgrade.Refused(f'it needs all members, but {unprepared} is not ready')
            if not problem and not unprepared:
                attempt.carry_out(local)
        except upgrade.Refused as refusal:
            cluster.write_state(refused=request, problem=str(refusal), version=str(local.version))
            raise
        finally:
            if attempt.has_halted:
                self._halt('the member restarts after pg_upgrade')

    def _finish_upgrade(self, local: Database) -> None:
        """pg_upgrade does not carry over the statistics of the query planner."""
        if self._analysis is None or self._analysis.poll():
            self._analysis = subprocess.Popen(
                ['vacuumdb', '--all', '--analyze-in-stages', '--host=/scratch', '--username=postgres'],
                env={**os.environ, 'PGOPTIONS': '-c statement_timeout=0 -c default_transaction_read_only=off'})
        if self._analysis.poll() == 0 and set(self._cluster.members) <= {NAME, *local.streaming_replicas()}:
            self._cluster.write_state(finished=str(local.version), oldVersion=str(max([0, *volume.old_versions()])))
            self._analysis = None

    def _maintain(self, local: Database) -> None:
        cluster = self._cluster
        repair.replace_lost_slots(local, cluster.members)
        if cluster.state.get('finished') == str(local.version):
            for version in volume.old_versions():
                if version <= int(cluster.parameters.get('deleteOldVersion', 0)):
                    volume.discard(volume.old_directory(version))
                    log(f'deleted the data of version {version}')
        of_primary = troubles.of_primary(local, cluster, self._passwords) if local.is_primary else []
        found = [*troubles.of_member(local, NAME), *of_primary]
        # Each switchover leaves the new primary without a replica for a moment.
        is_lasting = self._has_lasted('trouble', bool(found), 10)
        volume.write(SCRATCH / 'trouble', f'DEGRADED {found[0]}\n' if is_lasting else '')


Member().run()
