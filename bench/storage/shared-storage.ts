/**
 * Compares a volume of the class `shared` with CephFS set up by hand, with fio and pgbench. Both have three
 * monitors, three OSDs on files, encrypted connections and ceph-fuse, and they run one after the other. Requires
 * root, Ceph, fio and PostgreSQL.
 *
 *   npm run bench -- shared-storage [--seconds 8]
 */
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { listOf, podWithClaim, sharedClaim } from '../../test/e2e/shared-storage/objects.ts';
import { gantry, onLocalCluster } from '../kit/local-cluster.ts';
import type { Table } from '../kit/table.ts';

const measurements = ['sequential write, MiB/s', '8 KiB write with fsync, IOPS', 'pgbench, transactions/s'];

/** Takes a directory and a number of seconds, and prints one line for each measurement. */
const workload = `cd "$1"; PATH=$PATH:$(echo /usr/lib/postgresql/*/bin | tr ' ' :)
write() { fio --name=file --size=128M --fallocate=none --time_based --runtime="$2" --end_fsync=1 --minimal $1; }
write '--rw=write --bs=1M' "$2" | awk -F';' '{ print $48 / 1024 }'
write '--rw=randwrite --bs=8k --fsync=1' "$2" | cut -d';' -f49
[ -e /etc/passwd ] || echo nobody:x:65534:65534::/tmp:/bin/sh >/etc/passwd
export PGDATA="$1/db" PGHOST=/tmp PGPORT=5499 PGDATABASE=postgres
as='setpriv --reuid 65534 --regid 65534 --clear-groups'
{ $as initdb --no-sync; $as pg_ctl -w -l "$1/log" -o '-k /tmp' start; $as pgbench -q -i; } >&2
$as pgbench -c 4 -T "$2" | awk '/^tps/ { print $3 }'
$as pg_ctl -m immediate stop >&2`;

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

async function measureByHand(seconds: string): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), 'gantry-bench-'));
  chmodSync(cwd, 0o711);
  // The daemons and the mount end with these namespaces.
  const namespaces = ['--net', '--pid', '--mount-proc', '--kill-child'];
  const script = `{ ${byHand}; } >&2\n${workload}`;
  try {
    return (
      await execa('unshare', [...namespaces, 'sh', '-ec', script, 'sh', `${cwd}/mount`, seconds], { cwd })
    ).stdout;
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

function measureClass(seconds: string): Promise<string> {
  return onLocalCluster(async ({ env }) => {
    const objects = listOf(sharedClaim('data', '2Gi'), podWithClaim('load', { node: 'n1', claim: 'data' }));
    await execa(gantry, ['storage', 'enable', '--node-size', '4Gi'], { env });
    await execa(gantry, ['apply', '-f', '-'], { env, input: JSON.stringify(objects) });
    await execa(gantry, ['wait', 'pod/load', '--for=condition=Ready', '--timeout=120s'], { env });
    const command = ['sh', '-ec', workload, 'sh', '/data', seconds];
    return (await execa(gantry, ['exec', 'load', '--', ...command], { env })).stdout;
  });
}

export async function run(args: string[]): Promise<Table> {
  const { seconds } = parseArgs({ args, options: { seconds: { type: 'string', default: '8' } } }).values;
  const [peer, own] = [await measureByHand(seconds), await measureClass(seconds)].map((output) =>
    output.split('\n').map(Number),
  );
  return {
    title: 'The class "shared" and CephFS set up by hand',
    columns: ['measurement', 'by hand', 'shared', 'ratio'],
    rows: measurements.map((name, at) => [name, peer![at]!, own![at]!, own![at]! / peer![at]!]),
    notes: [`${seconds} s for each measurement; all three copies are on one disk`],
  };
}
