// @module-tag release
/**
 * Cuts the power of a machine while three tasks write to one shared claim and PostgreSQL runs on another. The
 * victim also runs Ceph's active metadata server, which is the worst case.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import type { SeparateMachine } from '../../kit/world/separate-machine.ts';
import { separateMachines } from '../../kit/world/world.ts';
import { listOf, podWithClaim, sharedClaim } from './objects.ts';

const nodes = ['d1', 'd2', 'd3'] as const;
const slowMs = 280_000;
const postgresPath = 'PATH=$PATH:$(echo /usr/lib/postgresql/*/bin | tr " " :)';

/** Logs a file's checksum only after the file and its directory are synced. */
const writer = (name: string): string => `mkdir -p /data/${name}; i=0
until [ -e /tmp/stop ]; do
  i=$((i + 1)); file=/data/${name}/$i
  head -c 50000 /dev/urandom >/tmp/next; cp /tmp/next $file; sync $file /data/${name}
  echo "$(sha256sum </tmp/next | cut -c-64)  $file" | tee -a /tmp/synced
  sleep 0.5
done; exec sleep 100000`;

const database = `${postgresPath}; export PGDATA=/data/db
echo postgres:x:70:70::/tmp:/bin/sh >>/etc/passwd; as="setpriv --reuid 70 --regid 70 --clear-groups"
[ -d $PGDATA ] || { $as initdb -k; echo 'host all all all trust' >>$PGDATA/pg_hba.conf; }
exec $as postgres -k /tmp -h '*'`;

