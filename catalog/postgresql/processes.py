"""Starts, configures and stops Patroni, and through it PostgreSQL."""
import json
import os
import signal
import socket
import subprocess
from pathlib import Path

import volume
from cluster import Cluster
from volume import DATA

SCRATCH = Path('/scratch')
CONFIGURATION = SCRATCH / 'patroni'


def log(text: str) -> None:
    print(f'member: {text}', flush=True)


def link(path: Path, target: Path) -> None:
    path.unlink(missing_ok=True)
    path.symlink_to(target)


def kill_group(process: subprocess.Popen) -> None:
    try:
        os.killpg(process.pid, signal.SIGKILL)
    except ProcessLookupError:
        pass
    process.wait()


def stop_postgres(directory: Path, version: int) -> None:
    """Returns only when no server runs in the directory."""
    command = [volume.binaries(version) / 'pg_ctl', '--silent', '--pgdata', directory]
    while subprocess.run([*command, 'status'], capture_output=True).returncode == 0:
        subprocess.run([*command, 'stop', '--mode=fast'])


def copy_certificate() -> bool:
    """PostgreSQL accepts only a key that others cannot read. Returns whether the certificate was renewed."""
    return volume.write(SCRATCH / 'tls.pem', Path('/tls/tls.pem').read_text())


class Patroni:
    def __init__(self, version: int, passwords: dict, cluster: Cluster) -> None:
        self.version = version
        self._old_sizes = {}
        self._needs_reload = False
        CONFIGURATION.mkdir(exist_ok=True)
        link(CONFIGURATION / '1-settings.yaml', Path('/settings/patroni.yaml'))
        link(SCRATCH / 'bin', volume.binaries(version))
        copy_certificate()
        self._write_configuration(passwords, cluster)
        self.process = subprocess.Popen(['patroni', CONFIGURATION], start_new_session=True)

    def _write_configuration(self, passwords: dict, cluster: Cluster) -> bool:
        # Patroni's local configuration would override what the user has set.
        chosen = cluster.dynamic_configuration.get('postgresql', {}).get('parameters') or {}
        defaults = json.loads(Path('/settings/defaults.json').read_text())
        configuration = {
            'restapi': {'authentication': {'username': 'patroni', 'password': passwords['patroni']}},
            'postgresql': {
                'bin_dir': str(volume.binaries(self.version)),
                'parameters': {name: value for name, value in defaults.items() if name not in chosen},
                'authentication': {user: {'password': passwords[user]} for user in ('superuser', 'replication')},
            },
        }
        if len(cluster.members) == 1:
            # Synchronous mode stays on, so that a replica that joins later is promoted only once it has every commit.
            configuration['bootstrap'] = {'dcs': {'synchronous_mode_strict': False, 'single_member': True}}
        self._old_sizes = {version: self._old_sizes.get(version) or volume.size_of(volume.old_directory(version))
                           for version in volume.old_versions()}
        if self._old_sizes:
            shown = [f'version {version}, {size // volume.MIB} MiB' for version, size in self._old_sizes.items()]
            configuration['tags'] = {'old_data': '; '.join(shown)}
        volume.write(SCRATCH / 'app-password', passwords['password'])
        return volume.write(CONFIGURATION / '2-member.yaml', json.dumps(configuration))

    def configure(self, passwords: dict, cluster: Cluster) -> bool:
        """Returns whether Patroni has been told of the configuration."""
        self._needs_reload |= self._write_configuration(passwords, cluster)
        if self._needs_reload:
            # SIGHUP would kill a Patroni that is still starting.
            with socket.socket() as probe:
                if probe.connect_ex(('127.0.0.1', 8008)) == 0:
                    self.process.send_signal(signal.SIGHUP)
                    self._needs_reload = False
        return not self._needs_reload

    def halt(self) -> None:
        """Stops Patroni and PostgreSQL. Unlike a normal stop, this does not hand the leader lock over."""
        kill_group(self.process)
        stop_postgres(DATA, self.version)
