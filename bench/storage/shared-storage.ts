/**
 * Compares a volume of the class `shared` with CephFS set up by hand, with fio and pgbench. Both have three
 * monitors, three OSDs on files, encrypted connections and ceph-fuse. Their measurements alternate, so that a change
 * in the disk's speed affects both. Requires root, Ceph, fio and PostgreSQL.
 *
 *   npm run bench -- shared-storage [--seconds 4] [--rounds 3]
 */
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { listOf, podWithClaim, sharedClaim } from '../../test/e2e/shared-storage/objects.ts';
import { gantry, onLocalCluster } from '../kit/local-cluster.ts';
import { percentile, type Table } from '../kit/table.ts';

/** Runs a script in the volume's directory, and resolves with its output. */
type Shell = (script: string) => Promise<string>;

const prologue = `cd "$1"; PATH=$PATH:$(echo /usr/lib/postgresql/*/bin | tr ' ' :)
export PGDATA="$1/db" PGHOST=/tmp PGPORT=5499 PGDATABASE=postgres
as='setpriv --reuid 65534 --regid 65534 --clear-groups'
fio='fio --name=file --size=128M --fallocate=none --end_fsync=1 --minimal'`;

const prepare = `[ -e /etc/passwd ] || echo nobody:x:65534:65534::/tmp:/bin/sh >/etc/passwd
$as initdb --no-sync; $as pg_ctl -w -l "$1/log" -o '-k /tmp' start; $as pgbench -q -i
$fio --rw=write --bs=1M; $as psql -c checkpoint`;

const workloads = (seconds: string): Record<string, string> => ({
  'pgbench with 4 clients, transactions/s': `$as pgbench -n -c 4 -T ${seconds} | awk '/^tps/ { print $3 }'`,
  '8 KiB write with fsync, IOPS': `$fio --time_based --runtime=${seconds} --rw=randwrite --bs=8k --fsync=1 | cut -d';' -f49`,
  'sequential write, MiB/s': `$fio --time_based --runtime=${seconds} --rw=write --bs=1M | awk -F';' '{ print $48 / 1024 }'`,
});

/** Follows Ceph's guide to manual deployment, and mounts a subvolume on ./mount. */
const byHand = `PATH=$PATH:/usr/sbin; ip link set lo up
export CEPH_CONF=$PWD/ceph.conf; uuid() { cat /proc/sys/kernel/random/uuid; }; fsid=$(uuid)
cat >ceph.conf <<END
[global]
fsid = $fsid
mon_host = v2:127.0.0.1:3300,v2:127.0.0.2:3300,v2:127.0.0.3:3300
ms_cluster_mode = secure
ms_service_mode = secure
ms_client_mode = secure
keyring = $PWD/keyring
run_dir = $PWD
crash_dir = $PWD
log_to_file = false
mon_cluster_log_to_file = false
mon_data = $PWD/mon\\$id
osd_data = $PWD/osd\\$id
osd_crush_chooseleaf_type = 0
bluestore_block_size = 4294967296
END
ceph-authtool -C keyring -g -n mon. --cap mon 'allow *'
for name in client.admin mgr.a mds.a; do
  ceph-authtool keyring -g -n $name --cap mon 'allow *' --cap osd 'allow *' --cap mds 'allow *' --cap mgr 'allow *'
done
monmaptool --create --fsid $fsid monmap
for i in 1 2 3; do monmaptool --addv $i "[v2:127.0.0.$i:3300]" monmap; done
for i in 1 2 3; do ceph-mon -i $i --mkfs --monmap monmap --keyring keyring; ceph-mon -i $i; done
ceph-mgr -i a
for i in 0 1 2; do
  id=$(uuid); key=$(ceph-authtool --gen-print-key); mkdir osd$i
  echo "{\\"cephx_secret\\": \\"$key\\"}" | ceph osd new $id -i -
  ceph-authtool keyring -n osd.$i -a $key
  ceph-osd -i $i --mkfs --osd-uuid $id --no-mon-config
  ceph-osd -i $i --public-addr 127.0.0.1
done
ceph osd pool create metadata 16; ceph osd pool create data 32; ceph fs new shared metadata data
ceph-mds -i a
until ceph mds stat | grep -q active; do sleep 1; done
ceph fs subvolume create shared volume --size 2147483648 --mode 777
mkdir mount; ceph-fuse -r "$(ceph fs subvolume getpath shared volume)" "$PWD/mount"`;

