// @module-tag ci
/**
 * The recovery drills, with a real PostgreSQL. The tests run the commands that docs/operations/disaster-recovery.md
 * shows, on a local cluster. A client notes each row that the database acknowledges, and every row from before the
 * newest backup must come back.
 */
import { randomUUID } from 'node:crypto';
import { mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ConfigMap, Namespace, Service, StatefulSet, Task } from '../../../api/kinds/resources.ts';
import { sleep, systemClock } from '../../../lib/clock.ts';
import { eventually } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { claim, DatabaseCluster } from './database-cluster.ts';

const manual = readFileSync(
  join(import.meta.dirname, '../../../docs/operations/disaster-recovery.md'),
  'utf8',
);
const key = { namespace: 'shop', name: 'db' };

/** Returns the commands in the blocks of one section of the manual, each as its words after `gantry`. */
function commandsOf(heading: string): string[][] {
  const section = manual.split('\n## ').find((text) => text.startsWith(`${heading}\n`)) ?? '';
  const lines = section.match(/^gantry [^#\n]*/gm) ?? [];
  expect(lines, heading).not.toEqual([]);
  return lines.map((line) => line.trim().split(' ').slice(1));
}

function database(programs: string): object {
  const script = `export PGDATA=/data/db
echo postgres:x:70:70::/tmp:/bin/sh >>/etc/passwd; as="setpriv --reuid 70 --regid 70 --clear-groups"
[ -d $PGDATA ] || { $as ${programs}/initdb -k; echo 'host all all all trust' >>$PGDATA/pg_hba.conf; }
exec $as ${programs}/postgres -k /tmp -h '*'`;
  const labels = { app: 'db' };
  const container = {
    name: 'postgres',
    command: ['sh', '-ec', script],
    lifecycle: { stopSignal: 'SIGINT' },
    readinessProbe: { tcpSocket: { port: 5432 }, periodSeconds: 1 },
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  };
  const storage = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '256Mi' } } };
  const spec = {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { os: { name: 'linux' }, containers: [container] } },
    volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: storage }],
  };
  const metadata = { name: 'db' };
  const items = [
    { apiVersion: 'v1', kind: 'Service', metadata, spec: { selector: labels, ports: [{ port: 5432 }] } },
    { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata, spec },
  ];
  return { apiVersion: 'v1', kind: 'List', items };
}

