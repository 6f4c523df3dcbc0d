// @module-tag ci
/** Tests NFS volumes in a guest, whose kernel is both the NFS client and the server. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../kit/eventually.ts';
import { needs, program } from '../kit/prerequisites.ts';
import { scratchPath } from '../kit/scratch-path.ts';
import { checkoutCommand } from './built-command.ts';
import { SystemdMachine } from './systemd-machine.ts';
import { claimOf, podWith } from './volume-manifests.ts';

const server = '127.0.0.1';
const startServer = `
/run/kernel/modprobe -a nfsd nfsv4
mount -t nfsd nfsd /proc/fs/nfsd
mkdir /run/export
mount -t tmpfs tmpfs /run/export
mkdir -m 755 /run/export/files
exportfs -o rw,fsid=0,no_root_squash,no_subtree_check ${server}:/run/export
rpc.mountd -N 2 -N 3
rpc.nfsd -N 3 --grace-time 10 --lease-time 10 2`;
/** The guest's /var is an overlay, on which the agent cannot create the overlays of containers. */
const mountDataDisk = 'mkdir /var/lib/gantry; mount -t tmpfs -o mode=755,size=50g tmpfs /var/lib/gantry';

describe('an NFS volume', needs(program('linux.uml'), program('exportfs')), () => {
  const scratch = scratchPath('gantry-test-nfs-');
  let machine: SystemdMachine;
  const gantry = (...args: string[]): Promise<string> => machine.run(...checkoutCommand(...args));
  beforeAll(async () => {
    mkdirSync(scratch, { mode: 0o700 });
    machine = new SystemdMachine(scratch);
    await machine.run('sh', '-ec', startServer);
    await machine.run('sh', '-ec', mountDataDisk);
    await gantry('server', '--node-name', 's1', '--timeout=180s');
    await gantry('label', 'namespace', 'default', 'pod-security.kubernetes.io/enforce=privileged');
  });
  afterAll(async () => {
    await machine?.powerOff();
    rmSync(scratch, { recursive: true, force: true });
  });

  const apply = (...items: object[]): Promise<string> => {
    writeFileSync(join(scratch, 'objects.json'), JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    return gantry('apply', '-f', join(scratch, 'objects.json'));
  };
  const untilReady = (name: string): Promise<string> =>
    gantry('wait', `pod/${name}`, '--for=condition=Ready', '--timeout=180s').catch(async () => {
      const log = await machine.run('journalctl', '-u', 'gantry', '--no-pager', '-n', '60');
      throw new Error(`${await gantry('describe', 'pod', name)}\n${log}`);
    });
  const untilShown = (name: string, text: string): Promise<unknown> =>
    eventually(text, async () => (await gantry('get', 'pod', name, '-o', 'json')).includes(text));
  const run = (name: string, script: string): Promise<string> =>
    gantry('exec', name, '--', 'sh', '-c', script);
  const nfsMounts = (): Promise<string> => machine.run('sh', '-c', 'grep " nfs4 " /proc/mounts || true');
  const claim = { persistentVolumeClaim: { claimName: 'files' } };
  // The guest has no images, so the containers run its own programs.
  const host = { hostNetwork: true, hasImage: false };

  it('is mounted through a claim with its options, and keeps its owners despite fsGroup', async () => {
    const spec = {
      accessModes: ['ReadWriteMany'],
      capacity: { storage: '1Gi' },
      nfs: { server, path: '/files' },
      mountOptions: ['nfsvers=4.1', 'noatime'],
    };
    await apply(
      { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name: 'files' }, spec },
      claimOf('files', ''),
      podWith('writer', claim, { ...host, subPath: 'sub', securityContext: { fsGroup: 2000 } }),
    );
    await untilReady('writer');
    expect(await run('writer', 'echo hello > /data/greeting; stat -c %g /data')).toBe('0');
    expect(await machine.run('cat', '/run/export/files/sub/greeting')).toBe('hello');
    expect(await nfsMounts()).toContain('nosuid,nodev,noatime,vers=4.1');
  });

  it('is mounted inline, and an export that does not exist is reported', { tags: ['release'] }, async () => {
    await apply(
      podWith('reader', { nfs: { server, path: '/files/sub', readOnly: true } }, host),
      podWith('lost', { nfs: { server, path: '/missing' } }, host),
    );
    await untilReady('reader');
    expect(await run('reader', 'cat /data/greeting; touch /data/x 2>&1 || true')).toMatch(
      /^hello\n.*Read-only/,
    );
    await untilShown('lost', 'No such file or directory');
    await gantry('delete', 'pod', 'reader', 'lost');
  });

  it('whose server has stopped blocks no other task, and is unmounted by a restarted agent', {
    tags: ['release'],
  }, async () => {
    await machine.run('rpc.nfsd', '0');
    await apply(podWith('waiting', claim, host), podWith('other', { emptyDir: {} }, host));
    await untilReady('other');
    await untilShown('waiting', 'mount');
    await machine.run('systemctl', 'restart', 'gantry');
    await eventually('the server responds', () =>
      gantry('delete', 'pod', 'writer', 'waiting', '--wait=false'),
    );
    await eventually('the volume is unmounted', async () => (await nfsMounts()) === '');
    expect(await machine.run('cat', '/run/export/files/sub/greeting')).toBe('hello');
  });

  it('keeps its files when the machine leaves while a task uses it', { tags: ['release'] }, async () => {
    await machine.run('rpc.nfsd', '-N', '3', '--grace-time', '10', '--lease-time', '10', '2');
    await apply(podWith('last', claim, host));
    await untilReady('last');
    await gantry('leave', '--force', '--timeout', '1s');
    expect(await nfsMounts()).toBe('');
    expect(await machine.run('cat', '/run/export/files/sub/greeting')).toBe('hello');
  });
});