describe('shared storage on machines that fail', {
  ...needs(program('ceph-osd'), program('pgbench')),
  timeout: 900_000,
}, () => {
  let machines: Record<'server' | 'd1' | 'd2' | 'd3' | 'd4', SeparateMachine>;
  let remove: () => Promise<void>;
  let joinArguments: string[];
  let [victim, survivor, bystander]: (typeof nodes)[number][] = [];
  let committed = 0;
  /** The checksums of the files that the writers have synced. */
  const synced: string[] = [];

  const kubectl = (...args: string[]): Promise<string> => machines.server.kubectl(...args);
  const run = (pod: string, script: string): Promise<string> =>
    kubectl('exec', pod, '--', 'sh', '-ec', `${postgresPath}; export PGUSER=postgres PGHOST=/tmp\n${script}`);
  const status = async (): Promise<string> => (await machines.server.tryGantry('storage', 'status')).stdout;
  const untilStatus = (pattern: RegExp): Promise<unknown> =>
    eventually(
      `the status matches ${pattern}`,
      async () => {
        expect(await status()).toMatch(pattern);
        return true;
      },
      slowMs,
    );
  const ceph = async (node: string, ...args: string[]): Promise<string> => {
    const selectors = ['-l', 'storage.gantry.dev/role=monitor', '--field-selector', `spec.nodeName=${node}`];
    const pod = await kubectl('get', 'pods', '-n', 'kube-system', '-o', 'name', ...selectors);
    return kubectl('exec', '-n', 'kube-system', pod, '-c', 'operator', '--', 'ceph', ...args);
  };
  const create = async (...items: object[]): Promise<void> => {
    const file = join(machines.server.directory, 'objects.json');
    writeFileSync(file, JSON.stringify(listOf(...items)));
    await machines.server.gantry('apply', '-f', file);
  };
  const startDatabase = async (name: string, node: string): Promise<void> => {
    await create(podWithClaim(name, { node, claim: 'db', script: database }));
    await eventually('PostgreSQL accepts connections', () => run(name, 'pg_isready'), slowMs);
  };
  const syncedCount = async (pod: string): Promise<number> => Number(await run(pod, 'wc -l </tmp/synced'));

  beforeAll(async () => {
    ({ machines, remove } = await separateMachines('server', 'd1', 'd2', 'd3', 'd4'));
    const { server } = machines;
    const flags = ['--address', server.address, '--node-name', 'server', '--no-agent'];
    const [, token = ''] = /--token (\S+)/.exec((await server.run('server', ...flags)).stdout) ?? [];
    joinArguments = [server.address, '--token', token];
    await Promise.all(nodes.map(joinNode));
    await server.tryGantry('storage', 'enable', '--node-size', '4Gi', '--wait', '1s');
    await untilStatus(/Healthy/);
  });
  afterAll(() => remove());

  function joinNode(name: keyof typeof machines): Promise<unknown> {
    const machine = machines[name];
    return machine.run('join', ...joinArguments, '--address', machine.address, '--node-name', name);
  }

  it('keeps serving when a machine loses power', async () => {
    const active = await ceph('d1', 'mds', 'stat');
    const isActive = (node: string): number => Number(active.includes(`0=node-${node}-`));
    [victim, survivor, bystander] = [...nodes].sort((a, b) => isActive(b) - isActive(a));
    await create(
      sharedClaim('files', '500Mi'),
      sharedClaim('db', '1Gi', { accessModes: ['ReadWriteOnce'] }),
      ...nodes.map((node) => podWithClaim(node, { node, claim: 'files', script: writer(node) })),
    );
    await startDatabase('db', victim!);
    await run('db', "pgbench -q -i; psql -c 'create table acknowledged (id int primary key)'");
    const host = await kubectl('get', 'pod', 'db', '-o', 'jsonpath={.status.podIP}');
    await run(
      survivor!,
      `export PGHOST=${host}; exec >/dev/null 2>&1; pgbench -n -c 2 -T 3600 &
        for i in $(seq 100000); do psql -c "insert into acknowledged values ($i)"; echo $i >>/tmp/committed; done &`,
    );
    const commits = async (): Promise<number> => Number(await run(survivor!, 'tail -n 1 /tmp/committed'));
    await eventually('transactions commit', async () => (await commits()) >= 40);

    const log = machines.server.start(
      'kubectl',
      '--kubeconfig',
      join(machines.server.directory, 'kubeconfig'),
      'logs',
      '-f',
      victim!,
    );
    const logged = log.then(
      ({ stdout }) => stdout,
      ({ stdout }: { stdout: string }) => stdout,
    );
    await new Promise((resolve) => log.stdout.once('data', resolve));
    await machines[victim!].cutPower();
    const before = await syncedCount(survivor!);
    await eventually('writes go on', async () => (await syncedCount(survivor!)) > before + 3, slowMs);
    log.kill();
    synced.push((await logged).trim());
    committed = await commits();
    await untilStatus(/Degraded/);
    const degraded = '{.status.conditions[?(@.type=="Degraded")].status}';
    expect(await kubectl('get', 'pvc', 'files', '-o', `jsonpath=${degraded}`)).toBe('True');
  });

  it('does not let a drain finish on another node that holds data', async () => {
    synced.push(await run(bystander!, 'cat /tmp/synced'));
    const { stderr } = await machines.server.tryGantry('drain', bystander!, '--force', '--timeout', '15s');
    expect(stderr).toContain(`shared storage still needs node ${bystander}`);
    await machines.server.gantry('uncordon', bystander!);
  });

  it('rebuilds the copies and the monitor on a new machine', async () => {
    await machines.server.gantry('remove', `node/${victim}`);
    await joinNode('d4');
    await untilStatus(/Healthy\n[\s\S]*d4 +Up +Up/);
    await eventually('the lost node is forgotten', async () => !(await status()).includes(victim!));
  });

  it('has every synced file with its checksum', async () => {
    await run(survivor!, 'touch /tmp/stop');
    const sums = [...synced, await run(survivor!, 'cat /tmp/synced')].join('\n');
    await create(podWithClaim('reader', { node: 'd4', claim: 'files' }));
    await kubectl('wait', 'pod/reader', '--for=condition=Ready', '--timeout=120s');
    const file = join(machines.server.directory, 'sums');
    writeFileSync(file, `${sums}\n`);
    await machines.server.gantry('cp', file, 'reader:/tmp/sums');
    const report = await run('reader', 'sha256sum -c /tmp/sums');
    expect(report).toContain(`/data/${victim}/1: OK`);
    expect(report.match(/: OK$/gm)).toHaveLength(sums.split('\n').length);
  });

  it('has every committed transaction, in a database without corruption', async () => {
    await startDatabase('recovered', 'd4');
    expect(await kubectl('get', 'volumeattachments', '-o', 'jsonpath={.items[*].spec.nodeName}')).toBe('d4');
    const value = async (query: string): Promise<number> =>
      Number(await run('recovered', `psql -Atc '${query}'`));
    expect(await value(`select count(*) from acknowledged where id <= ${committed}`)).toBe(committed);
    expect(await value('select count(*) from pgbench_history')).toBeGreaterThan(0);
    expect(await value('select sum(abalance) from pgbench_accounts')).toBe(
      await value('select sum(delta) from pgbench_history'),
    );
    expect(await run('recovered', 'pg_amcheck --install-missing --heapallindexed postgres')).toBe('');
  });
});