describe('a recovery by the manual', needs(program('restic'), program('initdb')), () => {
  const cluster = new DatabaseCluster('drills');
  /** The rows that the database had acknowledged when its newest backup began. */
  const backedUp: number[] = [];
  let programs: string;
  let nextId = 0;

  const start = (nodes: number, ...flags: string[]) =>
    cluster.start('--nodes', `${nodes}`, '--mount', dirname(programs), ...flags);

  /** Runs the commands of a section. `afterEach` gets each command's first word and its output. */
  async function follow(
    heading: string,
    afterEach?: (verb: string, out: string) => Promise<void>,
  ): Promise<void> {
    for (const words of commandsOf(heading)) {
      if (words[0] === 'server') {
        await start(1);
        continue;
      }
      const args = words.map((word) => word.replace('/mnt/backups', cluster.target).replace(/^m2$/, 'n2'));
      const { exitCode, stdout, stderr } = await cluster.gantry(args, {
        cwd: cluster.outside,
        timeout: 240_000,
      });
      expect(exitCode, `gantry ${words.join(' ')}\n${stdout}\n${stderr}`).toBe(0);
      await afterEach?.(words[0]!, stdout);
    }
  }

  async function connection(): Promise<Record<string, string>> {
    const { clusterIP = '' } = (await cluster.client.get(Service, key)).spec;
    const env = { PGHOST: clusterIP, PGUSER: 'postgres', PGCONNECT_TIMEOUT: '2' };
    await eventually('PostgreSQL answers', async () => {
      const { readyReplicas } = (await cluster.client.get(StatefulSet, key)).status;
      return readyReplicas === 1 && execa('psql', ['-Xc', 'select 1'], { env });
    });
    return env;
  }

  /** Backs up the claim while a client inserts rows, one transaction each. */
  async function backUpUnderLoad(): Promise<void> {
    const env = await connection();
    const acknowledged: number[] = [];
    let isDone = false;
    async function* statements(): AsyncGenerator<string> {
      yield 'create table if not exists ledger (id int primary key);\n';
      for (; !isDone; await sleep(systemClock, 10))
        yield `insert into ledger values (${nextId++}) returning id;\n`;
    }
    const client = execa('psql', ['-XAtq', '-v', 'ON_ERROR_STOP=1'], {
      env,
      input: Readable.from(statements()),
    });
    const reading = (async () => {
      for await (const line of client) acknowledged.push(Number(line));
    })();
    try {
      await eventually('rows are acknowledged', () => acknowledged.length >= 200);
      backedUp.push(...acknowledged);
      await cluster.succeed('volume', 'backup', '-n', 'shop', claim);
    } finally {
      isDone = true;
      await reading;
    }
  }

  async function expectEveryRow(): Promise<void> {
    const env = await connection();
    const { stdout } = await execa('psql', ['-XAtc', 'select id from ledger'], { env });
    const present = new Set(stdout.split('\n').map(Number));
    expect(backedUp.filter((id) => !present.has(id))).toEqual([]);
    await execa('pg_amcheck', ['--install-missing', '--heapallindexed', '--relation=ledger*', 'postgres'], {
      env,
    });
  }

  const loseAllMachines = () => cluster.succeed('down', '--delete-volumes', '--name', cluster.name);

  beforeAll(async () => {
    programs = dirname(realpathSync((await execa('sh', ['-c', 'command -v initdb'])).stdout));
    await start(2);
    writeFileSync(join(cluster.outside, 'password.txt'), randomUUID());
    const manifests = join(cluster.outside, 'manifests');
    mkdirSync(manifests);
    writeFileSync(join(manifests, 'db.json'), JSON.stringify(database(programs)));
    await cluster.client.create(Namespace, { metadata: { name: 'shop' } });
    await cluster.succeed('apply', '-n', 'shop', '-f', manifests);
    await connection();
    await follow('Prepare for a recovery');
    // The file knows only a backup without any row.
    await backUpUnderLoad();
  });
  afterAll(() => cluster.remove());

  it('gets a deleted namespace back, and changes no other', async () => {
    const later = await cluster.client.create(ConfigMap, {
      metadata: { namespace: 'default', name: 'later' },
    });
    await cluster.succeed('delete', 'namespace', 'shop');
    await follow('Restore a deleted namespace');
    await expectEveryRow();
    expect(await cluster.client.get(ConfigMap, later.metadata)).toEqual(later);
  });

  it('keeps the database running, on its new volume, through a restore of the live cluster', async () => {
    const container = async () =>
      (await cluster.client.get(Task, { ...key, name: 'db-0' })).status.containerStatuses;
    const before = await container();
    const { stdout } = await cluster.succeed('restore', join(cluster.target, 'cluster.backup'), '--yes');
    expect(stdout).toMatch(/keep +PersistentVolumeClaim +shop\/data-db-0 +moved to volume/);
    await expectEveryRow();
    expect(await container()).toEqual(before);
  });

  it('gets the cluster back after the loss of all machines, and calls nothing healthy before that', async () => {
    await backUpUnderLoad();
    await loseAllMachines();
    await follow('Restore a backup onto new machines', async (verb, out) => {
      if (verb !== 'restore') return;
      expect(out).toContain('their tasks are Unknown: n2');
      expect(await cluster.client.raw('/api/v1/nodes/n1/proxy/stats/volumes')).toEqual({ paths: [] });
      await eventually('the database is reported as down', async () => {
        const { readyReplicas = 0 } = (await cluster.client.get(StatefulSet, key)).status;
        const { spec, status } = await cluster.client.get(Task, { ...key, name: 'db-0' });
        const state = status.containerStatuses?.[0]?.state.waiting?.reason ?? status.phase;
        return readyReplicas === 0 && state === (spec.nodeName === 'n1' ? 'FailedMount' : 'Unknown');
      });
    });
    await expectEveryRow();
  });

  it('gets the data back with only the target and its password', { tags: ['release'] }, async () => {
    await backUpUnderLoad();
    await loseAllMachines();
    await follow('Recover without a backup file');
    await expectEveryRow();
  });

  it('gets an ordinary volume back after gantry down and the commands that it prints', {
    tags: ['release'],
  }, async () => {
    await cluster.succeed('delete', '-n', 'shop', 'statefulset/db');
    const { stdout } = await cluster.succeed('down', '--name', cluster.name);
    await start(1, ...(/--agent-flag .*/.exec(stdout)?.[0].split(' ') ?? []));
    expect(stdout).toContain('gantry volume convert CLAIM');
    await cluster.succeed('volume', 'convert', '-n', 'shop', claim);
    await cluster.succeed('apply', '-n', 'shop', '-f', join(cluster.outside, 'manifests'));
    await expectEveryRow();
  });
});