async function withCephByHand<T>(measure: (shell: Promise<Shell>) => Promise<T>): Promise<T> {
  const cwd = mkdtempSync(join(tmpdir(), 'gantry-bench-'));
  chmodSync(cwd, 0o711);
  // The daemons and the mount end with these namespaces.
  const namespaces = ['--net', '--pid', '--mount-proc', '--fork'];
  const host = execa('unshare', [...namespaces, 'sh', '-ec', `{ ${byHand}; } >&2; echo mounted; cat`], {
    cwd,
  });
  const enter = [`--target=${host.pid}`, '--mount', '--net', `--pid=/proc/${host.pid}/ns/pid_for_children`];
  const shell = Promise.race([once(host.stdout, 'data'), host]).then(() =>
    shellOf(['nsenter', ...enter], { directory: `${cwd}/mount`, env: {} }),
  );
  // `measure` awaits the result later.
  shell.catch(() => {});
  try {
    return await measure(shell);
  } finally {
    host.stdin.end();
    await host.finally(() => rmSync(cwd, { recursive: true }));
  }
}

async function startClass(env: Record<string, string>): Promise<Shell> {
  // The load by hand has the CPU weight of one core too.
  const load = podWithClaim('load', { node: 'n1', claim: 'data', cpu: '1' });
  const objects = listOf(sharedClaim('data', '2Gi'), load);
  await execa(gantry, ['storage', 'enable', '--node-size', '4Gi'], { env });
  await execa(gantry, ['apply', '-f', '-'], { env, input: JSON.stringify(objects) });
  await execa(gantry, ['wait', 'pod/load', '--for=condition=Ready', '--timeout=120s'], { env });
  return shellOf([gantry, 'exec', 'load', '--'], { directory: '/data', env });
}

function shellOf(
  [program, ...args]: [string, ...string[]],
  { directory, env }: { directory: string; env: Record<string, string> },
): Shell {
  return async (script) =>
    (await execa(program, [...args, 'sh', '-ec', `${prologue}\n${script}`, 'sh', directory], { env })).stdout;
}

const median = (samples: readonly number[]): number => percentile(samples, 0.5);

async function compare(shells: [Shell, Shell], seconds: string, rounds: number): Promise<Table> {
  const rows: (string | number)[][] = [];
  const notes = [`medians of ${rounds} rounds of ${seconds} s; all three copies are on one disk`];
  await Promise.all(shells.map((shell) => shell(prepare)));
  for (const [name, script] of Object.entries(workloads(seconds))) {
    const results: [number[], number[]] = [[], []];
    for (let round = 0; round < rounds; round++)
      for (const side of round % 2 === 0 ? ([0, 1] as const) : ([1, 0] as const))
        results[side].push(Number(await shells[side](script)));
    const [peer, own] = results;
    rows.push([name, median(peer), median(own), median(own) / median(peer)]);
    notes.push(`${name}: by hand ${peer.map(Math.round).join(' ')}, shared ${own.map(Math.round).join(' ')}`);
  }
  await Promise.all(shells.map((shell) => shell('$as pg_ctl -m immediate stop')));
  const columns = ['measurement', 'by hand', 'shared', 'ratio'];
  return { title: 'The class "shared" and CephFS set up by hand', columns, rows, notes };
}

export function run(args: string[]): Promise<Table> {
  const options = {
    seconds: { type: 'string', default: '4' },
    rounds: { type: 'string', default: '3' },
  } as const;
  const { seconds, rounds } = parseArgs({ args, options }).values;
  return withCephByHand((peer) =>
    onLocalCluster(async ({ env }) => {
      const own = await startClass(env);
      return compare([await peer, own], seconds, Number(rounds));
    }),
  );
}
